import { queueOfWorkers } from '@trunkline/kernel';
import { failIfUnknown, inspect } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import { findStored, storedQueues } from '../queues/stored.js';
import { type DescribedGroup, type ListedGroup, formatGroup, groupsTable } from './format.js';
import { inspectGroup } from './positions.js';
import { STORE_GROUP_TYPE, describeStoredGroup, storedGroups } from './stored-groups.js';

export async function list(session: Session): Promise<void> {
  await session.client(); // Rejects on Redis.
  const stored = await storedQueues(session);
  // A queue that was moved into the job store may have left a group, whose offsets no longer advance.
  const groups = (name: string): boolean => !stored.has(queueOfWorkers(name) ?? '');
  const found = [...(await inspect(session, { groups, offsets: () => false })).state.groups.values()];
  const listed = found.map(({ name, type, state, lag, partitions }): ListedGroup => {
    return { group: name, type, state, lag: partitions.length === 0 ? undefined : lag };
  });
  listed.push(...(await storedGroups(stored)));
  listed.sort((a, b) => (a.group < b.group ? -1 : 1));
  session.print.result(listed, () => groupsTable(listed));
  failIfUnknown(found.map(({ lag, error }) => (lag === undefined ? error : undefined)));
}

export async function describe(session: Session, group: string): Promise<void> {
  const stored = (await session.redis()) === undefined ? await describeStoredGroup(session, group) : undefined;
  if (stored !== undefined) return session.print.result(stored, () => formatGroup(stored, session.print.isColored));
  const { type, state, members, memberCount, partitions, error } = (await inspectGroup(session, group)).inspected;
  if (memberCount === undefined || partitions.length === 0) failIfUnknown([error]);
  const positions = partitions.map(({ topic, partition, position: committed, end, lag }) => {
    return { topic, partition, committed, end, lag };
  });
  const described: DescribedGroup = { group, type, state, members: members ?? [], partitions: positions };
  if (members === undefined) {
    const isStored = (await findStored(session, partitions[0]!.topic)) !== undefined;
    Object.assign(described, { type: isStored ? STORE_GROUP_TYPE : 'consumer', workers: memberCount });
  }
  session.print.result(described, () => formatGroup(described, session.print.isColored));
  failIfUnknown([error]);
}
