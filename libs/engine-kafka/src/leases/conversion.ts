// Turns a share group into a classic group whose members own partitions. See docs/internals/share-groups.md#conversion.
import { type SubscriptionOptions, TrunklineError } from '@trunkline/bus/engine';
import {
  type Admin,
  type Cluster,
  KafkaError,
  type ShareProgress,
  type ShareStartOffset,
  type TopicPartition,
  canReadShareProgress,
  readShareProgress,
} from '@trunkline/kafka-client';
import { sleep } from '@trunkline/kernel';
import { encodeCrashRecord } from '../crash-record.js';
import { withProgress } from '../progress-codec.js';
import { READY_TIMEOUT_MS } from '../readiness.js';
import { findShareGroup } from './group-type.js';
import { progressOf } from './journal-progress.js';

interface PartitionState extends TopicPartition, ShareProgress {}

/**
 * The state of a share group's partitions. A partition that has a committed offset is left out, because that is more
 * recent.
 */
interface GroupState {
  readonly partitions: readonly PartitionState[];
  readonly hasCommits: boolean;
}

interface JoiningWorker extends Pick<SubscriptionOptions, 'channels' | 'signal'> {
  /** Whether the worker could join as a share consumer. */
  readonly canShare: boolean;
}

type Commit = ShareStartOffset & { readonly metadata: string; readonly needsJournal: boolean };

const RETRY_MS = 1_000;
/**
 * Encoded progress of up to this length needs no journal, because it fits into every later commit beside the longest
 * crash record.
 */
const SELF_CONTAINED_LENGTH = 1_000;

/**
 * Converts a share group for a joining worker. A worker that `canShare` leaves the group as it is, unless share
 * consumers would lose the group's progress. Resolves with whether the group is no longer a share group.
 */
export async function convertForWorker(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
  { channels, signal, canShare }: JoiningWorker,
): Promise<boolean> {
  const { clock } = cluster.ports;
  const startMs = clock.monotonicMs();
  for (;;) {
    const waitedMs = clock.monotonicMs() - startMs;
    try {
      const group = await findShareGroup(cluster, admin, groupId, READY_TIMEOUT_MS);
      if (group === undefined) return true;
      const { partitions, hasCommits } = await readGroup(cluster, admin, groupId, channels);
      const hasJournal = partitions.some((partition) => partition.hasJournal);
      if (!hasJournal && !hasCommits && (canShare || group.members.length > 0)) return false;
      await convert(admin, groupId, partitions);
      return true;
    } catch (reason) {
      const isTransient =
        reason instanceof KafkaError && (reason.retriable || reason.is('NON_EMPTY_GROUP', 'GROUP_ID_NOT_FOUND'));
      if (!isTransient || signal?.aborted === true || waitedMs > READY_TIMEOUT_MS) throw explain(groupId, reason);
    }
    await sleep(clock, RETRY_MS);
  }
}

/**
 * See `EngineAdmin.migrateToPartitions`. Rejects if finished jobs follow unfinished ones, because a transactional
 * worker would repeat them.
 */
export async function migrateToPartitions(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
): Promise<'migrated' | 'unchanged'> {
  if ((await findShareGroup(cluster, admin, groupId, READY_TIMEOUT_MS)) === undefined) return 'unchanged';
  if (!(await canReadShareProgress(cluster))) {
    const detail = `group ${groupId} cannot be migrated, because these brokers cannot change the type of a group`;
    throw new TrunklineError('UNSUPPORTED', `${detail}; every broker must be a current Trunkline broker`);
  }
  const { partitions } = await readGroup(cluster, admin, groupId, []);
  const uneven = partitions.find(({ finished }) => finished.length > 0);
  if (uneven !== undefined) {
    const detail = `group ${groupId} has finished jobs after unfinished ones in ${uneven.topic}/${uneven.partition}`;
    throw new TrunklineError('ENGINE_REFUSED', `${detail}; let its workers finish them, and try again`);
  }
  await convert(admin, groupId, partitions).catch((reason: unknown) => Promise.reject(explain(groupId, reason)));
  return 'migrated';
}

async function readGroup(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
  channels: readonly string[],
): Promise<GroupState> {
  const known = (await admin.shareGroups.describeOffsets([{ groupId }])).value(groupId);
  const commits = (await admin.groups.listOffsets([{ groupId }])).value(groupId);
  const topics = [...new Set([...channels, ...known.keys().map(({ topic }) => topic)])];
  await cluster.refresh(topics, true);
  const all = topics.flatMap((topic) =>
    (cluster.image.topics.get(topic)?.partitions ?? []).map(({ partition }) => ({ topic, partition })),
  );
  const uncommitted = all.filter((partition) => commits.get(partition)?.value === undefined);
  const partitions = await Promise.all(
    uncommitted.map(async (partition) => ({ ...partition, ...(await readShareProgress(cluster, groupId, partition)) })),
  );
  return { partitions, hasCommits: uncommitted.length < all.length };
}

/** The broker changes the type and stores the commits in one write, so a worker that is killed leaves nothing half done. */
async function convert(admin: Admin, groupId: string, partitions: readonly PartitionState[]): Promise<void> {
  const commits = partitions.filter(({ startOffset }) => startOffset >= 0).map(commitOf);
  const keepState = commits.some(({ needsJournal }) => needsJournal);
  await admin.shareGroups.convertToClassic(groupId, commits, { keepState });
}

function commitOf(state: PartitionState): Commit {
  const { topic, partition, startOffset } = state;
  const { finished, retries, crashes } = progressOf(state);
  const text = withProgress('', startOffset, { finished, retries });
  const needsJournal = text.length > SELF_CONTAINED_LENGTH;
  const importedUntil = Math.max(finished.at(-1)?.until ?? 0, (retries.at(-1)?.offset ?? -1) + 1);
  const progress = { finished, retries, ...(needsJournal && { importedUntil }) };
  const metadata = withProgress(encodeCrashRecord({ begun: [], crashes }), startOffset, progress);
  return { topic, partition, startOffset, metadata, needsJournal };
}

function explain(groupId: string, reason: unknown): unknown {
  if (!(reason instanceof KafkaError) || !reason.is('NON_EMPTY_GROUP')) return reason;
  return new TrunklineError('ENGINE_REFUSED', `share group ${groupId} has members; stop its other workers first`);
}
