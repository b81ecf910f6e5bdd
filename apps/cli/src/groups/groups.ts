import { groupMembers } from '@trunkline/kafka-client';
import { queueOfWorkers } from '@trunkline/kernel';
import type { Session } from '../core/session.js';
import { findStored, storedQueues } from '../queues/stored.js';
import { type DescribedGroup, formatGroup, groupsTable, listedGroups } from './format.js';
import { inspectGroup } from './positions.js';
import { STORE_GROUP_TYPE, describeStoredGroup, stateOf, storedGroups } from './stored-groups.js';
import { unfinishedByGroup } from './unfinished.js';

export async function list(session: Session): Promise<void> {
  const admin = await session.admin();
  const stored = await storedQueues(session);
  // A queue that was moved into the job store may have left a group, whose offsets no longer advance.
  const groups = (await admin.groups.list()).filter(({ groupId }) => !stored.has(queueOfWorkers(groupId) ?? ''));
  const listed = [...listedGroups(groups, await unfinishedByGroup(admin, groups)), ...(await storedGroups(stored))];
  listed.sort((a, b) => (a.group < b.group ? -1 : 1));
  session.print.result(listed, () => groupsTable(listed));
}

export async function describe(session: Session, groupId: string): Promise<void> {
  const described = await ((await session.redis()) === undefined ? describeOnKafka : describeOnRedis)(session, groupId);
  session.print.result(described, () => formatGroup(described, session.print.isColored));
}

async function describeOnKafka(session: Session, groupId: string): Promise<DescribedGroup> {
  const admin = await session.admin();
  const stored = await describeStoredGroup(session, groupId);
  if (stored !== undefined) return stored;
  const group = (await admin.groups.describe([groupId])).value(groupId);
  const lags = await unfinishedByGroup(admin, [group]);
  return {
    group: groupId,
    type: group.type,
    state: group.state,
    members: groupMembers(group),
    partitions: lags.get(groupId) ?? [],
  };
}

async function describeOnRedis(session: Session, group: string): Promise<DescribedGroup> {
  const { channel, partitions: ranges, inspected } = await inspectGroup(session, group);
  const partitions = inspected.partitions.map(({ partition, position, lag }) => {
    return { topic: channel, partition, committed: position, end: ranges[partition]!.end, lag };
  });
  const type = (await findStored(session, channel)) === undefined ? 'consumer' : STORE_GROUP_TYPE;
  return { group, type, state: stateOf(inspected.members), members: [], workers: inspected.members, partitions };
}
