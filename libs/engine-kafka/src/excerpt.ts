import type { FetchedBatch, FetchedPartition } from '@trunkline/client';

/** The heap of the objects that represent a batch. */
const BATCH_OVERHEAD_BYTES = 512;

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
