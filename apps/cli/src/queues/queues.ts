import { unfinishedJobs } from '@trunkline/bus/internal';
import type { TopicPartition } from '@trunkline/kafka-client';
import { channelFor, queueOfWorkers, workersGroup } from '@trunkline/kernel';
import { listOffsets, sum } from '../core/lag.js';
import { unfinishedByGroup } from '../groups/unfinished.js';
import type { Session } from '../core/session.js';
import { countDeadLetters } from '../dead/counts.js';
import type { DeadLetterCount } from '../dead/format.js';
import { queuesOf } from '../redis/lists.js';
import { delayedByTopic } from './delayed.js';
import { pausedWorkerGroups, pausedGroups } from './paused.js';
import { type ListedQueue, queuesTable } from './format.js';
import { type StoredQueues, holdsSchedules, isLeftover, storedQueues } from './stored.js';

/** The queues of the log-based store, and what both stores keep outside of themselves. */
interface LogQueues {
  readonly listed: readonly ListedQueue[];
  readonly paused: ReadonlySet<string>;
  readonly dead: readonly DeadLetterCount[];
}

export async function queues(session: Session): Promise<void> {
  const stored = await storedQueues(session);
  const isOnRedis = (await session.redis()) !== undefined;
  const { listed: onLog, paused, dead } = await (isOnRedis ? queuesOfRedis : queuesOfCluster)(session, stored);
  const inStore = [...stored]
    .filter(([name]) => !holdsSchedules(name))
    .map(async ([name, queue]): Promise<ListedQueue> => {
      const [stats, group] = [await queue.stats(), workersGroup(name)];
      const letters = dead.find((each) => each.group === group);
      return {
        queue: name,
        open: unfinishedJobs(stats),
        sharing: 'leases',
        workers: stats.workers,
        delayed: stats.counts.delayed,
        paused: paused.has(group),
        dead: (letters?.letters ?? 0) - (letters?.redriven ?? 0),
      };
    });
  const listed = [...onLog, ...(await Promise.all(inStore))].sort((a, b) => (a.queue < b.queue ? -1 : 1));
  session.print.result(listed, () => queuesTable(listed));
  if (listed.some(({ delayed }) => delayed === undefined))
    session.print.note('delayed jobs were not counted, because there are too many');
}

async function queuesOfRedis(session: Session, stored: StoredQueues): Promise<LogQueues> {
  const channels = await (await session.redis())!.overview((name) => !stored.has(name) && !isLeftover(name, stored));
  const names = [...queuesOf(channels).map(({ queue }) => queue), ...stored.keys()];
  const paused = await pausedWorkerGroups(await session.bus(), names);
  const dead = await countDeadLetters(session);
  return { listed: queuesOf(channels, paused, dead), paused, dead };
}

async function queuesOfCluster(session: Session, stored: StoredQueues): Promise<LogQueues> {
  const admin = await session.admin();
  const [groups, topics] = await Promise.all([admin.groups.list(), admin.topics.list()]);
  const partitionsOf = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  // A topic counts as a queue once its `.workers` group exists.
  const names = groups
    .flatMap(({ groupId }) => queueOfWorkers(groupId) ?? [])
    .filter((name) => partitionsOf.has(name) && !holdsSchedules(name) && !stored.has(name));
  const topicPartitionsOf = (name: string): TopicPartition[] =>
    [name, channelFor(name, 'high')].flatMap((topic) =>
      Array.from({ length: partitionsOf.get(topic) ?? 0 }, (_, partition) => ({ topic, partition })),
    );
  const topicPartitions = names.flatMap(topicPartitionsOf);
  const ids = names.map((name) => workersGroup(name));
  const [startOffsets, ends, lags, described, dead, delayed, paused] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
    unfinishedByGroup(
      admin,
      groups.filter(({ groupId }) => ids.includes(groupId)),
    ),
    ids.length === 0 ? undefined : admin.groups.describe(ids),
    countDeadLetters(session),
    delayedByTopic(session, stored),
    pausedGroups(session),
  ]);
  const listed = names.map((name): ListedQueue => {
    const group = workersGroup(name);
    const known = new Map(lags.get(group)?.map(({ topic, partition, lag }) => [`${topic}/${partition}`, lag]));
    const members = described?.get(group);
    const letters = dead.find((each) => each.group === group);
    const open = topicPartitionsOf(name).map(({ topic, partition }) => {
      const at = `${topic}/${partition}`;
      return known.get(at) ?? Math.max(0, (ends.get(at) ?? 0) - (startOffsets.get(at) ?? 0));
    });
    return {
      queue: name,
      open: sum(open),
      sharing: members?.value?.type === 'share' ? 'leases' : 'partitions',
      workers: members?.ok === true ? members.value.members.length : 0,
      delayed: delayed === undefined ? undefined : (delayed.get(name)?.count ?? 0),
      paused: paused.has(group),
      dead: (letters?.letters ?? 0) - (letters?.redriven ?? 0),
    };
  });
  return { listed, paused, dead };
}
