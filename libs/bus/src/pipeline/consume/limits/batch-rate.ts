import type { Clock } from '@trunkline/kernel';
import type { GlobalRate, GlobalRates } from '../../../core/engine.js';
import type { Message } from '../../../core/messages/message.js';
import { waitAtMost } from '../../../core/waiting.js';
import type { SlidingWindowRates } from '../../../engine-kit/sliding-window-rates.js';
import type { RateLimiter } from './rate-limiter.js';

/** The share of a window by which global permits may be early, because the requests of a batch take varying times. */
const JITTER_SHARE = 0.05;
/**
 * At a high rate, one global permit covers several messages, so that starts add few requests to those of joins. The rest of
 * a permit is lost to other consumers, so it covers at most this share of a window, and this much time.
 */
const PERMIT_SPAN = { windowShare: 0.01, maxMs: 10 };
/** Past it, the unused rest of each name's permit is forgotten. */
const NAMES_MAX = 10_000;
/** How long a batch waits for an engine that does not respond. */
const RESPONSE_WAIT_MS = 1_000;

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
  readonly #messagesPerPermit: number;
  /** By name, how many further messages the last global permit covers. */
  readonly #covered = new Map<string, number>();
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
    const spanMs = Math.min(PERMIT_SPAN.maxMs, this.windowMs * PERMIT_SPAN.windowShare);
    this.#messagesPerPermit = Math.max(1, Math.floor((this.#count * spanMs) / this.windowMs));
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
    if (this.#covered.size > NAMES_MAX) this.#covered.clear();
    const requests = new Map<string, Promise<number>[]>(names.map((name) => [name, []]));
    return Promise.all(names.map((name) => this.#delayOf(name, requests.get(name)!, nowMs)));
  }

  /** `requests` are those that earlier messages of the batch have made for this name. */
  async #delayOf(name: string, requests: Promise<number>[], nowMs: number): Promise<number> {
    const untilMs = this.#deniedUntilMs.get(name);
    if (untilMs !== undefined) return untilMs - nowMs;
    const covered = this.#covered.get(name) ?? 0;
    if (covered === 0 && requests.length >= this.#permits) return this.windowMs;
    if (covered === 0) requests.push(this.#request(name));
    this.#covered.set(name, (covered || this.#messagesPerPermit) - 1);
    return (await requests.at(-1)) ?? 0;
  }

  get #permits(): number {
    return Math.ceil(this.#count / this.#messagesPerPermit);
  }

  /** In an outage, a message starts with the permit of its join. The rate limiter holds later ones, and reports it. */
  async #request(name: string): Promise<number> {
    const { clock, group, rates } = this.deps;
    // The broker authorizes a permit by its group, so only the name can separate the two windows.
    // Permits of another size, from before a change of the rate, must not fill this one.
    const window = `${name} (batch starts by ${this.#messagesPerPermit})`;
    const rate = { group, name: window, count: this.#permits, perMs: this.windowMs - this.#jitterMs };
    let delayMs = 0;
    const request = async (): Promise<void> => {
      const { isAcquired, nextMs } = await rates().acquire(rate);
      if (isAcquired) return;
      delayMs = Math.max(1, nextMs + this.#jitterMs);
      this.#deniedUntilMs.set(name, clock.monotonicMs() + delayMs);
      this.#covered.delete(name);
    };
    await waitAtMost(clock, RESPONSE_WAIT_MS, request());
    return delayMs;
  }
}
