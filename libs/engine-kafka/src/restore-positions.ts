import { type CheckpointLookup, TrunklineError } from '@trunkline/bus/engine';
import type { Admin, Cluster } from '@trunkline/kafka-client';
import { type Clock, ZERO_UUID, sleep } from '@trunkline/kernel';
import { findShareGroup } from './leases/group-type.js';
import { offsetRanges } from './offset-ranges.js';
import { READY_TIMEOUT_MS } from './readiness.js';

const OPTIONS = { timeoutMs: READY_TIMEOUT_MS };
const RETRY_MS = 500;

/** See `EngineCapabilities.restorePositions`. */
export async function restorePositions(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
  topics: readonly string[],
  checkpointOf: CheckpointLookup,
): Promise<void> {
  const { value: committed, error } = (await admin.groups.listOffsets([{ groupId }], OPTIONS)).get(groupId)!;
  if (error?.retriable === true) throw error;
  if (committed === undefined) return; // The join reports a missing permission.
  const known = new Set([...committed].flatMap(([{ topic }, { value }]) => (value === undefined ? [] : topic)));
  const lost = topics.filter((topic) => !known.has(topic));
  // The offsets of a share group do not expire.
  if (lost.length === 0 || (await findShareGroup(cluster, admin, groupId, READY_TIMEOUT_MS)) !== undefined) return;
  const offsets = (await Promise.all(lost.map((topic) => checkpointsOf(cluster, topic, checkpointOf)))).flat();
  if (offsets.length === 0) return;
  const [failure] = (await admin.groups.alterOffsets(groupId, offsets, OPTIONS)).failures;
  if (failure === undefined) return cluster.ports.logger.info(`group ${groupId} resumes at its checkpoints`);
  // A member that started at the same time has restored the offsets and joined.
  if (!failure[1].is('UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP', 'REBALANCE_IN_PROGRESS')) throw failure[1];
}

/** See `EngineCapabilities.expiringPositions`. */
export async function expiringPositions(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
  topic: string,
): Promise<{ partition: number; offset: number; topicId: string }[]> {
  const topicId = await topicIdOf(cluster, topic);
  if (topicId === ZERO_UUID || (await findShareGroup(cluster, admin, groupId, READY_TIMEOUT_MS)) !== undefined)
    return [];
  const committed = (await admin.groups.listOffsets([{ groupId }], OPTIONS)).value(groupId);
  return [...committed].flatMap(([at, { value }]) =>
    at.topic === topic && value !== undefined ? { partition: at.partition, offset: value.offset, topicId } : [],
  );
}

async function topicIdOf(cluster: Cluster, topic: string): Promise<string> {
  await cluster.refresh([topic], true);
  return cluster.image.topics.get(topic)?.topicId ?? ZERO_UUID;
}

/** The checkpoints in a topic. Without topic IDs there are none, because they might belong to a deleted topic. */
async function checkpointsOf(
  cluster: Cluster,
  topic: string,
  checkpointOf: CheckpointLookup,
): Promise<{ topic: string; partition: number; offset: number }[]> {
  const topicId = await topicIdOf(cluster, topic);
  const ranges = topicId === ZERO_UUID ? [] : await offsetRanges(cluster, topic, {}, READY_TIMEOUT_MS);
  if (ranges.every(({ end }) => end === 0)) return [];
  const offsets = await outlastFailover(cluster.ports.clock, () =>
    Promise.all(ranges.map((range) => checkpointOf(topic, topicId, range))),
  );
  return ranges.flatMap(({ partition }, at) =>
    offsets[at] === undefined ? [] : { topic, partition, offset: offsets[at] },
  );
}

/** Retries a read of the checkpoints, which gives up after 10 s, for as long as the other steps of a start wait. */
async function outlastFailover<T>(clock: Clock, read: () => Promise<T>): Promise<T> {
  const deadlineMs = clock.monotonicMs() + READY_TIMEOUT_MS;
  for (;;) {
    try {
      return await read();
    } catch (reason) {
      if (!(reason instanceof TrunklineError && reason.retriable) || clock.monotonicMs() >= deadlineMs) throw reason;
      await sleep(clock, RETRY_MS);
    }
  }
}
