import type { JobOperations } from '../jobs/job-partition.js';

/**
 * The most tokens in a response's field `blocking`. At eight bytes each, they stay below 128 KiB, which is all that a
 * client accepts of a tagged field that it does not know.
 */
const BLOCKING_MAX = 16_000;

/**
 * Selects the tokens of the renewed leases whose jobs block another job with the same key. Workers use the result only
 * to report stalls.
 */
export function blockingLeases(jobs: Pick<JobOperations, 'hasSuccessor'>, tokens: readonly number[]): number[] {
  return tokens.filter((token) => jobs.hasSuccessor(token)).slice(0, BLOCKING_MAX);
}
