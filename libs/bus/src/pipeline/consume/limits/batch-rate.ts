import type { Clock } from '@trunkline/kernel';
import type { GlobalRate, GlobalRates } from '../../../core/engine.js';
import type { Message } from '../../../core/messages/message.js';
import { RATE_MAX } from '../../../core/options/group-limits.js';
import type { SlidingWindowRates } from '../../../engine-kit/sliding-window-rates.js';
import type { RateLimiter } from './rate-limiter.js';

/** The share of a window by which global permits may be early, because the requests of a batch take varying times. */
const JITTER_SHARE = 0.05;

export interface BatchRateDependencies {
  readonly clock: Clock;
  readonly group: string;
  readonly windows: SlidingWindowRates;
  readonly rates: () => GlobalRates;
}

/**
 * Applies a rate to the start of batches. A message gets its permit when it joins a batch, which may then wait for a slot
 * for any length of time. So starts have a window of their own.
 */
export class BatchRate {
  /** A `waitMs` that spans several windows of the rate asks for the messages of all of them. */
  readonly windowMs: number;
  readonly #count: number;
  readonly #jitterMs: number;
  /** By name, the monotonic time before which the engine has no permit. */
  readonly #deniedUntilMs = new Map<string, number>();

  constructor(
    private readonly limiter: RateLimiter,
    waitMs: number,
    private readonly deps: BatchRateDependencies,
  ) {
    const { count, perMs } = limiter.limit;
    const windows = Math.max(1, Math.ceil(waitMs / perMs));
    this.windowMs = perMs * windows;
    this.#count = count * windows;
    this.#jitterMs = Math.floor(Math.min(waitMs, this.windowMs * JITTER_SHARE));
  }

  /** For each message: 0 if it may start, which is then counted, and otherwise how long it must wait. Never rejects. */
  acquire(messages: readonly Message[]): number[] | Promise<number[]> {
    const names = messages.map((message) => this.limiter.nameOf(message) ?? '');
    return this.limiter.limit.global === true ? this.#acquireGlobal(names) : this.#acquireLocal(names);
  }

  /** The permits share one time, so that they expire together and do not split a later batch. */
  #acquireLocal(names: readonly string[]): number[] {
    const { clock, group, windows } = this.deps;
    const nowMs = clock.monotonicMs();
    return names.map((name) => {
      const rate: GlobalRate = { group: `${group} batches`, name, count: this.#count, perMs: this.windowMs };
      const { isAcquired, nextMs } = windows.acquire(rate, nowMs);
      return isAcquired ? 0 : nextMs;
    });
  }

  #acquireGlobal(names: readonly string[]): Promise<number[]> {
    const nowMs = this.deps.clock.monotonicMs();
    for (const [name, untilMs] of this.#deniedUntilMs) if (untilMs <= nowMs) this.#deniedUntilMs.delete(name);
    const requests = new Map<string, number>();
    const delayOf = async (name: string): Promise<number> => {
      const untilMs = this.#deniedUntilMs.get(name);
      if (untilMs !== undefined) return untilMs - nowMs;
      const earlier = requests.get(name) ?? 0;
      requests.set(name, earlier + 1);
      return earlier < this.#count ? await this.#request(name) : this.windowMs;
    };
    return Promise.all(names.map(delayOf));
  }

  async #request(name: string): Promise<number> {
    const { clock, group, rates } = this.deps;
    const [count, perMs] = [Math.min(this.#count, RATE_MAX.count), this.windowMs - this.#jitterMs];
    try {
      // The broker authorizes a permit by its group, so only the name can separate the two windows.
      const { isAcquired, nextMs } = await rates().acquire({ group, name: `${name} (batch starts)`, count, perMs });
      if (isAcquired) return 0;
      const delayMs = Math.max(1, nextMs + this.#jitterMs);
      this.#deniedUntilMs.set(name, clock.monotonicMs() + delayMs);
      return delayMs;
    } catch {
      return 0; // It got a permit when it joined. The rate limiter holds later messages, and reports the outage.
    }
  }
}
