import type { TopicPartition } from '../../topic-partition.js';
import type { Admin } from '../admin.js';

/** A point in a partition. A timestamp is in epoch milliseconds. */
export type OffsetTarget = 'earliest' | 'latest' | { readonly offset: number } | { readonly timestampMs: number };

/**
 * Returns the latest or earliest offsets by `topic/partition`. Leaderless partitions and deleted topics are omitted.
 */
export async function partitionOffsets(
  admin: Pick<Admin, 'offsets'>,
  topicPartitions: readonly TopicPartition[],
  at: 'earliest' | 'latest' = 'latest',
  isolationLevel: 'read_committed' | 'read_uncommitted' = 'read_uncommitted',
): Promise<ReadonlyMap<string, number>> {
  const ends = new Map<string, number>();
  if (topicPartitions.length === 0) return ends;
  const unique = new Map(
    topicPartitions.map(({ topic, partition }) => [`${topic}/${partition}`, { topic, partition, at }]),
  );
  for (const [{ topic, partition }, outcome] of await admin.offsets.list([...unique.values()], { isolationLevel })) {
    if (outcome.ok && outcome.value.offset !== undefined) ends.set(`${topic}/${partition}`, outcome.value.offset);
  }
  return ends;
}

/**
 * Resolves a target to an offset in each partition, by `topic/partition`, clamped to the partition's start and end. A
 * partition whose lookup fails is omitted.
 */
export async function offsetsAt(
  admin: Pick<Admin, 'offsets'>,
  topicPartitions: readonly TopicPartition[],
  at: OffsetTarget,
): Promise<ReadonlyMap<string, number>> {
  if (typeof at === 'string') return await partitionOffsets(admin, topicPartitions, at);
  const [starts, ends] = await Promise.all([
    partitionOffsets(admin, topicPartitions, 'earliest'),
    partitionOffsets(admin, topicPartitions),
  ]);
  if ('offset' in at) {
    return new Map([...ends].map(([name, end]) => [name, Math.min(end, Math.max(starts.get(name) ?? 0, at.offset))]));
  }
  const found = await admin.offsets.list(topicPartitions.map(({ topic, partition }) => ({ topic, partition, at })));
  const offsets = new Map(ends); // A partition with no record since the timestamp uses its end offset.
  for (const [{ topic, partition }, outcome] of found) {
    if (!outcome.ok) offsets.delete(`${topic}/${partition}`);
    else if (outcome.value.offset !== undefined) offsets.set(`${topic}/${partition}`, outcome.value.offset);
  }
  return offsets;
}
