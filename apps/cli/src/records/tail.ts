import { listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { recordPrinter } from './output.js';
import { type ReadOptions, withStopSignal } from './read-options.js';
import { topicPartitionsOf, readRecords, stableEnds } from './read.js';
import { type ReadRecord, hasKey } from './format.js';
import { requireTopic } from './require-topic.js';

export interface TailOptions extends ReadOptions {
  readonly limit: number;
}

export function tail(session: Session, topic: string, options: TailOptions): Promise<void> {
  return withStopSignal(session, options, (stop) => printLast(session, topic, options, stop));
}

async function printLast(
  session: Session,
  topic: string,
  options: TailOptions,
  stopSignal: AbortSignal,
): Promise<void> {
  const { key, limit } = options;
  const print = await recordPrinter(session.print, topic, options);
  const isOnRedis = (await session.redis()) !== undefined;
  const { before, after } = await (isOnRedis ? tailOfRedis : tailOfCluster)(session, topic, options, stopSignal);
  const last: ReadRecord[] = [];
  for await (const record of before) if (hasKey(record, key)) last.push(record);
  last.sort((left, right) => left.timestampMs - right.timestampMs);
  for (const record of limit === 0 ? [] : last.slice(-limit)) await print(record);
  for await (const record of after) if (hasKey(record, key)) await print(record);
}

/** The last messages of each partition, and the messages that arrive later if `--follow` is set. */
interface TopicTail {
  readonly before: AsyncIterable<ReadRecord>;
  readonly after: AsyncIterable<ReadRecord> | readonly ReadRecord[];
}

async function tailOfCluster(
  session: Session,
  topic: string,
  { limit, follow = false, partition, export: committedOnly = false }: TailOptions,
  stopSignal: AbortSignal,
): Promise<TopicTail> {
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const topicPartitions = await topicPartitionsOf(admin, topic, partition);
  const [oldest, ends] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    (committedOnly ? stableEnds : listOffsets)(admin, topicPartitions),
  ]);
  const startOffsets = new Map(
    [...ends].map(([topicPartition, end]) => [topicPartition, Math.max(oldest.get(topicPartition) ?? 0, end - limit)]),
  );
  const { signal, timeoutMs: idleTimeoutMs } = session;
  const before = readRecords(client, topicPartitions, { startOffsets, ends, idleTimeoutMs, signal, committedOnly });
  return {
    before,
    after: follow
      ? readRecords(client, topicPartitions, { startOffsets: ends, idleTimeoutMs, signal: stopSignal, committedOnly })
      : [],
  };
}

async function tailOfRedis(
  session: Session,
  topic: string,
  { limit, follow = false, partition }: TailOptions,
  stopSignal: AbortSignal,
): Promise<TopicTail> {
  await requireTopic(session, topic, partition);
  const [redis, { readTail }] = await Promise.all([session.redis(), import('../redis/read.js')]);
  return await readTail(redis!, topic, { limit, partition, ...(follow && { stopSignal }) });
}
