import type { KafkaClient } from './client.js';
import type { FetchedRecord } from './consumer/fetched-record.js';
import { KafkaError } from './error.js';
import type { TopicPartition } from './topic-partition.js';

const POLL_MS = 500;

/** The records that {@link readRecords} reads. */
export interface RecordRange {
  /** The start offsets by `topic/partition`. Partitions without an entry are not read. */
  readonly startOffsets: ReadonlyMap<string, number>;
  /** The exclusive end offsets by `topic/partition`. Default: read indefinitely. */
  readonly ends?: ReadonlyMap<string, number>;
  /** Reading fails if no record arrives for this many milliseconds before the end offsets are reached. */
  readonly idleTimeoutMs: number;
  readonly signal: AbortSignal;
  /** Skips the records of aborted transactions. Default: false. */
  readonly committedOnly?: boolean;
  /** Where to continue from an offset outside the log. Default: `earliest` with `ends`, otherwise `latest`. */
  readonly reset?: 'earliest' | 'latest';
  /** Limits what is fetched ahead of the reader from each partition. Default: the consumer's. */
  readonly partitionMaxBytes?: number;
}

/** Yields records in offset order within each partition, until the end offsets are reached or the signal is aborted. */
export async function* readRecords(
  client: KafkaClient,
  topicPartitions: readonly TopicPartition[],
  { startOffsets, ends, idleTimeoutMs, signal, committedOnly = false, reset, partitionMaxBytes }: RecordRange,
): AsyncGenerator<FetchedRecord, void, undefined> {
  const open = new Map<string, TopicPartition & { readonly offset: number; readonly end: number }>();
  for (const { topic, partition } of topicPartitions) {
    const name = `${topic}/${partition}`;
    const offset = startOffsets.get(name);
    const end = ends === undefined ? Infinity : (ends.get(name) ?? 0);
    if (offset !== undefined && offset < end) open.set(name, { topic, partition, offset, end });
  }
  if (open.size === 0) return;
  const { clock } = client.cluster.ports;
  const consumer = client.consumer({
    ...(partitionMaxBytes !== undefined && { partitionMaxBytes, maxPartitionPrefetchBytes: partitionMaxBytes }),
    maxPollRecords: 500,
    reset: reset ?? (ends === undefined ? 'latest' : 'earliest'),
    isolationLevel: committedOnly ? 'read_committed' : 'read_uncommitted',
  });
  const stop = (): void => void consumer.close(0);
  signal.addEventListener('abort', stop, { once: true });
  try {
    await consumer.assign([...open.values()].map(({ topic, partition, offset }) => ({ topic, partition, offset })));
    let lastRecordMs = clock.monotonicMs();
    while (open.size > 0 && !signal.aborted) {
      const records = await consumer.poll(POLL_MS);
      for (const record of records) {
        const { offset: start = 0, end = 0 } = open.get(`${record.topic}/${record.partition}`) ?? {};
        if (ends === undefined || (record.offset >= start && record.offset < end)) yield record;
      }
      if (signal.aborted) return;
      if (records.length > 0 || ends === undefined) lastRecordMs = clock.monotonicMs();
      // The position is compared, not the last record, because a log may end with offsets that have no record.
      for (const [name, { topic, partition, end }] of open) {
        if (consumer.position(topic, partition) < end) continue;
        open.delete(name);
        consumer.pause([{ topic, partition }]);
      }
      if (open.size > 0 && clock.monotonicMs() - lastRecordMs > idleTimeoutMs) {
        throw new KafkaError(
          'TIMED_OUT',
          `timed out reading ${[...open.keys()].join(', ')}: ${consumer.lastError ?? 'no response'}`,
        );
      }
    }
  } finally {
    signal.removeEventListener('abort', stop);
    await consumer.close(0);
  }
}
