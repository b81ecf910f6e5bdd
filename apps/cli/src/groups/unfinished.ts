import { type Admin, type PartitionLag, type TypedGroup, partitionOffsets } from '@trunkline/kafka-client';
import { countUnfinished, groupProgress, withUnreadPartitions } from '@trunkline/engine-kafka';

/** The lag of groups, without deleted records and those that a bus has finished out of order. Throws if a group fails. */
export async function unfinishedByGroup(
  admin: Admin,
  groups: readonly TypedGroup[],
): Promise<ReadonlyMap<string, readonly PartitionLag[]>> {
  const [progress, topics] = await Promise.all([groupProgress(admin, groups), admin.topics.list()]);
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  const found = [...progress].map(([groupId, { partitions, error }]) => {
    if (error !== undefined) throw error;
    return { groupId, positions: withUnreadPartitions(groupId, partitions, (topic) => counts.get(topic)) };
  });
  const all = found.flatMap(({ positions }) => positions);
  const [starts, ends] = await Promise.all([partitionOffsets(admin, all, 'earliest'), partitionOffsets(admin, all)]);
  const lagOf = (position: (typeof all)[number]): PartitionLag[] => {
    const { topic, partition, committed } = position;
    const [start = 0, end] = [starts, ends].map((offsets) => offsets.get(`${topic}/${partition}`));
    return end === undefined ? [] : [{ topic, partition, committed, end, lag: countUnfinished(position, start, end) }];
  };
  return new Map(found.map(({ groupId, positions }) => [groupId, positions.flatMap(lagOf)]));
}
