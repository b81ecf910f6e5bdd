import type { FetchedBatch, FetchedPartition } from '@trunkline/kafka-client';

/** The heap memory of the objects that represent a batch, in addition to its bytes. */
const BATCH_OVERHEAD_BYTES = 512;
/** A smaller batch has too few records to be worth copying as a whole. */
const MIN_COPIED_BYTES = 4_096;

/**
 * Copies the records of a fetch from the offset `from` on, as far as they fit into `maxBytes`. The copy is uncompressed
 * and retains nothing of the response. Its `nextOffset` is where fetching must continue.
 */
export function excerptOf(fetched: FetchedPartition, from: number, maxBytes: number): FetchedPartition {
  const batches: FetchedBatch[] = [];
  let sizeBytes = 0;
  for (const batch of fetched.batches) {
    if (batch.nextOffset <= from) continue;
    const { copy, omittedFrom } = batch.excerpt(from, maxBytes - sizeBytes);
    if (copy !== undefined) batches.push(copy);
    sizeBytes += (copy?.sizeBytes ?? 0) + BATCH_OVERHEAD_BYTES;
    if (omittedFrom !== undefined) return { ...fetched, batches, sizeBytes, nextOffset: omittedFrom };
  }
  return { ...fetched, batches, sizeBytes };
}

/**
 * Copies a batch out of its receive buffer, if the batch fits into `readBytes` and the buffer does not. In a process
 * with a small memory budget, the dispatcher would otherwise have to copy each waiting message, which costs much more.
 */
export function withoutLargeBuffer(batch: FetchedBatch, from: number, readBytes: number): FetchedBatch {
  const { byteLength, buffer } = batch.recordBytes();
  if (byteLength < MIN_COPIED_BYTES || byteLength > readBytes || buffer.byteLength <= readBytes) return batch;
  return batch.excerpt(from, Infinity).copy ?? batch;
}
