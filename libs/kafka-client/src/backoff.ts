import { type BackoffPolicy, type Random, backoffDelayMs } from '@trunkline/kernel';

interface RetryOptions {
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
}

/** The backoff policy that the `retryBackoffMs` and `retryBackoffMaxMs` options describe, without jitter. */
export function retryPolicy({ retryBackoffMs, retryBackoffMaxMs }: RetryOptions): BackoffPolicy {
  return { initialMs: retryBackoffMs, maxMs: retryBackoffMaxMs };
}

/** The retry delay with 20% jitter (KIP-601), so that clients that failed together do not retry together. */
export function jitteredRetryMs(options: RetryOptions, failures: number, random: Random): number {
  return backoffDelayMs({ ...retryPolicy(options), jitter: 'proportional' }, failures, random);
}
