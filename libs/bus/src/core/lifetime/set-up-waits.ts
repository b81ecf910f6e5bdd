import { type Timer, backoffDelayMs, sleep } from '@trunkline/kernel';
import type { BusContext } from '../context.js';
import { TrunklineError } from '../errors/error.js';

/** Less is too short for another attempt. */
const MIN_RETRY_MS = 100;
const BACKOFF = { initialMs: 50, maxMs: 500 };

/** Returns undefined if there is nothing to do. */
type SetUp = () => Promise<unknown> | undefined;

interface Waiter {
  readonly sinceMs: number;
  readonly timeoutMs: number | undefined;
  readonly settle: (error?: unknown) => void;
  timer?: Timer;
}

interface WaitList {
  readonly waiters: Set<Waiter>;
  readonly closed: AbortController;
  /** Set once an attempt has found the engine unavailable. `sendMs` is for how long a send then waits. */
  outage?: { readonly error: TrunklineError; readonly sendMs: number };
}

/**
 * The first sends and calls of contracts, which wait for a channel, a store or the inbox. They share each attempt, and
 * continue in the order of their calls. In an outage the set-up is retried while any of them has time left.
 */
export class SetUpWaits {
  readonly #lists = new Map<string, WaitList>();
  #sends = 0;

  constructor(private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'limits'>) {}

  /**
   * Returns undefined if the caller can continue immediately. Waits of one name must have the same `setUp`. A send has no
   * `timeoutMs`, and gets the engine's delivery timeout.
   */
  wait(name: string, setUp: SetUp, timeoutMs?: number): Promise<void> | undefined {
    const known = this.#lists.size === 0 ? undefined : this.#lists.get(name);
    if (known !== undefined) return this.#add(name, known, timeoutMs);
    const first = setUp();
    if (first === undefined) return undefined;
    const list: WaitList = { waiters: new Set(), closed: new AbortController() };
    this.#lists.set(name, list);
    const waiting = this.#add(name, list, timeoutMs);
    void this.#retry(name, list, first, setUp);
    return waiting;
  }

  /** Identifies the set-up that has taken longest, while sends are waiting. */
  get oldest(): object | undefined {
    return this.#sends === 0 ? undefined : this.#lists.values().next().value;
  }

  /** Rejects those that are waiting. Returns what they waited for. */
  failAll(error: TrunklineError): readonly string[] {
    const awaited = [...this.#lists].filter(([, { waiters }]) => waiters.size > 0);
    for (const [, { waiters }] of awaited) for (const { settle } of waiters) settle(error);
    return awaited.map(([name]) => name);
  }

  close(): void {
    for (const [name, { waiters, closed }] of this.#lists) {
      closed.abort();
      for (const { settle } of waiters) settle(new TrunklineError('CLOSED', `${name}: closed before it was sent`));
    }
  }

  #add(name: string, list: WaitList, timeoutMs: number | undefined): Promise<void> {
    const { clock, limits } = this.deps;
    if (list.outage !== undefined && timeoutMs === undefined && this.#sends >= limits.maxPendingSends) {
      const detail = `${name}: ${limits.maxPendingSends} sends are waiting for a connection (limits.maxPendingSends)`;
      return Promise.reject(new TrunklineError('OVERLOADED', detail));
    }
    return new Promise((resolve, reject) => {
      const settle = (error?: unknown): void => {
        list.waiters.delete(waiter);
        waiter.timer?.cancel();
        if (error === undefined) resolve();
        else reject(error);
        if (timeoutMs === undefined) this.#sends -= 1;
      };
      const waiter: Waiter = { sinceMs: clock.monotonicMs(), timeoutMs, settle };
      if (timeoutMs === undefined) this.#sends += 1;
      list.waiters.add(waiter);
      this.#startTimer(list, waiter);
    });
  }

  /** Returns false unless it has time to wait out an outage. */
  #startTimer(list: WaitList, waiter: Waiter): boolean {
    const { clock } = this.deps;
    if (list.outage === undefined) return false;
    // A call fails just before its timeout, so that its error names the outage.
    const waitMs = waiter.timeoutMs === undefined ? list.outage.sendMs : waiter.timeoutMs - MIN_RETRY_MS;
    const leftMs = waiter.sinceMs + waitMs - clock.monotonicMs();
    if (leftMs >= MIN_RETRY_MS) waiter.timer ??= clock.after(leftMs, () => waiter.settle(list.outage!.error));
    return waiter.timer !== undefined;
  }

  async #retry(name: string, list: WaitList, first: Promise<unknown>, setUp: SetUp): Promise<void> {
    const { clock, engine } = this.deps;
    for (let attempt = 1; list.waiters.size > 0; attempt++) {
      const sinceMs = clock.monotonicMs();
      try {
        await (attempt === 1 ? first : setUp());
        for (const { settle } of list.waiters) settle();
        await Promise.resolve(); // The list stays until they have continued, so that nothing overtakes them.
      } catch (error) {
        const tookMs = clock.monotonicMs() - sinceMs;
        const isOutage = error instanceof TrunklineError && error.code === 'ENGINE_UNAVAILABLE';
        if (isOutage) list.outage = { error, sendMs: engine.capabilities.setUpTimeouts?.deliveryMs ?? tookMs };
        for (const waiter of list.waiters) if (!isOutage || !this.#startTimer(list, waiter)) waiter.settle(error);
        const delayMs = backoffDelayMs(BACKOFF, attempt) - tookMs;
        if (list.waiters.size > 0 && delayMs > 0) await sleep(clock, delayMs, list.closed.signal);
      }
    }
    this.#lists.delete(name);
  }
}
