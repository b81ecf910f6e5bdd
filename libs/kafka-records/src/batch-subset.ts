import type { Crc32c } from '@trunkline/kernel';
import { writeInt32 } from './big-endian.js';
import { ATTRIBUTES, BATCH, LOG_OVERHEAD_BYTES } from './record-batch.js';

/**
 * Turns `bytes` into a valid uncompressed batch, in place. They must be the header of another batch, followed by
 * `recordCount` of its records in order. As after compaction, the records keep their offsets and timestamps.
 */
export function sealBatchSubset(bytes: Uint8Array, recordCount: number, crc32c: Crc32c): void {
  writeInt32(bytes, BATCH.length, bytes.length - LOG_OVERHEAD_BYTES);
  bytes[BATCH.attributes + 1]! &= ~ATTRIBUTES.compression;
  writeInt32(bytes, BATCH.recordCount, recordCount);
  writeInt32(bytes, BATCH.checksum, crc32c(bytes.subarray(BATCH.attributes)) | 0);
}
