import type { StoredJob } from '@trunkline/bus/engine';

// The port identifies a job by one number. That is its offset in partition 0, where the bus sends. The jobs that other
// producers have written to further partitions get the numbers above all of those, in the order of their partitions.

const OTHERS_FROM = 2 ** 52;
const OFFSETS_PER_PARTITION = 2 ** 38;

/** The job with the `offset` by which the port identifies it. */
export function positioned(job: StoredJob, partition: number): StoredJob {
  if (partition === 0) return job;
  return { ...job, offset: OTHERS_FROM + (partition - 1) * OFFSETS_PER_PARTITION + job.offset };
}

/** The inverse of {@link positioned}. */
export function locate(position: number): { readonly partition: number; readonly offset: number } {
  if (!(position >= OTHERS_FROM)) return { partition: 0, offset: position };
  const rest = position - OTHERS_FROM;
  return { partition: 1 + Math.floor(rest / OFFSETS_PER_PARTITION), offset: rest % OFFSETS_PER_PARTITION };
}
