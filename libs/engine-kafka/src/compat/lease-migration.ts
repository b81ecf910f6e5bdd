import { TrunklineError, countCrashes } from '@trunkline/bus/engine';
import {
  type Admin,
  type Cluster,
  KafkaError,
  type LeaseStart,
  type ShareStartOffset,
  type TopicPartition,
  resetLeases,
  supportsLeases,
} from '@trunkline/client';
import { decodeCrashRecord } from '../crash-record.js';
import { decodeProgress, ownMetadata } from '../progress-codec.js';
import { groupTypeOf } from '../leases/group-type.js';
import { encodeJobState } from '../leases/job-state.js';

const TIMEOUT_MS = 30_000;

/**
 * Moves a group from partitions to leases in two steps. The broker first changes the group's type, which fences every
 * partition owner and keeps the committed offsets. Their progress is then imported, which removes them. A share group
 * that still has offsets is therefore half migrated, and the next migration or worker completes it.
 */
export async function migrateToLeases(
  cluster: Cluster,
  admin: Admin,
  group: string,
): Promise<'migrated' | 'unchanged'> {
  const type = await groupTypeOf(cluster, admin, group, TIMEOUT_MS);
  if (type === undefined) return 'unchanged';
  if (type === 'classic') {
    await requireConversion(cluster, group);
    await admin.shareGroups.convert(group, 'share').catch(explainMembers(group));
  }
  const isImported = await importProgress(cluster, admin, group).catch(explainMembers(group));
  return type === 'classic' || isImported ? 'migrated' : 'unchanged';
}

/** Turns the offsets that a share group has inherited into its leases' state. Resolves with false if it has none. */
export async function importProgress(cluster: Cluster, admin: Admin, groupId: string): Promise<boolean> {
  const committed = (await admin.groups.listOffsets([{ groupId }], { timeoutMs: TIMEOUT_MS })).value(groupId);
  // A partition without an offset is imported already, or was never read. The broker starts the latter at its beginning.
  const byTopic = new Map<string, LeaseStart[]>();
  for (const { topic, partition } of committed.keys()) {
    const found = committed.value({ topic, partition });
    if (found === undefined) continue;
    const starts = byTopic.get(topic) ?? [];
    starts.push(leaseStartOf(partition, found.offset, ownMetadata(found)));
    byTopic.set(topic, starts);
  }
  for (const [topic, starts] of byTopic) await resetLeases(cluster, groupId, topic, starts);
  return byTopic.size > 0;
}

/** Translates a commit and its metadata. If its owner crashed, the started messages count that crash. */
export function leaseStartOf(partition: number, offset: number, metadata: string): LeaseStart {
  const { finished, retries } = decodeProgress(offset, metadata);
  const { crashes } = countCrashes(decodeCrashRecord(metadata), '');
  const retryAt = new Map(retries.map((retry) => [retry.offset, retry]));
  const isOpen = (at: number): boolean => at >= offset && !finished.some(({ from, until }) => from <= at && at < until);
  const open = [...new Set([...retryAt.keys(), ...crashes.keys()])].filter(isOpen).sort((left, right) => left - right);
  return {
    partition,
    startOffset: offset,
    finished: finished.filter(({ from, until }) => from < until).map(({ from, until }) => [from, until - 1]),
    pending: open.map((at) => {
      const { attempt = 1, failures, dueMs = 0 } = retryAt.get(at) ?? {};
      return { offset: at, dueMs, state: encodeJobState({ attempt, failures, crashes: crashes.get(at) ?? 0 }) };
    }),
  };
}

/**
 * Moves a group from leases back to partitions. Rejects if a job after an unfinished one is finished, because a
 * committed offset would repeat it. Unfinished jobs restart at their first attempt.
 */
export async function migrateToPartitions(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
): Promise<'migrated' | 'unchanged'> {
  if ((await groupTypeOf(cluster, admin, groupId, TIMEOUT_MS)) !== 'share') return 'unchanged';
  await requireConversion(cluster, groupId);
  if ((await admin.groups.describeShare([groupId])).value(groupId).members.length > 0) throw hasMembers(groupId);
  // Inherited offsets are at least as recent as the share state, because workers import them before they join.
  const inherited = (await admin.groups.listOffsets([{ groupId }])).value(groupId);
  const known = (await admin.shareGroups.describeOffsets([{ groupId }])).value(groupId);
  const partitions = known.keys().filter((partition) => inherited.get(partition)?.value === undefined);
  // The ends are read after the lag, so a job that is enqueued meanwhile can only cause a rejection.
  const ends = await endsOf(admin, partitions);
  const offsets: ShareStartOffset[] = [];
  for (const [index, partition] of partitions.entries()) {
    const { startOffset, lag = 0 } = known.value(partition);
    if (startOffset === undefined) continue;
    if (startOffset + lag < ends[index]!) {
      const detail = `group ${groupId} has finished jobs after unfinished ones in ${partition.topic}/${partition.partition}`;
      throw new TrunklineError(
        'ENGINE_REFUSED',
        `${detail}; let its workers finish them, stop enqueuing, and try again`,
      );
    }
    offsets.push({ ...partition, startOffset });
  }
  await admin.shareGroups.convert(groupId, 'classic', offsets).catch(explainMembers(groupId));
  return 'migrated';
}

async function endsOf(admin: Admin, partitions: readonly TopicPartition[]): Promise<readonly number[]> {
  if (partitions.length === 0) return [];
  const ends = await admin.offsets.list(partitions.map((partition) => ({ ...partition, at: 'latest' as const })));
  return partitions.map((partition) => ends.value(partition).offset ?? 0);
}

async function requireConversion(cluster: Cluster, group: string): Promise<void> {
  if (await supportsLeases(cluster)) return;
  const detail = `group ${group} cannot be migrated, because these brokers cannot change the type of a group`;
  throw new TrunklineError('UNSUPPORTED', `${detail}; every broker must be a current Trunkline broker`);
}

function explainMembers(group: string): (reason: unknown) => never {
  return (reason) => {
    throw reason instanceof KafkaError && reason.is('NON_EMPTY_GROUP') ? hasMembers(group) : reason;
  };
}

function hasMembers(group: string): TrunklineError {
  return new TrunklineError('ENGINE_REFUSED', `group ${group} has members; stop its workers first`);
}
