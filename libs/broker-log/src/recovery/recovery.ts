import type { Crc32c, Offset } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, batchBaseOffsetAt, batchSizeAt, MAGIC, RecordBatch } from '@trunkline/kafka-records';
import { DamagedLog } from '../damaged-log.js';
import { WRITTEN_PREFIX } from '../files/log-files.js';
import type { Segment } from '../segment/segment.js';
import type { ReadRules } from '../segment/segment-read.js';

const READ_CHUNK_BYTES = 1024 * 1024;
const SECTOR_BYTES = 512;
/** The end of a batch's base offset and length fields. The length is never 0. */
const LENGTH_END = 12;
/** How far past an invalid batch to search for a valid one. */
const SEARCHED_BYTES_MAX = 256 * 1024 * 1024;
const MAGIC_AT = 16;

/** The result of a scan: where the valid batches end, and the error if that is before the end of the file. */
export interface Scan {
  readonly position: number;
  readonly nextOffset: Offset;
  readonly error?: string;
  /** Whether the invalid batch was written completely, and therefore is not the torn end of an interrupted write. */
  readonly isComplete?: boolean;
}

/** Reads a segment from the start, verifies each batch and passes it to `onBatch`. Rebuilds the segment's indexes. */
export async function scanSegment(
  segment: Segment,
  { crc32c, indexIntervalBytes }: ReadRules,
  onBatch: (batch: RecordBatch) => void,
): Promise<Scan> {
  segment.resetIndexes();
  const fileBytes = segment.sizeBytes;
  let nextOffset: number = segment.baseOffset;
  let position = 0;
  let length = READ_CHUNK_BYTES;
  let previous: ScannedBatch | undefined;
  while (position < fileBytes) {
    const wanted = Math.min(length, fileBytes - position);
    const bytes = await segment.readAt(position, wanted);
    if (bytes.byteLength < wanted) return { position, nextOffset: nextOffset as Offset, error: 'the file ends early' };
    let at = 0;
    while (at < bytes.byteLength) {
      const left = fileBytes - position - at;
      if (bytes.byteLength - at < BATCH_HEADER_BYTES && left >= BATCH_HEADER_BYTES) break;
      const size = left < BATCH_HEADER_BYTES ? left : batchSizeAt(bytes, at);
      const isComplete = size >= BATCH_HEADER_BYTES && size <= left;
      if (isComplete && size > bytes.byteLength - at) break;
      const current = { position: position + at, nextOffset: nextOffset as Offset };
      const batch = isComplete
        ? parseValidBatch(bytes, at, 0, crc32c)
        : `invalid batch size of ${size} bytes with ${left} bytes remaining`;
      if (typeof batch === 'string') return { ...current, error: batch };
      const failure = sequenceError(batch, current, previous);
      if (failure !== undefined) return failure;
      previous = { before: current, leaderEpoch: batch.leaderEpoch };
      segment.indexBatch(batch, current.position, indexIntervalBytes);
      onBatch(batch);
      nextOffset = batch.nextOffset;
      at += size;
    }
    position += at;
    length = at === 0 ? length * 4 : READ_CHUNK_BYTES; // The next batch is larger than the read.
  }
  return { position, nextOffset: nextOffset as Offset };
}

/** The previous batch of a scan. */
interface ScannedBatch {
  /** The scan position before the batch. */
  readonly before: Scan;
  readonly leaderEpoch: number;
}

/**
 * Checks the fields that no checksum covers against the previous batch. The scan ends before the first suspect batch.
 */
function sequenceError(batch: RecordBatch, current: Scan, previous: ScannedBatch | undefined): Scan | undefined {
  const { baseOffset, leaderEpoch } = batch;
  if (baseOffset > current.nextOffset) {
    return { ...current, error: `base offset ${baseOffset} instead of ${current.nextOffset}`, isComplete: true };
  }
  // A sector that never reached the disk may hold just the first bytes of a batch, so this one can be torn.
  if (baseOffset < current.nextOffset)
    return { ...current, error: `base offset ${baseOffset} instead of ${current.nextOffset}` };
  if (previous === undefined || leaderEpoch >= previous.leaderEpoch) return undefined;
  const error = `leader epoch ${previous.leaderEpoch} is followed by leader epoch ${leaderEpoch}`;
  return { ...previous.before, error, isComplete: true };
}

/** Returns the batch at `at`, or a description of why it is invalid. */
export function parseValidBatch(
  bytes: Uint8Array,
  at: number,
  offsetMin: number,
  crc32c: Crc32c,
): RecordBatch | string {
  if (bytes[at + MAGIC_AT] !== MAGIC) return `magic ${bytes[at + MAGIC_AT]} instead of ${MAGIC}`;
  const batch = RecordBatch.parse(bytes, at);
  if (batch.baseOffset < offsetMin) return `base offset ${batch.baseOffset} is below ${offsetMin}`;
  if (batch.lastOffsetDelta < 0) return `invalid last offset delta ${batch.lastOffsetDelta}`;
  return batch.checksumHolds(crc32c) ? batch : 'checksum mismatch';
}

/**
 * Decides whether the data from `position` on is a torn tail or corruption. A power failure leaves a torn tail, which
 * was never acknowledged. Corruption must not be truncated silently (see Protocol-Aware Recovery).
 *
 * The tail is torn if no valid batch follows, or if a sector before the next valid batch is all zeros. Batches
 * never replace other batches, so only a write that never reached the disk leaves such a sector; etcd's WAL uses the
 * same test. A sync covers all earlier bytes, so nothing after an unwritten sector was synced or acknowledged.
 */
export async function isTorn(segment: Segment, position: number, nextOffset: number, crc32c: Crc32c): Promise<boolean> {
  const bytes = await segment.readAt(position, Math.min(segment.sizeBytes - position, SEARCHED_BYTES_MAX));
  const validAt = findValidBatch(bytes, nextOffset, crc32c);
  if (validAt === undefined) return true;
  return hasLostSector(bytes.subarray(0, validAt), position, nextOffset);
}

function findValidBatch(bytes: Uint8Array, offsetMin: number, crc32c: Crc32c): number | undefined {
  const last = bytes.byteLength - BATCH_HEADER_BYTES;
  for (let at = 1; at <= last; at++) {
    if (bytes[at + MAGIC_AT] !== MAGIC) continue;
    const baseOffset = batchBaseOffsetAt(bytes, at);
    if (baseOffset < offsetMin || baseOffset > offsetMin + 0x7fff_ffff) continue;
    const size = batchSizeAt(bytes, at);
    if (size < BATCH_HEADER_BYTES || size > bytes.byteLength - at) continue;
    if (typeof parseValidBatch(bytes, at, offsetMin, crc32c) !== 'string') return at;
  }
  return undefined;
}

/** Whether a sector, or the part of one in which the first batch starts, is all zeros although valid data cannot be. */
function hasLostSector(bytes: Uint8Array, position: number, nextOffset: number): boolean {
  const firstEnd = Math.min(bytes.byteLength, SECTOR_BYTES - (position % SECTOR_BYTES));
  if (isZero(bytes, 0, firstEnd) && !mayBeginWithZeros(firstEnd, nextOffset)) return true;
  for (let at = firstEnd; at < bytes.byteLength; at += SECTOR_BYTES) {
    if (isZero(bytes, at, Math.min(bytes.byteLength, at + SECTOR_BYTES))) return true;
  }
  return false;
}

/** Whether the first `length` bytes of a batch with base offset `offset` can all be 0. */
function mayBeginWithZeros(length: number, offset: number): boolean {
  return length < LENGTH_END && (length >= 8 ? offset === 0 : offset < 2 ** (8 * (8 - length)));
}

function isZero(bytes: Uint8Array, from: number, end: number): boolean {
  for (let at = from; at < end; at++) if (bytes[at] !== 0) return false;
  return true;
}

/** Creates the error that takes one log offline until it is replicated again or repaired by an operator. */
export function corruptLog(
  segment: Pick<Segment, 'path'>,
  position: number,
  offset: number,
  problem: string,
): DamagedLog {
  return new DamagedLog(
    `${segment.path} is damaged at byte ${position} (offset ${offset}): ${problem}. This is not a torn tail: ` +
      'later records were durable',
    `Restore the file from a backup, or truncate it to ${position} bytes and remove the later segments and ` +
      `the ${WRITTEN_PREFIX}* files in its directory, which discards all later records; then restart the broker`,
  );
}
