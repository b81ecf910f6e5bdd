import { listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { readRecords } from '../records/read.js';
import { schedulesOf } from '../redis/lists.js';
import { delayedByTopic } from './delayed.js';
import { schedulesTable } from './format.js';

const SCHEDULE_SUFFIX = '.schedule';

export async function schedules(session: Session): Promise<void> {
  const redis = await session.redis();
  if (redis === undefined) return await schedulesOfCluster(session);
  const listed = schedulesOf(await redis.overview((channel) => channel.endsWith(SCHEDULE_SUFFIX)));
  session.print.result(listed, () => schedulesTable(listed));
}

async function schedulesOfCluster(session: Session): Promise<void> {
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const names = (await admin.topics.list()).map(({ name }) => name).filter((name) => name.endsWith(SCHEDULE_SUFFIX));
  const topicPartitions = names.map((topic) => ({ topic, partition: 0 })); // The bus creates these topics with one partition.
  const [oldest, ends, delayed, groups] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
    delayedByTopic(session),
    names.length === 0 ? undefined : admin.groups.describe(names.map((name) => `${name}.workers`)),
  ]);
  const lastMs = new Map<string, number>();
  const startOffsets = new Map(
    [...ends].map(([topicPartition, end]) => [topicPartition, Math.max(oldest.get(topicPartition) ?? 0, end - 1)]),
  );
  const range = { startOffsets, ends, idleTimeoutMs: session.timeoutMs, signal: session.signal };
  for await (const { topic, timestampMs } of readRecords(client, topicPartitions, range))
    lastMs.set(topic, timestampMs);
  const listed = names.map((name) => {
    const group = groups?.get(`${name}.workers`);
    return {
      schedule: name.slice(0, -SCHEDULE_SUFFIX.length),
      lastMs: lastMs.get(name),
      nextMs: delayed?.get(name)?.nextMs,
      workers: group?.ok === true ? group.value.members.length : 0,
    };
  });
  session.print.result(listed, () => schedulesTable(listed));
  if (delayed === undefined)
    session.print.note('next runs are not shown, because there are too many delayed jobs to search');
}
