import { sum, listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { deadLetters } from '../dead/dead.js';
import { delayedByTopic } from './delayed.js';
import { queuesOf } from '../redis/lists.js';
import { pausedWorkerGroups, pausedGroups } from './paused.js';
import { type ListedQueue, queuesTable } from './format.js';

const WORKERS = '.workers';

export async function queues(session: Session): Promise<void> {
  const redis = await session.redis();
  if (redis === undefined) return await queuesOfCluster(session);
  const channels = await redis.overview();
  const names = queuesOf(channels).map(({ queue }) => queue);
  const listed = queuesOf(channels, await pausedWorkerGroups(await session.bus(), names));
  session.print.result(listed, () => queuesTable(listed));
}

async function queuesOfCluster(session: Session): Promise<void> {
  const admin = await session.admin();
  const [groups, topics] = await Promise.all([admin.groups.list(), admin.topics.list()]);
  const partitionsOf = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  // A topic counts as a queue once its `.workers` group exists.
  const names = groups
    .flatMap(({ groupId }) => (groupId.endsWith(WORKERS) ? [groupId.slice(0, -WORKERS.length)] : []))
    .filter((name) => partitionsOf.has(name) && !name.endsWith('.schedule'));
  const topicPartitions = names.flatMap((name) =>
    Array.from({ length: partitionsOf.get(name)! }, (_, partition) => ({ topic: name, partition })),
  );
  const ids = names.map((name) => `${name}${WORKERS}`);
  const [startOffsets, ends, offsets, described, dead, delayed, paused] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
    ids.length === 0 ? undefined : admin.groups.listOffsets(ids.map((groupId) => ({ groupId }))),
    ids.length === 0 ? undefined : admin.groups.describe(ids),
    deadLetters(admin),
    delayedByTopic(session),
    pausedGroups(session),
  ]);
  const listed = names.map((name): ListedQueue => {
    const group = `${name}${WORKERS}`;
    const committed = offsets?.get(group);
    const members = described?.get(group);
    const letters = dead.find((each) => each.group === group);
    const open = topicPartitions
      .filter(({ topic }) => topic === name)
      .map((topicPartition) => {
        const at = `${name}/${topicPartition.partition}`;
        const known = committed?.ok === true ? committed.value.get(topicPartition) : undefined;
        return Math.max(0, (ends.get(at) ?? 0) - (known?.value?.offset ?? startOffsets.get(at) ?? 0));
      });
    return {
      queue: name,
      open: sum(open),
      workers: members?.ok === true ? members.value.members.length : 0,
      delayed: delayed === undefined ? undefined : (delayed.get(name)?.count ?? 0),
      paused: paused.has(group),
      dead: (letters?.letters ?? 0) - (letters?.redriven ?? 0),
    };
  });
  session.print.result(listed, () => queuesTable(listed));
  if (delayed === undefined) session.print.note('delayed jobs were not counted, because there are too many');
}
