import type { GroupState, NameFilter, TopicState } from '@trunkline/bus/engine';
import { type Admin, groupMembers } from '@trunkline/kafka-client';
import { type PartitionProgress, countUnfinished, groupProgress, withUnreadPartitions } from './group-progress.js';

/** A group before the end offsets are known. */
export interface PositionedGroup extends Omit<GroupState, 'lag' | 'partitions'> {
  readonly positions: readonly PartitionProgress[];
  /** Why `positions` is empty, if they could not be read. */
  readonly positionsError: string | undefined;
}

/** Rejects if the groups cannot be listed, or one that is selected by name cannot be described. */
export async function readGroups(admin: Admin, filter: NameFilter): Promise<PositionedGroup[]> {
  const listed =
    typeof filter === 'function' ? (await admin.groups.list()).filter(({ groupId }) => filter(groupId)) : [];
  const ids = typeof filter === 'function' ? listed.map(({ groupId }) => groupId) : filter;
  if (ids.length === 0) return [];
  const descriptions = await admin.groups.describe(ids);
  const groups = typeof filter === 'function' ? listed : descriptions.values();
  const offsets = await groupProgress(admin, groups);
  return groups.map(({ groupId: name, type = 'classic', state }) => {
    const { value, error } = descriptions.get(name) ?? {};
    const { partitions: positions = [], error: positionsError } = offsets.get(name) ?? {};
    const members = value === undefined ? [] : groupMembers(value);
    const errors = { error: error?.message, positionsError: positionsError?.message };
    return { name, type, state, members, memberCount: value && members.length, positions, ...errors };
  });
}

/** Leaves out the positions in partitions that `topics` lacks, as after a topic's deletion. */
export function withLag(
  { positions, positionsError, ...group }: PositionedGroup,
  topics: ReadonlyMap<string, TopicState>,
  ends: ReadonlyMap<string, number>,
): GroupState {
  const all = withUnreadPartitions(group.name, positions, (topic) => topics.get(topic)?.partitions.length);
  const partitions = all.flatMap((position) => {
    const { topic, partition, committed } = position;
    const stored = topics.get(topic)?.partitions[partition];
    if (stored === undefined) return [];
    const end = ends.get(`${topic}/${partition}`);
    const lag =
      stored.start === undefined || end === undefined ? undefined : countUnfinished(position, stored.start, end);
    return [{ topic, partition, position: committed, end, lag }];
  });
  partitions.sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition);
  const unread = partitions.find(({ lag }) => lag === undefined);
  const lagError = positionsError ?? (unread && `${unread.topic}/${unread.partition} is offline or does not respond`);
  const lag = lagError === undefined ? partitions.reduce((sum, each) => sum + each.lag!, 0) : undefined;
  return { ...group, partitions, lag, error: lagError ?? group.error };
}
