import type { QueueStats } from '@trunkline/bus/engine';
import { JOB_STATES, type JobState } from '@trunkline/job-store';
import type { RedisContext } from '../context.js';
import type { ValueReader } from '../message-pack.js';
import { JobPartition } from './job-partition.js';
import { readCounts } from './replies.js';

export interface PartitionStats extends QueueStats {
  /** The unfinished jobs, without the delayed ones. */
  readonly lag: number;
  /** No job before this offset is unfinished. */
  readonly position: number;
  /** When the next delayed or retrying job is due, or 0 if there are no delayed jobs. */
  readonly nextDueMs: number;
  /** The server's time. */
  readonly nowMs: number;
}

/** The stats of a partition without its position, which would take reading up to a block of jobs. */
export async function partitionStats(partition: JobPartition): Promise<Omit<PartitionStats, 'position'>> {
  return readStats(await partition.request('stats', [0]));
}

/** The stats of each partition of a channel, or undefined if the store does not own it. */
export async function storedStats(
  context: RedisContext,
  channel: string,
): Promise<readonly PartitionStats[] | undefined> {
  const { reads, settings, keys } = context;
  const partitions = await storedPartitions(context, channel);
  if (partitions === 0) return undefined;
  const readers = await Promise.all(
    Array.from({ length: partitions }, (_, index) =>
      new JobPartition(reads, settings, keys.partition(channel, index)).requestIfOwned('stats', [1]),
    ),
  );
  return readers.every((reader) => reader !== undefined) ? readers.map(readStats) : undefined;
}

export function totalStats(
  partitions: readonly Omit<PartitionStats, 'position'>[],
): QueueStats & Pick<PartitionStats, 'lag'> {
  const sum = (of: (stats: (typeof partitions)[number]) => number): number =>
    partitions.reduce((all, each) => all + of(each), 0);
  return {
    counts: countsOf((state) => sum(({ counts }) => counts[state])),
    oldestWaitingMs: Math.max(...partitions.map(({ oldestWaitingMs }) => oldestWaitingMs)),
    workers: Math.max(...partitions.map(({ workers }) => workers)),
    lag: sum(({ lag }) => lag),
  };
}

/** It adds nothing to the cache of channel settings, because this process would restore the channel if deleted. */
async function storedPartitions({ channels, reads, keys }: RedisContext, channel: string): Promise<number> {
  const known = channels.known(channel);
  if (known?.isStored === true) return known.partitions;
  const fields = await reads.command('hmget', [keys.config(channel), 'store', 'partitions']);
  const [store, partitions] = fields as readonly (string | null)[];
  return store === '1' ? Number(partitions) : 0;
}

function readStats(reader: ValueReader): PartitionStats {
  reader.count();
  const counts = readCounts(reader);
  return {
    counts,
    lag: counts.waiting + counts.running + counts.retrying,
    oldestWaitingMs: reader.integer(),
    workers: reader.integer(),
    position: reader.integer(),
    nextDueMs: reader.integer(),
    internalWaiting: reader.integer(),
    nowMs: reader.integer(),
  };
}

function countsOf(count: (state: JobState) => number): Record<JobState, number> {
  return Object.fromEntries(JOB_STATES.map((state) => [state, count(state)])) as Record<JobState, number>;
}
