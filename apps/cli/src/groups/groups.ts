import { queueOfWorkers } from '@trunkline/kernel';
import { CliError } from '../core/errors.js';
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
  const { groups: byName, groupsError } = (await inspect(session, { groups, offsets: () => false })).state;
  const found = [...byName.values()];
  const listed = found.map(({ name, type, state, lag, partitions }): ListedGroup => {
    return { group: name, type, state, lag: partitions.length === 0 ? undefined : lag };
  });
  listed.push(...(await storedGroups(stored)));
  listed.sort((a, b) => (a.group < b.group ? -1 : 1));
  session.print.result(listed, () => groupsTable(listed));
  failIfUnknown([groupsError, ...found.map(({ lag, error }) => (lag === undefined ? error : undefined))]);
}

export async function describe(session: Session, group: string): Promise<void> {
  const stored = (await session.redis()) === undefined ? await describeStoredGroup(session, group) : undefined;
  const { described, error } = stored === undefined ? await describeInspected(session, group) : { described: stored };
  session.print.result(described, () => formatGroup(described, session.print.isColored));
  failIfUnknown([error]);
}

/** `error` says why the lag of some partitions is unknown. */
async function describeInspected(
  session: Session,
  group: string,
): Promise<{ readonly described: DescribedGroup; readonly error?: string | undefined }> {
  const {
    type,
    state,
    members,
    memberCount: workers,
    partitions: own,
    error,
  } = (await inspectGroup(session, group)).inspected;
  if (workers === undefined || (error !== undefined && own.length === 0)) throw new CliError(error!);
  const partitions = own.map(({ topic, partition, position: committed, end, lag }) => {
    return { topic, partition, committed, end, lag };
  });
  if (members !== undefined) return { described: { group, type, state, members, partitions }, error };
  // Redis only counts members, and also lists the workers of the job store as a group.
  const isStored = (await findStored(session, own[0]!.topic)) !== undefined;
  return {
    described: { group, type: isStored ? STORE_GROUP_TYPE : 'consumer', state, members: [], workers, partitions },
  };
}
