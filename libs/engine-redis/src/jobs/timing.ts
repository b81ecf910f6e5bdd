import type { RedisSettings } from '../options.js';

const MAX_CHECK_INTERVAL_MS = 5_000;

/** The job store's times, in ms. */
export interface JobTiming {
  /** The lease of a worker without a connection ends after this long. */
  readonly leaseMs: number;
  /** The lease of a connected worker that does not renew it, because its event loop is blocked, ends after this long. */
  readonly graceMs: number;
  /** The interval of the check that registers workers, and covers lost notifications. */
  readonly checkMs: number;
  /** A worker counts as a member for this long after a check. */
  readonly memberMs: number;
}

export function jobTiming({ leaseMs, jobLeaseMs }: RedisSettings): JobTiming {
  const checkMs = Math.min(MAX_CHECK_INTERVAL_MS, Math.ceil(jobLeaseMs / 3));
  return { leaseMs, graceMs: jobLeaseMs, checkMs, memberMs: 3 * checkMs };
}
