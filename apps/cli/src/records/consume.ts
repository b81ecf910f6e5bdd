import { offsetsAt } from '@trunkline/kafka-client';
import type { Session } from '../core/session.js';
import type { Position } from '../core/time.js';
import { consumeInGroup } from './group.js';
import { payloadFilter } from './hidden-payloads.js';
import { recordPrinter } from './output.js';
import { type ReadOptions, withStopSignal } from './read-options.js';
import { topicPartitionsOf, readRecords, requireOffsets, stableEnds } from './read.js';
import { type ReadRecord, hasKey } from './format.js';
import { requireTopic } from './require-topic.js';

/** Applies only to the formats that people read; output for other programs is not cut off. */
const DEFAULT_LIMIT = 100;

export interface ConsumeOptions extends ReadOptions {
  readonly from: Position;
  readonly until?: Position;
  readonly limit?: number;
  readonly group?: string;
}

export function consume(session: Session, topic: string, options: ConsumeOptions): Promise<void> {
  return withStopSignal(session, options, (stop) => printMessages(session, topic, options, stop));
}

async function printMessages(
  session: Session,
  topic: string,
  options: ConsumeOptions,
  stop: AbortSignal,
): Promise<void> {
  const { key, group, from, follow = false } = options;
  const print = await recordPrinter(session.print, topic, options);
  const isUnlimited = follow || (group ?? options.valueOnly ?? options.format ?? options.export) !== undefined;
  const limit = (options.limit ?? (isUnlimited ? 0 : DEFAULT_LIMIT)) || Infinity;
  if (group !== undefined) return await consumeInGroup(session, { topic, group, from, limit, follow, stop, print });
  let shown = 0;
  const filter = await payloadFilter(session, topic, options);
  for await (const record of filter(await recordsBetween(session, topic, options, stop))) {
    if (!hasKey(record, key)) continue;
    if (shown === limit) return session.print.note(`showing the first ${limit} messages; --limit 0 shows all`);
    shown += 1;
    await print(record);
    if (follow && shown === limit) return;
  }
  if (shown === 0 && !session.signal.aborted) session.print.note('no matching messages');
}

async function recordsBetween(
  session: Session,
  topic: string,
  { from, until = 'latest', partition, follow = false, export: committedOnly = false }: ConsumeOptions,
  stop: AbortSignal,
): Promise<AsyncIterable<ReadRecord>> {
  const redis = await session.redis();
  if (redis !== undefined) {
    await requireTopic(session, topic, partition);
    const { readBetween, readAndFollow } = await import('../redis/read.js');
    return follow
      ? readAndFollow(redis, topic, from, partition, stop)
      : readBetween(redis, topic, { from, until, partition });
  }
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  const topicPartitions = await topicPartitionsOf(admin, topic, partition);
  const range = {
    startOffsets: await offsetsAt(admin, topicPartitions, from),
    idleTimeoutMs: session.timeoutMs,
    signal: stop,
    committedOnly,
  };
  requireOffsets(topicPartitions, range.startOffsets);
  if (follow) return readRecords(client, topicPartitions, { ...range, reset: 'earliest' });
  const ends = new Map(await offsetsAt(admin, topicPartitions, until));
  requireOffsets(topicPartitions, ends);
  // An export leaves out aborted transactions, and stops at the first open one.
  for (const [topicPartition, end] of committedOnly ? await stableEnds(admin, topicPartitions) : []) {
    ends.set(topicPartition, Math.min(end, ends.get(topicPartition) ?? end));
  }
  return readRecords(client, topicPartitions, { ...range, ends });
}
