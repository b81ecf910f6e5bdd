import type { TopicPartition } from '@trunkline/kafka-client';
import { listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { payloadFilter } from './hidden-payloads.js';
import { recordPrinter } from './output.js';
import { type ReadOptions, withStopSignal } from './read-options.js';
import { topicPartitionsOf, readRecords, stableEnds } from './read.js';
import { type ReadRecord, hasKey } from './format.js';
import { requireTopic } from './require-topic.js';

/** A range with too few messages is followed by an earlier one that is this many times as long. */
const WIDENING = 8;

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
  const filter = await payloadFilter(session, topic, options);
  for await (const record of filter(limit === 0 ? [] : last.slice(-limit))) await print(record);
  for await (const record of filter(after)) if (hasKey(record, key)) await print(record);
}

/** The last messages of each partition, and the messages that arrive later if `--follow` is set. */
interface TopicTail {
  readonly before: AsyncIterable<ReadRecord> | readonly ReadRecord[];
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
  const { signal, timeoutMs: idleTimeoutMs } = session;
  // Offsets may have no message: transaction markers, compacted records, and the job store's own records.
  async function lastOf(at: TopicPartition): Promise<ReadRecord[]> {
    const name = `${at.topic}/${at.partition}`;
    const first = oldest.get(name) ?? 0;
    let records: ReadRecord[] = [];
    for (
      let end = ends.get(name) ?? 0, span = limit;
      records.length < limit && end > first && !signal.aborted;
      span *= WIDENING
    ) {
      const start = Math.max(first, end - span);
      const range = { startOffsets: new Map([[name, start]]), ends: new Map([[name, end]]) };
      const earlier: ReadRecord[] = [];
      for await (const record of readRecords(client, [at], { ...range, idleTimeoutMs, signal, committedOnly }))
        if (earlier.push(record) > limit) earlier.shift();
      [records, end] = [[...earlier, ...records].slice(-limit), start];
    }
    return records;
  }
  return {
    before: (await Promise.all(topicPartitions.map(lastOf))).flat(),
    after: follow
      ? readRecords(client, topicPartitions, {
          startOffsets: ends,
          idleTimeoutMs,
          signal: stopSignal,
          committedOnly,
          reset: 'earliest',
        })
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
