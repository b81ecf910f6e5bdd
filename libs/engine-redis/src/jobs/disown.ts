import { JOB_LIMITS } from '@trunkline/jobs';
import type { JobPartition } from './job-partition.js';
import { listJobs } from './listing.js';
import type { QueuePartitions } from './queue-partitions.js';

type Condition = 'untouched' | 'drained';

/** Makes all partitions plain if each meets the condition, and otherwise none. */
export async function disownPartitions({ all, context }: QueuePartitions, condition: Condition): Promise<boolean> {
  const checks = await Promise.all(all.map((partition) => request(partition, condition, 'check')));
  // An interrupted call leaves some partitions plain.
  const plain = all.filter((_, at) => checks[at] === undefined);
  if (!checks.includes(false)) {
    // Partition 0 is last, because the states of its tracked jobs cannot be restored.
    for (const partition of all.filter((_, at) => checks[at] === true).toReversed()) {
      const outputs = condition === 'drained' ? await outputKeys(partition) : [];
      if ((await request(partition, condition, 'apply')) === false) break;
      plain.push(partition);
      for (const keys of outputs) await context.reads.command('unlink', keys);
    }
  }
  if (plain.length === all.length) return true;
  // Without their state, these partitions are indexed again from their group's position.
  for (const { jobKeys } of plain) await context.reads.command('del', [jobKeys.state]);
  return false;
}

/** Resolves with undefined if the partition is plain already. */
async function request(
  partition: JobPartition,
  condition: Condition,
  step: 'check' | 'apply',
): Promise<boolean | undefined> {
  const reply = await partition.requestIfOwned('disown', [Number(step === 'check'), Number(condition === 'drained')]);
  return reply && reply.integer() === 1;
}

/** The keys that may hold the output of its jobs, in pages. */
async function outputKeys(partition: JobPartition): Promise<string[][]> {
  const pages: string[][] = [];
  for (let after: number | undefined; ;) {
    const { jobs, hasMore } = await listJobs(partition, { order: 'oldest', after, limit: JOB_LIMITS.pageSizeMax });
    if (jobs.length > 0) pages.push(jobs.map(({ offset }) => `${partition.keys.base}:jobs:output:${offset + 1}`));
    if (!hasMore) return pages;
    after = jobs.at(-1)!.offset;
  }
}
