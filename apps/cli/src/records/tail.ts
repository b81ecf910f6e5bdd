import { endsOf } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { recordPrinter } from './output.js';
import { type ReadOptions, withStopSignal } from './read-options.js';
import { placesOf, readRecords, stableEnds } from './read.js';
import { type ReadRecord, hasKey } from './show.js';
import { mustBeThere } from './there.js';

export interface TailOptions extends ReadOptions {
  readonly limit: number;
}

export function tail(session: Session, topic: string, options: TailOptions): Promise<void> {
  return withStopSignal(session, options, (stop) => printLast(session, topic, options, stop));
}

async function printLast(session: Session, topic: string, options: TailOptions, over: AbortSignal): Promise<void> {
  const { key, limit } = options;
  const print = await recordPrinter(session.print, topic, options);
  const isOnRedis = (await session.redis()) !== undefined;
  const { before, after } = await (isOnRedis ? endOnRedis : endOnCluster)(session, topic, options, over);
  const last: ReadRecord[] = [];
  for await (const record of before) if (hasKey(record, key)) last.push(record);
  last.sort((left, right) => left.timestampMs - right.timestampMs);
  for (const record of limit === 0 ? [] : last.slice(-limit)) await print(record);
  for await (const record of after) if (hasKey(record, key)) await print(record);
}

/** The last messages of each partition, and what comes behind them if that is to be followed. */
interface TopicEnd {
  readonly before: AsyncIterable<ReadRecord>;
  readonly after: AsyncIterable<ReadRecord> | readonly ReadRecord[];
}

async function endOnCluster(
  session: Session,
  topic: string,
  { limit, follow = false, partition, export: committedOnly = false }: TailOptions,
  over: AbortSignal,
): Promise<TopicEnd> {
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const places = await placesOf(admin, topic, partition);
  const [oldest, ends] = await Promise.all([
    endsOf(admin, places, 'earliest'),
    (committedOnly ? stableEnds : endsOf)(admin, places),
  ]);
  const begins = new Map([...ends].map(([place, end]) => [place, Math.max(oldest.get(place) ?? 0, end - limit)]));
  const { signal, timeoutMs: silenceMs } = session;
  const before = readRecords(client, places, { begins, ends, silenceMs, signal, committedOnly });
  return {
    before,
    after: follow ? readRecords(client, places, { begins: ends, silenceMs, signal: over, committedOnly }) : [],
  };
}

async function endOnRedis(
  session: Session,
  topic: string,
  { limit, follow = false, partition }: TailOptions,
  over: AbortSignal,
): Promise<TopicEnd> {
  await mustBeThere(session, topic, partition);
  const [redis, { endOf }] = await Promise.all([session.redis(), import('../redis/read.js')]);
  return await endOf(redis!, topic, { limit, partition, ...(follow && { over }) });
}
