import { readInt32 } from './big-endian.js';
import { BATCH, BATCH_HEADER_BYTES, LOG_OVERHEAD_BYTES, RecordBatch } from './record-batch.js';

/**
 * Yields views of the complete batches in `bytes`. A truncated batch at the end is ignored, as in Kafka's clients.
 * Throws ApiError CORRUPT_MESSAGE for an invalid length or magic.
 */
export function* batchesIn(bytes: Uint8Array): Generator<RecordBatch, void, void> {
  let at = 0;
  while (bytes.byteLength - at >= BATCH_HEADER_BYTES) {
    const size = readInt32(bytes, at + BATCH.length) + LOG_OVERHEAD_BYTES;
    if (size >= BATCH_HEADER_BYTES && size > bytes.byteLength - at) return;
    yield RecordBatch.parse(bytes, at);
    at += size;
  }
}
