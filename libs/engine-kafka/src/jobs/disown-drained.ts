import { TrunklineError } from '@trunkline/bus/engine';
import type { Admin, Cluster, JobPartitionClient } from '@trunkline/kafka-client';
import { channelFor, forwardersGroup, workersGroup } from '@trunkline/kernel';
import { unfinishedRanges } from '../group-stats.js';
import { groupTypeOf } from '../leases/group-type.js';

type Obstacle = 'workers' | 'jobs';

const TIMEOUT_MS = 30_000;
/** The commit is repeated if a partition's end has moved meanwhile, which the job store's own records can cause too. */
const ATTEMPTS_MAX = 5;
/**
 * The roles of a queue's topics that hold data from before its move to the job store. The log-based store would take
 * that data as current.
 */
const OUTDATED_ROLES = ['high', 'jobs', 'snapshots'] as const;

/**
 * See `JobStore.disownDrained`. The workers' group gets its offsets while the job store still has the queue. No worker
 * can therefore start without offsets, and an interruption leaves the job store unchanged.
 */
export async function disownDrained(
  cluster: Cluster,
  admin: Admin,
  partitions: readonly JobPartitionClient[],
): Promise<Obstacle | undefined> {
  const first = partitions[0]!;
  let ends = await drainedEnds(partitions);
  if (typeof ends === 'string') return ends;
  if ((await first.stage()) === 'importing' || (await hasDelayedJobs(cluster, admin, first.topic))) return 'jobs';
  await requireNoOutdatedTopics(admin, first.topic);
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    const committed: readonly number[] = ends;
    await commitOffsets(cluster, admin, first.topic, committed);
    ends = await drainedEnds(partitions);
    if (typeof ends === 'string') return ends;
    const isUnchanged = ends.every((end, partition) => end === committed[partition]);
    if (isUnchanged && (await first.disownDrained(ends[0])) === ends[0]) return undefined;
  }
  return 'jobs';
}

async function drainedEnds(partitions: readonly JobPartitionClient[]): Promise<readonly number[] | Obstacle> {
  const ends = await Promise.all(partitions.map((partition) => partition.disownDrained()));
  return ends.find((end) => typeof end === 'string') ?? ends.map(Number);
}

async function commitOffsets(cluster: Cluster, admin: Admin, topic: string, ends: readonly number[]): Promise<void> {
  const group = workersGroup(topic);
  if ((await groupTypeOf(cluster, admin, group, TIMEOUT_MS)) === 'share') {
    const starts = ends.map((startOffset, partition) => ({ topic, partition, startOffset }));
    return await admin.shareGroups.convertToClassic(group, starts);
  }
  const offsets = ends.map((offset, partition) => ({ topic, partition, offset, metadata: '' }));
  (await admin.groups.alterOffsets(group, offsets, { timeoutMs: TIMEOUT_MS })).check();
}

async function hasDelayedJobs(cluster: Cluster, admin: Admin, queue: string): Promise<boolean> {
  const [log] = await existing(admin, [channelFor(queue, 'delays')]);
  return log !== undefined && (await unfinishedRanges(cluster, admin, log, forwardersGroup(log))).length > 0;
}

async function requireNoOutdatedTopics(admin: Admin, queue: string): Promise<void> {
  const names = OUTDATED_ROLES.map((role) => channelFor(queue, role));
  const outdated = await existing(admin, names);
  if (outdated.length === 0) return;
  const remedy = `delete ${outdated.join(', ')} once they have no lag`;
  throw new TrunklineError('ENGINE_REFUSED', `${queue} has topics from before its move to the job store; ${remedy}`);
}

async function existing(admin: Admin, topics: readonly string[]): Promise<string[]> {
  return (await admin.topics.list()).map(({ name }) => name).filter((name) => topics.includes(name));
}
