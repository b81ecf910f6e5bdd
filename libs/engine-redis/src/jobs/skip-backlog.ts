import type { JobPartition } from './job-partition.js';
import type { QueuePartitions } from './queue-partitions.js';

/** See `JobStore.skipBacklog`. */
export async function skipBacklog(partitions: QueuePartitions): Promise<number> {
  let total = 0;
  /** Resolves with the last seq of the backlog, or with undefined if it is too late to skip it. */
  const run = async (partition: JobPartition, args: readonly number[]): Promise<number | undefined> => {
    for (;;) {
      const reader = await partition.request('skip_backlog', args);
      reader.count();
      const [count, isPossible, last] = [reader.integer(), reader.integer() === 1, reader.integer()];
      if (count === 0) return isPossible ? last : undefined;
      total += count;
      partitions.freed(partition, count);
    }
  };
  const ends = await Promise.all(partitions.all.map((partition) => run(partition, [])));
  // This skips nothing, but keeps a later start from skipping the jobs that are sent from now on.
  if (ends.includes(undefined)) await run(partitions.first, [0]);
  else await Promise.all(ends.map((last, at) => run(partitions.all[at]!, [last!])));
  return total;
}
