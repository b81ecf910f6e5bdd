import type { Crc32c } from '@trunkline/kernel';
import { readInt32, writeBigInt64, writeInt16, writeInt32, writeInt64 } from './big-endian.js';
import { ATTRIBUTES, BATCH, BATCH_HEADER_BYTES, LOG_OVERHEAD_BYTES, MAGIC, RecordBatch } from './record-batch.js';

/** A range of offsets whose records compaction has removed. It has at most 2^31 offsets. */
export interface RemovedRange {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  /** The largest timestamp of the removed records, which retention still uses. */
  readonly maxTimestamp: number;
}

/** Builds a placeholder: a batch without records or a producer that stands for a range of removed batches. */
export function buildPlaceholder(range: RemovedRange, crc32c: Crc32c): RecordBatch {
  const bytes = new Uint8Array(BATCH_HEADER_BYTES);
  writeInt64(bytes, BATCH.baseOffset, range.baseOffset);
  writeInt32(bytes, BATCH.leaderEpoch, range.leaderEpoch);
  bytes[BATCH.magic] = MAGIC;
  writeInt32(bytes, BATCH.lastOffsetDelta, range.nextOffset - range.baseOffset - 1);
  writeInt64(bytes, BATCH.maxTimestamp, range.maxTimestamp);
  writeBigInt64(bytes, BATCH.producerId, -1n);
  writeInt16(bytes, BATCH.producerEpoch, -1);
  writeInt32(bytes, BATCH.baseSequence, -1);
  return finishEmpty(bytes, crc32c);
}

/** Copies a batch without its records. The copy keeps the offsets, producer and sequences. */
export function withoutRecords(batch: RecordBatch, crc32c: Crc32c): RecordBatch {
  const bytes = new Uint8Array(batch.bytes.subarray(0, BATCH_HEADER_BYTES));
  bytes[BATCH.attributes + 1]! &= ~(ATTRIBUTES.compression | ATTRIBUTES.deleteHorizon);
  return finishEmpty(bytes, crc32c);
}

/** If `batch` is a placeholder that starts before `offset` and contains it, returns the part from `offset` on. */
export function trimPlaceholder(batch: RecordBatch, offset: number, crc32c: Crc32c): RecordBatch | undefined {
  const { baseOffset, nextOffset, leaderEpoch, maxTimestamp } = batch;
  if (batch.recordCount !== 0 || batch.hasProducerId || offset <= baseOffset || offset >= nextOffset) return undefined;
  return buildPlaceholder({ baseOffset: offset, nextOffset, leaderEpoch, maxTimestamp }, crc32c);
}

/** Whether the batch at `at` has no records. Its header must be complete. */
export function isEmptyBatchAt(bytes: Uint8Array, at: number): boolean {
  return readInt32(bytes, at + BATCH.recordCount) === 0;
}

function finishEmpty(bytes: Uint8Array, crc32c: Crc32c): RecordBatch {
  writeInt32(bytes, BATCH.length, BATCH_HEADER_BYTES - LOG_OVERHEAD_BYTES);
  writeInt64(bytes, BATCH.baseTimestamp, -1);
  writeInt32(bytes, BATCH.recordCount, 0);
  writeInt32(bytes, BATCH.checksum, crc32c(bytes.subarray(BATCH.attributes)) | 0);
  return RecordBatch.parse(bytes);
}
