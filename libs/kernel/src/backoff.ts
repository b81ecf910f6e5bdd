import { invariant } from './invariant.js';
import type { Random } from './random.js';

const JITTER_PERCENT = 20;

/** How the delay between retries grows. */
export interface BackoffPolicy {
  /** The delay after the first failure. */
  readonly initialMs: number;
  /** The upper limit of the delay, before jitter is applied. */
  readonly maxMs: number;
  /** The multiplier for each further failure. Default: 2. */
  readonly factor?: number;
  /**
   * Randomises the delay, so that peers that failed together do not retry together. Default: no jitter.
   *
   * - `proportional`: 80 to 120 percent of the delay (KIP-601), rounded to the nearest millisecond.
   * - `proportional-ceil`: the same, rounded up, so that a positive delay never becomes 0.
   * - `equal`: an integer between half the delay and the full delay.
   */
  readonly jitter?: 'proportional' | 'proportional-ceil' | 'equal';
}

/**
 * Returns the delay in milliseconds after `failures` consecutive failures, or 0 if there were none.
 *
 * A policy with jitter requires `random` and draws from it exactly once, unless `failures` is 0.
 *
 * @example
 * backoffDelayMs({ initialMs: 100, maxMs: 1_000 }, 3); // 400
 */
export function backoffDelayMs(policy: BackoffPolicy, failures: number, random?: Random): number {
  if (failures <= 0) return 0;
  const { initialMs, maxMs, factor = 2, jitter } = policy;
  // The power overflows to Infinity after many failures, and 0 * Infinity is NaN.
  const delayMs = initialMs === 0 ? 0 : Math.min(maxMs, initialMs * factor ** (failures - 1));
  if (jitter === undefined) return delayMs;
  invariant(random !== undefined, 'a backoff with jitter has a random source');
  if (jitter === 'equal') {
    const half = Math.floor(delayMs / 2);
    return half + random.below(Math.floor(delayMs) - half + 1);
  }
  const jittered = (delayMs * (100 - JITTER_PERCENT + random.below(2 * JITTER_PERCENT + 1))) / 100;
  return jitter === 'proportional' ? Math.round(jittered) : Math.ceil(jittered);
}

/**
 * Counts the consecutive failures of one operation and returns the delay before each retry.
 *
 * @example
 * const backoff = new ExponentialBackoff({ initialMs: 20, maxMs: 1_000 });
 * while (!(await tryConnect())) await sleep(clock, backoff.next(), signal);
 */
export class ExponentialBackoff {
  #failures = 0;

  /** `random` is required if the policy has jitter. */
  constructor(
    private readonly policy: BackoffPolicy,
    private readonly random?: Random,
  ) {}

  /** Records a failure and returns the delay in milliseconds before the next attempt. */
  next(): number {
    this.#failures += 1;
    return backoffDelayMs(this.policy, this.#failures, this.random);
  }

  /** Records a success: the next failure gets the initial delay again. */
  reset(): void {
    this.#failures = 0;
  }
}
