import { readInt32, readInt64 } from './big-endian.js';
import { ATTRIBUTES, BATCH, BATCH_HEADER_BYTES, LOG_OVERHEAD_BYTES, MAGIC } from './record-batch.js';

/** The declared size of the batch at `at`. Its first 12 bytes must be present. */
export function batchSizeAt(bytes: Uint8Array, at: number): number {
  return readInt32(bytes, at + BATCH.length) + LOG_OVERHEAD_BYTES;
}

/** The base offset of the batch at `at`, for scans that do not need a view of each batch. */
export function batchBaseOffsetAt(bytes: Uint8Array, at: number): number {
  return readInt64(bytes, at + BATCH.baseOffset);
}

/** The offset after the last record of the batch at `at`. Its header must be complete. */
export function batchNextOffsetAt(bytes: Uint8Array, at: number): number {
  return batchBaseOffsetAt(bytes, at) + readInt32(bytes, at + BATCH.lastOffsetDelta) + 1;
}

/** Whether the unverified batch at `at` has the transactional flag. False if its header is incomplete. */
export function isTransactionalAt(bytes: Uint8Array, at: number): boolean {
  if (bytes.byteLength - at < BATCH_HEADER_BYTES || bytes[at + BATCH.magic] !== MAGIC) return false;
  return (bytes[at + BATCH.attributes + 1]! & ATTRIBUTES.transactional) !== 0;
}

/** The largest timestamp of the batch at `at`. Its header must be complete. */
export function batchMaxTimestampAt(bytes: Uint8Array, at: number): number {
  return readInt64(bytes, at + BATCH.maxTimestamp);
}
