import type { RedisSettings } from '../options.js';

const MAX_CHECK_INTERVAL_MS = 5_000;

/** The job store's times, in ms. */
export interface JobTiming {
  /** The interval of the check that registers workers, and covers lost notifications. */
  readonly checkMs: number;
  /** A worker counts as a member for this long after a check. */
  readonly memberMs: number;
}

export function jobTiming({ blockMs }: RedisSettings): JobTiming {
  const checkMs = Math.min(MAX_CHECK_INTERVAL_MS, Math.ceil(blockMs / 3));
  return { checkMs, memberMs: 3 * checkMs };
}
