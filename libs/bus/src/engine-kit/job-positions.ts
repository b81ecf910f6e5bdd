import { JOB_LIMITS, JOB_STATES, type JobQuery, type JobStats } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import type { StoredJob, StoredPage } from '../core/port/job-store.js';

// The port identifies a job by one number. That is its offset in partition 0. The jobs of further partitions get the
// numbers above all of those, in the order of their partitions.

/** The first number of the jobs outside partition 0. */
export const OTHERS_FROM = 2 ** 52;
const OFFSETS_PER_PARTITION = 2 ** 38;

const ORDERS: Record<JobQuery['order'], (left: StoredJob, right: StoredJob) => number> = {
  id: (left, right) => compareBytes(utf8(left.id ?? ''), utf8(right.id ?? '')),
  oldest: (left, right) => left.offset - right.offset,
  newest: (left, right) => right.offset - left.offset,
};

/** The job with the `offset` by which the port identifies it. */
export function positionedJob(job: StoredJob, partition: number): StoredJob {
  return partition === 0 ? job : { ...job, offset: jobPosition(partition, job.offset) };
}

export function jobPosition(partition: number, offset: number): number {
  return partition === 0 ? offset : OTHERS_FROM + (partition - 1) * OFFSETS_PER_PARTITION + offset;
}

/** The inverse of {@link jobPosition}. */
export function locateJob(position: number): { readonly partition: number; readonly offset: number } {
  if (!(position >= OTHERS_FROM)) return { partition: 0, offset: position };
  const rest = position - OTHERS_FROM;
  return { partition: 1 + Math.floor(rest / OFFSETS_PER_PARTITION), offset: rest % OFFSETS_PER_PARTITION };
}

/**
 * The query for one partition's share of a page. Undefined if the cursor has passed that partition. Only the single
 * partition of a queue skips jobs, because one of several cannot know how many of the skipped jobs are its own.
 */
export function partitionQuery(whole: JobQuery, partition: number, partitionCount: number): JobQuery | undefined {
  const query = partitionCount > 1 ? { ...whole, skip: 0 } : whole;
  if (typeof query.after !== 'number') return query;
  const cursor = locateJob(query.after);
  const isPassed = query.order === 'newest' ? partition > cursor.partition : partition < cursor.partition;
  return isPassed ? undefined : { ...query, after: partition === cursor.partition ? cursor.offset : undefined };
}

/** Merges the pages of all partitions, which are given by partition. A passed partition has none. */
export function mergeJobPages(query: JobQuery, pages: readonly (StoredPage | undefined)[]): StoredPage {
  if (pages.length === 1 && pages[0] !== undefined) return pages[0];
  const limit = Math.min(query.limit, JOB_LIMITS.pageSizeMax);
  const jobs = pages
    .flatMap((page, partition) => page?.jobs.map((job) => positionedJob(job, partition)) ?? [])
    .sort(ORDERS[query.order]);
  return { jobs: jobs.slice(0, limit), hasMore: jobs.length > limit || pages.some((page) => page?.hasMore === true) };
}

/** Adds up the counts of several partitions, or other parts of a queue. */
export function sumJobCounts(parts: readonly JobStats['counts'][]): JobStats['counts'] {
  const sums = JOB_STATES.map((state) => [state, parts.reduce((sum, counts) => sum + counts[state], 0)]);
  return Object.fromEntries(sums) as JobStats['counts'];
}

function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const at = left.findIndex((byte, index) => byte !== right[index]);
  return at === -1 ? left.length - right.length : left[at]! - (right[at] ?? -1);
}
