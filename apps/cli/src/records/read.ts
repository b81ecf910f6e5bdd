import type { Admin, FetchedRecord, KafkaClient, TopicPartition } from '@trunkline/client';
import { CliError } from '../core/errors.js';
import { listOffsets } from '../core/lag.js';

const POLL_MS = 500;

export interface Range {
  /** The start offsets by `topic/partition`. Partitions without an entry are not read. */
  readonly startOffsets: ReadonlyMap<string, number>;
  /** The exclusive end offsets by `topic/partition`. Default: read indefinitely. */
  readonly ends?: ReadonlyMap<string, number>;
  /** Reading fails if no record arrives for this many milliseconds before the end offsets are reached. */
  readonly idleTimeoutMs: number;
  readonly signal: AbortSignal;
  /** Skips the records of aborted transactions. Default: false. */
  readonly committedOnly?: boolean;
}

/** Yields records in offset order within each partition, until the end offsets are reached or the signal is aborted. */
export async function* readRecords(
  client: KafkaClient,
  topicPartitions: readonly TopicPartition[],
  { startOffsets, ends, idleTimeoutMs, signal, committedOnly = false }: Range,
): AsyncGenerator<FetchedRecord, void, undefined> {
  const open = new Map<string, TopicPartition & { readonly offset: number; readonly end: number }>();
  for (const { topic, partition } of topicPartitions) {
    const name = `${topic}/${partition}`;
    const offset = startOffsets.get(name);
    const end = ends === undefined ? Infinity : (ends.get(name) ?? 0);
    if (offset !== undefined && offset < end) open.set(name, { topic, partition, offset, end });
  }
  if (open.size === 0) return;
  const consumer = client.consumer({
    maxPollRecords: 500,
    isolationLevel: committedOnly ? 'read_committed' : 'read_uncommitted',
  });
  const stop = (): void => void consumer.close(0);
  signal.addEventListener('abort', stop, { once: true });
  try {
    await consumer.assign([...open.values()].map(({ topic, partition, offset }) => ({ topic, partition, offset })));
    let lastRecordMs = Date.now();
    while (open.size > 0 && !signal.aborted) {
      const records = await consumer.poll(POLL_MS);
      for (const record of records) {
        const end = open.get(`${record.topic}/${record.partition}`)?.end ?? 0;
        if (record.offset < end) yield record;
      }
      if (signal.aborted) return;
      if (records.length > 0 || ends === undefined) lastRecordMs = Date.now();
      // The position is compared, not the last record, because a log may end with offsets that have no record.
      for (const [name, { topic, partition, end }] of open) {
        if (consumer.position(topic, partition) < end) continue;
        open.delete(name);
        consumer.pause([{ topic, partition }]);
      }
      if (open.size > 0 && Date.now() - lastRecordMs > idleTimeoutMs) {
        throw new CliError(`timed out reading ${[...open.keys()].join(', ')}: ${consumer.lastError ?? 'no response'}`);
      }
    }
  } finally {
    signal.removeEventListener('abort', stop);
    await consumer.close(0);
  }
}

/** The last stable offsets by `topic/partition`: where reading stops while a transaction is open. */
export function stableEnds(
  admin: Admin,
  topicPartitions: readonly TopicPartition[],
): Promise<ReadonlyMap<string, number>> {
  return listOffsets(admin, topicPartitions, 'latest', 'read_committed');
}

/** Throws CliError if a partition has no offset, because the output would silently lack its messages. */
export function requireOffsets(topicPartitions: readonly TopicPartition[], offsets: ReadonlyMap<string, number>): void {
  const missing = topicPartitions
    .map(({ topic, partition }) => `${topic}/${partition}`)
    .filter((name) => !offsets.has(name));
  if (missing.length > 0) {
    throw new CliError(
      `cannot get the offsets of ${missing.join(', ')}; "trunkline doctor" checks the partition leaders`,
    );
  }
}

/** Returns all partitions of a topic, or only `partition`. Throws CliError if the topic or partition does not exist. */
export async function topicPartitionsOf(
  { topics }: Pick<Admin, 'topics'>,
  topic: string,
  partition?: number,
): Promise<readonly TopicPartition[]> {
  const outcome = (await topics.describe([topic])).get(topic);
  if (outcome === undefined || !outcome.ok) {
    if (outcome !== undefined && !outcome.error.is('UNKNOWN_TOPIC_OR_PARTITION')) throw outcome.error;
    throw new CliError(`topic ${topic} does not exist; "trunkline topics list" shows the existing topics`);
  }
  const { partitions } = outcome.value;
  const topicPartitions = partitions.map((each) => ({ topic, partition: each.partition }));
  if (partition === undefined) return topicPartitions;
  const one = topicPartitions.filter((topicPartition) => topicPartition.partition === partition);
  if (one.length === 1) return one;
  throw new CliError(`${topic} has no partition ${partition}; it has 0 to ${topicPartitions.length - 1}`);
}
