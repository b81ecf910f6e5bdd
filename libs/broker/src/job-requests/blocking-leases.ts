import type { JobOperations } from '../jobs/job-partition.js';

/**
 * The most tokens in a response's field `blocking`. A client of 0.7.0 or earlier does not know that field, and rejects
 * the whole response if it exceeds 128 KiB.
 */
const BLOCKING_MAX = 16_000;

/**
 * Selects the tokens of the renewed leases whose jobs block another job with the same key. Workers use the result only
 * to report stalls.
 */
export function blockingLeases(jobs: Pick<JobOperations, 'hasSuccessor'>, tokens: readonly number[]): number[] {
  return tokens.filter((token) => jobs.hasSuccessor(token)).slice(0, BLOCKING_MAX);
}
