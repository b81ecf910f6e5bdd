import { baseOf, hasRole, workersGroup } from '@trunkline/kernel';
import { listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { readRecords } from '../records/read.js';
import { schedulesOf } from '../redis/lists.js';
import { announcedSchedules } from './announced.js';
import { delayedByTopic } from './delayed.js';
import { type ListedSchedule, schedulesTable } from './format.js';
import { type StoredQueues, storedQueues, declaredSchedules } from './stored.js';

export async function schedules(session: Session): Promise<void> {
  const [redis, inStore, moved] = await Promise.all([
    session.redis(),
    announcedSchedules(session).then((announced) => declaredSchedules(session, announced)),
    // The channel of a schedule that was moved is an empty queue of the job store.
    storedQueues(session, (channel) => hasRole(channel, 'schedule')),
  ]);
  const isOnLog = (channel: string): boolean =>
    hasRole(channel, 'schedule') && !moved.has(channel) && !inStore.has(channel);
  const onLog =
    redis === undefined
      ? await schedulesOfCluster(session, isOnLog, moved)
      : schedulesOf(await redis.overview(isOnLog));
  const stored = [...inStore].map(([channel, { summary }]): ListedSchedule => {
    const { lastAtMs, nextDueAtMs, workers } = summary;
    return { schedule: baseOf(channel, 'schedule'), lastMs: lastAtMs, nextMs: nextDueAtMs, workers };
  });
  const listed = [...onLog, ...stored].sort((a, b) => (a.schedule < b.schedule ? -1 : 1));
  session.print.result(listed, () => schedulesTable(listed));
}

async function schedulesOfCluster(
  session: Session,
  isOnLog: (channel: string) => boolean,
  moved: StoredQueues,
): Promise<readonly ListedSchedule[]> {
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const names = (await admin.topics.list()).map(({ name }) => name).filter(isOnLog);
  if (names.length === 0) return [];
  const topicPartitions = names.map((topic) => ({ topic, partition: 0 })); // The bus creates these topics with one partition.
  const [oldest, ends, delayed, groups] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
    delayedByTopic(session, moved),
    admin.groups.describe(names.map((name) => workersGroup(name))),
  ]);
  const lastMs = new Map<string, number>();
  const startOffsets = new Map(
    [...ends].map(([topicPartition, end]) => [topicPartition, Math.max(oldest.get(topicPartition) ?? 0, end - 1)]),
  );
  const range = { startOffsets, ends, idleTimeoutMs: session.timeoutMs, signal: session.signal };
  for await (const { topic, timestampMs } of readRecords(client, topicPartitions, range))
    lastMs.set(topic, timestampMs);
  const listed = names.map((name) => {
    const group = groups.get(workersGroup(name));
    return {
      schedule: baseOf(name, 'schedule'),
      lastMs: lastMs.get(name),
      nextMs: delayed?.get(name)?.nextMs,
      workers: group?.ok === true ? group.value.members.length : 0,
    };
  });
  if (delayed === undefined)
    session.print.note('next runs are not shown, because there are too many delayed jobs to search');
  return listed;
}
