import { type NodeId, ZERO_UUID } from '@trunkline/kernel';
import { type MetadataManager, OFFSETS_TOPIC, type TopicImage } from '@trunkline/metadata';
import { partitionOfGroup } from '@trunkline/protocol';
import type { GroupCoordinator } from '../groups/group-coordinator.js';
import type { Shares } from '../share/shares.js';

export interface ProgressComponents {
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
  readonly shares: Pick<Shares, 'state'>;
}

/** The node that coordinates a group: -1 if none does now, and undefined if the cluster has never had a group. */
export function coordinatorOf(groupId: string, { metadata }: ProgressComponents): NodeId | undefined {
  const shards = metadata.image.topics.byName(OFFSETS_TOPIC)?.partitions;
  return shards?.[partitionOfGroup(groupId, shards.length)]!.leader;
}

/** The first offset of each partition that a group may not have finished. It runs on the group's coordinator. */
export function firstUnfinishedOffsets(
  groupId: string,
  topic: TopicImage,
  { groups, shares }: ProgressComponents,
): Promise<number[]> {
  const { machine } = groups.shardOf(groupId);
  const leased = new Set(
    machine.shareGroups.initializedTopics(groupId).find(({ topicId }) => topicId === topic.id)?.partitions,
  );
  const offsetOf = async (partition: number): Promise<number> => {
    // A share group has committed offsets only until it has imported them, so they are its latest progress.
    const committed = machine.offset(groupId, topic.name, partition);
    if (committed !== undefined && [ZERO_UUID, topic.id].includes(committed.topicId)) return Number(committed.offset);
    if (!leased.has(partition)) return 0;
    return (await shares.state.sendWithRetries({ groupId, topicId: topic.id, partition }, { kind: 'summarize' }))
      .startOffset;
  };
  return Promise.all(topic.partitions.map(async (_, partition) => Math.max(0, await offsetOf(partition))));
}
