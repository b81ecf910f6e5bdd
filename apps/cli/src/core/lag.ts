import type { Admin, TopicPartition } from '@trunkline/client';

/** The progress of a group in one partition. */
export interface PartitionLag extends TopicPartition {
  readonly committed: number;
  readonly end: number;
  /** `end - committed`. Offsets without a record, such as transaction markers, are counted too. */
  readonly lag: number;
}

/** Returns the committed offsets and lag of each group. Partitions of deleted topics are omitted. */
export async function lagsOf(
  admin: Admin,
  groupIds: readonly string[],
): Promise<ReadonlyMap<string, readonly PartitionLag[]>> {
  if (groupIds.length === 0) return new Map();
  const groups = await admin.groups.listOffsets(groupIds.map((groupId) => ({ groupId })));
  const committed = new Map<string, readonly (TopicPartition & { readonly offset: number })[]>();
  for (const [groupId, outcome] of groups) {
    if (!outcome.ok) throw outcome.error;
    const known = [...outcome.value].flatMap(([topicPartition, at]) =>
      at.ok && at.value ? [{ ...topicPartition, ...at.value }] : [],
    );
    committed.set(groupId, known);
  }
  const ends = await listOffsets(admin, [...committed.values()].flat());
  const lags = new Map<string, readonly PartitionLag[]>();
  for (const [groupId, topicPartitions] of committed) {
    const lagging = topicPartitions.flatMap(({ topic, partition, offset }) => {
      const end = ends.get(`${topic}/${partition}`);
      if (end === undefined) return [];
      return [{ topic, partition, committed: offset, end, lag: Math.max(0, end - offset) }];
    });
    lags.set(groupId, lagging);
  }
  return lags;
}

/**
 * Returns the latest or earliest offsets by `topic/partition`. Leaderless partitions and deleted topics are omitted.
 */
export async function listOffsets(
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

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}
