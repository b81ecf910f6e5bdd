import type { Crc32c, Offset } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, isEmptyBatchAt, RecordBatch, trimPlaceholder } from '@trunkline/kafka-records';
import type { LogRead } from '../log.js';
import type { ReadRange } from '../segment/segment-read.js';

/** The limit on empty batches that one read passes in search of records. */
const EMPTY_BYTES_MAX = 4 * 1024 * 1024;
const EMPTY_STEP_BYTES = 64 * 1024;

/** Whether a read starts with a batch that compaction has emptied, and so needs {@link completeRead}. */
export function startsEmpty({ chunks }: LogRead): boolean {
  return chunks.length > 0 && isEmptyBatchAt(chunks[0]!, 0);
}

/**
 * Makes a read that starts with an empty batch usable by every reader.
 *
 * A placeholder is trimmed to start at `range.from`: a follower may have copied some of the batches that it replaces,
 * and can append only at its end offset. A result without records is extended to the next batch that has some, because
 * clients such as KafkaJS advance only by the records that they receive.
 */
export async function completeRead(
  first: LogRead,
  range: ReadRange,
  read: (range: ReadRange) => LogRead | Promise<LogRead>,
  crc32c: Crc32c,
): Promise<LogRead> {
  const chunks = [...first.chunks];
  let { sizeBytes, nextOffset } = first;
  trimFirst(chunks, 0, range.from, crc32c);
  for (let last = first; !hasRecords(last) && nextOffset < range.until && sizeBytes < EMPTY_BYTES_MAX;) {
    const left = range.bytesMax - sizeBytes;
    // Once the budget is spent, only a run of empty batches justifies reading more than one batch at a time.
    const bytesMax = left > 0 || !range.atLeastOne ? left : Math.min(EMPTY_STEP_BYTES, sizeBytes - first.sizeBytes);
    try {
      last = await read({ ...range, from: nextOffset, bytesMax: Math.max(0, bytesMax) });
    } catch {
      break; // The reader's next request starts at this offset, and gets the error.
    }
    if (last.sizeBytes === 0) break;
    const index = chunks.length;
    for (const chunk of last.chunks) chunks.push(chunk);
    trimFirst(chunks, index, nextOffset, crc32c); // The log may have been cleaned again between the two reads.
    sizeBytes += last.sizeBytes;
    nextOffset = last.nextOffset;
  }
  return { chunks, sizeBytes, nextOffset: nextOffset as Offset };
}

function trimFirst(chunks: Uint8Array[], index: number, from: number, crc32c: Crc32c): void {
  const chunk = chunks[index]!;
  const trimmed = trimPlaceholder(RecordBatch.parse(chunk), from, crc32c);
  if (trimmed === undefined) return;
  const rest = chunk.subarray(BATCH_HEADER_BYTES);
  chunks.splice(index, 1, trimmed.bytes, ...(rest.byteLength > 0 ? [rest] : []));
}

function hasRecords({ chunks }: LogRead): boolean {
  for (const chunk of chunks) {
    for (let at = 0; at < chunk.byteLength; at += BATCH_HEADER_BYTES) if (!isEmptyBatchAt(chunk, at)) return true;
  }
  return false;
}
