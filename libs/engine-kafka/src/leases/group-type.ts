import { waitAtMost } from '@trunkline/bus/engine';
import { Admin, type Cluster, KafkaError, type ShareGroupDescription } from '@trunkline/kafka-client';

const JOIN_CHECK_MS = 100;
const LOOKUP_TIMEOUT_MS = 5_000;

/** Whether the cluster has share groups enabled. */
export async function hasShareGroups(cluster: Cluster): Promise<boolean> {
  return ((await cluster.features()).get('share.version') ?? 0) > 0;
}

/** Returns undefined if the cluster has no such share group. */
export async function findShareGroup(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
  timeoutMs: number,
): Promise<ShareGroupDescription | undefined> {
  if (!(await hasShareGroups(cluster))) return undefined;
  try {
    return (await admin.groups.describeShare([groupId], { timeoutMs })).value(groupId);
  } catch (reason) {
    const isAbsent =
      reason instanceof KafkaError && reason.is('GROUP_ID_NOT_FOUND', 'UNSUPPORTED_VERSION', 'UNSUPPORTED_BROKER');
    if (isAbsent) return undefined;
    throw reason;
  }
}

/**
 * The type of a queue's group, or undefined if its id is unused. Both modes use the same id, and a coordinator gives an
 * id only one type, so two modes never consume together. The result may be outdated; joining then fails.
 */
export async function groupTypeOf(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
  timeoutMs: number,
): Promise<'classic' | 'share' | undefined> {
  const [classic, share] = await Promise.all([
    admin.groups.describeClassic([groupId], { timeoutMs }),
    findShareGroup(cluster, admin, groupId, timeoutMs),
  ]);
  if (share !== undefined) return 'share';
  const error = classic.get(groupId)?.error;
  if (error === undefined) return 'classic';
  if (error.is('GROUP_ID_NOT_FOUND')) return undefined;
  throw error;
}

/**
 * Settles like `member.ready`, but rejects with INCONSISTENT_GROUP_PROTOCOL if the member tries to join a share group.
 * The member itself would keep retrying, because the members that it conflicts with usually leave.
 */
export async function joinClassicGroup(
  cluster: Cluster,
  groupId: string,
  member: { readonly ready: Promise<void>; readonly lastError: string | undefined },
  isClosed: () => boolean,
): Promise<void> {
  while (!(await waitAtMost(cluster.ports.clock, JOIN_CHECK_MS, member.ready))) {
    if (isClosed()) break;
    if (member.lastError?.includes('INCONSISTENT_GROUP_PROTOCOL') !== true) continue;
    const admin = new Admin(cluster);
    const share = await findShareGroup(cluster, admin, groupId, LOOKUP_TIMEOUT_MS).catch(() => undefined);
    await admin.close();
    if (share !== undefined) throw new KafkaError('INCONSISTENT_GROUP_PROTOCOL', `${groupId} is a share group`);
  }
  await member.ready;
}
