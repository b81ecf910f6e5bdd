import type { PartitionRange, Progress } from '@trunkline/bus/engine';
import {
  type Admin,
  type Cluster,
  type KafkaClient,
  type ShareGroupOffsets,
  type TopicPartition,
} from '@trunkline/kafka-client';
import { asTrunklineError } from './errors.js';
import { countUnfinished, positionOf, survivingProgress } from './group-progress.js';
import { findShareGroup } from './leases/group-type.js';
import { oldestRecord } from './oldest-record.js';
import { READY_TIMEOUT_MS } from './readiness.js';

const TIMEOUT_MS = 5_000;
const OPTIONS = { timeoutMs: TIMEOUT_MS };

/** `lag` records from the offset `position` up to `end` are unfinished. */
interface PartitionLag extends TopicPartition {
  readonly position: number;
  readonly end: number;
  readonly lag: number;
  /** The finished offsets after `position`, in order. Share groups do not report them. */
  readonly finished?: Progress['finished'];
}

/** The number of members of a classic or share group; 0 if the group does not exist. */
export async function countMembers(cluster: Cluster, admin: Admin, group: string): Promise<number> {
  const found = (await admin.groups.describeClassic([group], OPTIONS)).get(group);
  if (found?.ok === true) return found.value.members.length;
  if (found?.error.is('GROUP_ID_NOT_FOUND') !== true) throw asTrunklineError(found?.error);
  return (await findShareGroup(cluster, admin, group, TIMEOUT_MS))?.members.length ?? 0;
}

/** Whether a classic group has committed an offset in a topic. */
export async function hasPosition(cluster: Cluster, admin: Admin, topic: string, groupId: string): Promise<boolean> {
  const partitions = ((await cluster.topic(topic))?.partitions ?? []).map(({ partition }) => ({ topic, partition }));
  if (partitions.length === 0) return false;
  // A handler's start asks this, so it waits for a loading coordinator as long as its subscription would.
  const options = { timeoutMs: READY_TIMEOUT_MS };
  const committed = (await admin.groups.listOffsets([{ groupId, partitions }], options)).value(groupId);
  return partitions.some((partition) => committed.get(partition)?.value !== undefined);
}

/**
 * Counts the retained records that a group has not finished. Where a share group has no state, or for a classic group,
 * those are the records from the committed offset on, minus those that its metadata records as finished.
 */
export async function countLag(cluster: Cluster, admin: Admin, channel: string, groupId: string): Promise<number> {
  return (await partitionLags(cluster, admin, channel, groupId)).reduce((sum, { lag }) => sum + Math.max(0, lag), 0);
}

/** The retained offsets that a classic group has not finished. */
export async function unfinishedRanges(
  cluster: Cluster,
  admin: Admin,
  channel: string,
  groupId: string,
): Promise<PartitionRange[]> {
  const lags = await partitionLags(cluster, admin, channel, groupId);
  return lags.flatMap(({ partition, position, end, finished = [] }) => {
    const starts = [position, ...finished.map(({ until }) => Math.max(position, until))];
    const ranges = starts.map((start, index) => ({ partition, start, end: finished[index]?.from ?? end }));
    return ranges.filter((range) => range.start < range.end);
  });
}

/** Reads the record at the group's position in each partition that has unfinished ones, and returns the earliest time. */
export async function oldestUnfinished(
  client: KafkaClient,
  admin: Admin,
  channel: string,
  groupId: string,
): Promise<number | undefined> {
  const behind = (await partitionLags(client.cluster, admin, channel, groupId)).filter(({ lag }) => lag > 0);
  return (await oldestRecord(client, behind))?.timestampMs;
}

async function partitionLags(
  cluster: Cluster,
  admin: Admin,
  channel: string,
  groupId: string,
): Promise<PartitionLag[]> {
  await cluster.refresh([channel]);
  const image = cluster.image.topics.get(channel);
  const partitions = (image?.partitions ?? []).map(({ partition }) => ({ topic: channel, partition }));
  const committed = (await admin.groups.listOffsets([{ groupId, partitions }], OPTIONS)).value(groupId);
  const hasCommits = partitions.some((partition) => committed.get(partition)?.value !== undefined);
  const leased = hasCommits ? undefined : await shareOffsets(cluster, admin, groupId, partitions);
  const listOffsets = (at: 'earliest' | 'latest'): ReturnType<Admin['offsets']['list']> =>
    admin.offsets.list(
      partitions.map((partition) => ({ ...partition, at })),
      OPTIONS,
    );
  const [starts, ends] = await Promise.all([listOffsets('earliest'), listOffsets('latest')]);
  const positions = partitions.map((partition) =>
    positionOf(
      partition,
      committed.get(partition)?.value ?? { metadata: '', offset: starts.value(partition).offset ?? 0 },
    ),
  );
  // Only a change of the leader epoch can lose records.
  const earlier = positions.filter((each) => each.leaderEpoch !== ends.value(each).leaderEpoch);
  const surviving = await survivingProgress(admin, earlier);
  return partitions.map((partition, index) => {
    const start = starts.value(partition).offset ?? 0;
    const end = ends.value(partition).offset ?? 0;
    const share = leased?.value(partition);
    if (share?.lag !== undefined)
      return {
        ...partition,
        position: Math.max(start, share.startOffset ?? 0),
        end,
        lag: Math.min(share.lag, end - start),
      };
    const { committed: offset, progress } = surviving(positions[index]!);
    const lag = countUnfinished({ ...partition, committed: offset, progress }, start, end);
    return { ...partition, position: Math.max(start, offset), end, lag, finished: progress.finished };
  });
}

async function shareOffsets(
  cluster: Cluster,
  admin: Admin,
  groupId: string,
  partitions: readonly TopicPartition[],
): Promise<ShareGroupOffsets | undefined> {
  if (partitions.length === 0 || (await findShareGroup(cluster, admin, groupId, TIMEOUT_MS)) === undefined) {
    return undefined;
  }
  return (await admin.shareGroups.describeOffsets([{ groupId, partitions }], OPTIONS)).value(groupId);
}
