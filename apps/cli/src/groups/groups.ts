import { type Admin, type TopicPartition, groupMembers, offsetsAt } from '@trunkline/client';
import { CliError } from '../core/errors.js';
import { lagsOfGroups } from '../core/lag.js';
import type { Session } from '../core/session.js';
import type { Position } from '../core/time.js';
import { storedQueues } from '../queues/stored.js';
import {
  type DescribedGroup,
  type OffsetChange,
  formatGroup,
  groupsTable,
  listedGroups,
  offsetChangesTable,
} from './format.js';
import { describeStoredGroup, queueOfGroup, requireOwnOffsets, storedGroups } from './stored-groups.js';

export async function list(session: Session): Promise<void> {
  const admin = await session.admin();
  const stored = await storedQueues(session);
  // A queue that was moved into the job store may have left a group, whose offsets no longer advance.
  const groups = (await admin.groups.list()).filter(({ groupId }) => !stored.has(queueOfGroup(groupId) ?? ''));
  const listed = [...listedGroups(groups, await lagsOfGroups(admin, groups)), ...(await storedGroups(stored))];
  listed.sort((a, b) => (a.group < b.group ? -1 : 1));
  session.print.result(listed, () => groupsTable(listed));
}

export async function describe(session: Session, groupId: string): Promise<void> {
  const admin = await session.admin();
  const stored = await describeStoredGroup(session, groupId);
  if (stored !== undefined) return session.print.result(stored, () => formatGroup(stored, session.print.isColored));
  const group = (await admin.groups.describe([groupId])).value(groupId);
  const lags = await lagsOfGroups(admin, [group]);
  const described: DescribedGroup = {
    group: groupId,
    type: group.type,
    state: group.state,
    members: groupMembers(group),
    partitions: lags.get(groupId) ?? [],
  };
  session.print.result(described, () => formatGroup(described, session.print.isColored));
}

export interface ResetOptions {
  readonly to: Position;
  readonly topic?: readonly string[];
  readonly dryRun?: boolean;
}

export async function reset(session: Session, groupId: string, options: ResetOptions): Promise<void> {
  const admin = await session.admin();
  await requireOwnOffsets(session, groupId);
  const type = (await admin.groups.describe([groupId])).get(groupId)?.value?.type;
  const current = (await lagsOfGroups(admin, [{ groupId, type }])).get(groupId) ?? [];
  const committed = new Map(current.map((each) => [`${each.topic}/${each.partition}`, each.committed]));
  const committedPartitions = current.map(({ topic, partition }) => ({ topic, partition }));
  const topicPartitions = options.topic === undefined ? committedPartitions : await partitionsOf(admin, options.topic);
  if (topicPartitions.length === 0)
    throw new CliError(`group ${groupId} has no committed offsets; name its topics with --topic`);
  const targets = await offsetsAt(admin, topicPartitions, options.to);
  const moves: OffsetChange[] = topicPartitions.flatMap(({ topic, partition }) => {
    const topicPartition = `${topic}/${partition}`;
    const to = targets.get(topicPartition);
    return to === undefined ? [] : [{ topic, partition, from: committed.get(topicPartition), to }];
  });
  if (options.dryRun !== true) {
    await session.confirm(`reset the offsets of group ${groupId} in ${moves.length} partitions`);
    const offsets = moves.map(({ topic, partition, to }) => ({ topic, partition, offset: to, startOffset: to }));
    (await (type === 'share' ? admin.shareGroups : admin.groups).alterOffsets(groupId, offsets)).check();
  }
  session.print.result({ group: groupId, isDryRun: options.dryRun ?? false, moves }, () => offsetChangesTable(moves));
}

async function partitionsOf(admin: Admin, topics: readonly string[]): Promise<readonly TopicPartition[]> {
  const described = (await admin.topics.describe(topics)).values();
  return described.flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })));
}

export async function remove(session: Session, groupIds: readonly string[]): Promise<void> {
  const admin = await session.admin();
  for (const groupId of groupIds) await requireOwnOffsets(session, groupId);
  await session.confirm(`delete ${groupIds.join(', ')} and all committed offsets`);
  (await admin.groups.delete(groupIds)).check();
  session.print.result({ deleted: groupIds }, () => `deleted: ${groupIds.join(', ')}`);
}
