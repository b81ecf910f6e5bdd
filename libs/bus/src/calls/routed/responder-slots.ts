import { Deque } from '@trunkline/kernel';
import type { Deliver, Delivery, FinishingDeliveries } from '../../core/engine.js';
import type { RoutedRequest } from './routed-delivery.js';

/** A limit that several responders share, such as the open streams of a process. */
export interface SharedLimit {
  readonly available: number;
  /** Returns a function that removes the listener. */
  onRelease(listener: () => void): () => void;
}

/** Shares one responder's concurrency between its router and the requests that it reads from the call's channel. */
export class ResponderSlots {
  /** The routed requests in a slot of their own, which the router counts too. */
  routed = 0;
  /** A further limit of `routed`. */
  routedMax = Infinity;
  /** The same as the responder's, for the channel's subscription. */
  readonly finishing: FinishingDeliveries;
  readonly #fromChannel = new Set<Delivery>();
  readonly #waiting = new Deque<() => void>();
  readonly #stopListening: (() => void) | undefined;
  /** The routed requests in a slot that the router does not count: answered early, or running without their parent. */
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

  /** The slots that are left for the router. The channel's requests come first, because they have no other responder. */
  get forRouter(): number {
    if (this.shared?.available === 0) return 0;
    const left = this.concurrency - this.#uncounted - this.#channelRuns - this.#waiting.length;
    return Math.max(0, Math.min(left, this.routedMax));
  }

  /** Whether a further routed request can start. `unstarted` of the routed ones have yet to take from the shared limit. */
  admits(unstarted: number): boolean {
    return this.routed < this.forRouter && unstarted < (this.shared?.available ?? Infinity);
  }

  get areAllTaken(): boolean {
    return this.routed + this.#uncounted + this.#channelRuns >= this.concurrency;
  }

  /** Call {@link freed} after taking a request's slot away. */
  assign(request: RoutedRequest, slot: RoutedRequest['slot']): void {
    this.routed += Number(slot === 'counted') - Number(request.slot === 'counted');
    this.#uncounted += Number(slot === 'uncounted') - Number(request.slot === 'uncounted');
    request.slot = slot;
  }

  isRunning(delivery: Delivery): boolean {
    return this.#fromChannel.has(delivery);
  }

  /** Runs a request from the channel once a slot is free. With `hasSlot`, the engine counts the routed runs too. */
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

  /** Call it after lowering a count. */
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
