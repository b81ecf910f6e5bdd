import { Deque } from '@trunkline/kernel';
import type { Deliver, Delivery, FinishingDeliveries } from '../../core/engine.js';
import type { RoutedRequest } from './routed-delivery.js';

/** A limit that several responders share, such as the open streams of a process. */
export interface SharedLimit {
  readonly available: number;
  /** Calls `listener` whenever capacity is released. Returns a function that removes the listener. */
  onRelease(listener: () => void): () => void;
}

/** Shares one responder's concurrency between its router and the requests that it reads from the call's channel. */
export class ResponderSlots {
  /** The number of routed requests that occupy a slot which the router also counts as taken. */
  routed = 0;
  /**
   * A limit on `routed` in addition to the concurrency. `BlockingLimit` lowers it while the handler blocks the event
   * loop.
   */
  routedMax = Infinity;
  /**
   * Forwards the responder's count of finishing deliveries to the subscription that reads the call's channel. The
   * original accepts only one listener, and this class needs that itself.
   */
  readonly finishing: FinishingDeliveries;
  readonly #fromChannel = new Set<Delivery>();
  readonly #waiting = new Deque<() => void>();
  readonly #stopListening: (() => void) | undefined;
  /**
   * The number of routed requests that occupy a slot which the router considers free. Such a request has either replied
   * before its run ended, or was to borrow the slot of a parent request that is no longer running here.
   */
  #uncounted = 0;
  #starting = 0;

  constructor(
    private readonly concurrency: number,
    private readonly finished: FinishingDeliveries | undefined,
    private readonly shared: SharedLimit | undefined,
    private readonly onFreed: () => void,
  ) {
    this.#stopListening = shared?.onRelease(onFreed);
    let listener = (): void => {};
    finished?.onIncrease(() => {
      this.freed();
      listener();
    });
    this.finishing = {
      get count(): number {
        return finished?.count ?? 0;
      },
      onIncrease: (given) => (listener = given),
    };
  }

  /**
   * The number of slots to offer to the router. Requests from the call's channel take precedence, because only this
   * responder owns their partition.
   */
  get forRouter(): number {
    if (this.shared?.available === 0) return 0;
    const left = this.concurrency - this.#uncounted - this.#channelRuns - this.#waiting.length;
    return Math.max(0, Math.min(left, this.routedMax));
  }

  /**
   * Whether another routed request can be accepted. `unstarted` is the number of accepted requests that have not
   * started, and so have yet to take their part of the shared limit.
   */
  admits(unstarted: number): boolean {
    return this.routed < this.forRouter && unstarted < (this.shared?.available ?? Infinity);
  }

  get areAllTaken(): boolean {
    return this.routed + this.#uncounted + this.#channelRuns >= this.concurrency;
  }

  /** Records which kind of slot a request occupies. After passing undefined to release a slot, call {@link freed}. */
  assign(request: RoutedRequest, slot: RoutedRequest['slot']): void {
    this.routed += Number(slot === 'counted') - Number(request.slot === 'counted');
    this.#uncounted += Number(slot === 'uncounted') - Number(request.slot === 'uncounted');
    request.slot = slot;
  }

  isRunning(delivery: Delivery): boolean {
    return this.#fromChannel.has(delivery);
  }

  /**
   * Runs a request from the channel once a slot is free. With `hasSlot`, the request starts immediately, because the
   * engine's own concurrency limit already counts the routed runs, as under a `PartitionLock`.
   */
  async run(delivery: Delivery, deliver: Deliver, hasSlot: boolean): Promise<void> {
    if (!hasSlot && (!this.#waiting.isEmpty || this.areAllTaken)) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
      this.#starting -= 1;
    }
    this.#fromChannel.add(delivery);
    try {
      await deliver(delivery);
    } finally {
      this.#fromChannel.delete(delivery);
      this.freed();
    }
  }

  /**
   * Call this after a slot has been released. It starts waiting requests from the channel, and then calls `onFreed`.
   */
  freed(): void {
    while (!this.#waiting.isEmpty && !this.areAllTaken) {
      this.#starting += 1;
      this.#waiting.shift()!();
    }
    this.onFreed();
  }

  close(): void {
    this.#stopListening?.();
  }

  get #channelRuns(): number {
    return this.#starting + Math.max(0, this.#fromChannel.size - (this.finished?.count ?? 0));
  }
}
