import type { JobOperations } from '../jobs/job-partition.js';

/** A client of 0.7.0 or earlier does not know this field, and rejects the whole response if it exceeds 128 KiB. */
const BLOCKING_MAX = 16_000;

/** The renewed tokens for which another job of their key waits. They only serve to report stalls. */
export function blockingLeases(jobs: Pick<JobOperations, 'hasSuccessor'>, tokens: readonly number[]): number[] {
  return tokens.filter((token) => jobs.hasSuccessor(token)).slice(0, BLOCKING_MAX);
}
