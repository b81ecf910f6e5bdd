import { type Epoch, fromUtf8, type Offset, utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { type BatchOptions, batchesIn, buildEndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import { batchOf } from '@trunkline/test-support';
import type { CleaningResources } from '../src/compaction/compacted-log.js';
import type { PartitionLog } from '../src/index.js';

export const RESOURCES: CleaningResources = {
  keyMapBytes: 1 << 20,
  ioBytes: 512,
  random: { below: (limit) => Math.floor(Math.random() * limit) },
  pace: async () => {},
};

export interface Seen {
  readonly offset: number;
  /** `key=value`, `key=` for a tombstone, or `=value` without a key. */
  readonly text: string;
  readonly timestampMs: number;
}

/** Builds a batch of records in the notation of {@link Seen}. Their timestamps ascend from `timestampMs`. */
export function keyed(texts: readonly string[], timestampMs: number, options: Partial<BatchOptions> = {}): RecordBatch {
  const records = texts.map((text, index) => {
    const [key, value] = text.split('=').map((part) => (part === '' ? null : utf8(part)));
    return { key: key ?? null, value: value ?? null, timestampMs: timestampMs + index };
  });
  return batchOf(records, options);
}

export function marker(type: 'COMMIT' | 'ABORT', producerId: bigint, producerEpoch: number, atMs: number): RecordBatch {
  const options = { crc32c, producerId, producerEpoch };
  return RecordBatch.parse(buildEndTransactionMarker({ type, coordinatorEpoch: 0 }, atMs, options));
}

export function append(log: PartitionLog, batch: RecordBatch, epoch = 0): Offset {
  return log.appendAsLeader(batch, epoch as Epoch).baseOffset;
}

/** Every batch of a log. Throws if the batches are not contiguous. */
export async function batchesOf(log: PartitionLog, from = log.startOffset, bytesMax = 1 << 20): Promise<RecordBatch[]> {
  const batches: RecordBatch[] = [];
  for (let at = from; at < log.endOffset;) {
    const { chunks } = await log.read(at, log.endOffset, bytesMax, true);
    if (chunks.length === 0) throw new Error(`no progress at offset ${at}`);
    for (const batch of chunks.flatMap((chunk) => [...batchesIn(chunk)])) {
      const fits = batches.length === 0 ? batch.baseOffset <= at : batch.baseOffset === at;
      if (!fits || !batch.checksumHolds(crc32c)) throw new Error(`invalid batch at offset ${at}`);
      batches.push(batch);
      at = batch.nextOffset;
    }
  }
  return batches;
}

export function recordsIn(batch: RecordBatch): Seen[] {
  return [...batch.records(compression)].map(({ offset, key, value, timestampMs }) => ({
    offset,
    text: batch.isControl ? 'marker' : `${key ? fromUtf8(key) : ''}=${value ? fromUtf8(value) : ''}`,
    timestampMs,
  }));
}

/** What a `read_committed` consumer receives. Like one, it drops a producer's batches until it meets the abort marker. */
export async function committedRecords(log: PartitionLog, bytesMax = 1 << 20): Promise<Seen[]> {
  const until = Math.min(log.durableEnd, log.transactions.firstUnstableOffset(log.durableEnd) ?? Infinity) as Offset;
  const seen: Seen[] = [];
  for (let at = log.startOffset; at < until;) {
    const { chunks, nextOffset, aborted } = await log.transactions.read(at, until, bytesMax, true);
    const pending = [...aborted];
    const dropped = new Set<bigint>();
    for (const batch of chunks.flatMap((chunk) => [...batchesIn(chunk)])) {
      while (pending[0] !== undefined && pending[0].firstOffset <= batch.lastOffset) {
        dropped.add(pending.shift()!.producerId);
      }
      if (batch.isControl) dropped.delete(batch.producerId);
      else if (!dropped.has(batch.producerId)) seen.push(...recordsIn(batch).filter(({ offset }) => offset >= at));
    }
    at = nextOffset;
  }
  return seen;
}
