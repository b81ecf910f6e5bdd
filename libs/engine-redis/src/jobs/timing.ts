import type { RedisSettings } from '../options.js';

const MAX_CHECK_INTERVAL_MS = 5_000;

/** The job store's times, in ms. */
export interface JobTiming {
  /** A lease ends this long after its claim or renewal, unless another worker finds its worker disconnected. */
  readonly leaseMs: number;
  /** A disconnected worker keeps the lease of a job with a key for this long. */
  readonly keyedLeaseMs: number;
  /** The interval of the check that registers workers, and covers lost notifications. */
  readonly checkMs: number;
  /** A worker counts as a member for this long after a check. */
  readonly memberMs: number;
}

export function jobTiming({ leaseMs, jobLeaseMs }: RedisSettings): JobTiming {
  const checkMs = Math.min(MAX_CHECK_INTERVAL_MS, Math.ceil(jobLeaseMs / 3));
  return { leaseMs: jobLeaseMs, keyedLeaseMs: leaseMs, checkMs, memberMs: 3 * checkMs };
}
