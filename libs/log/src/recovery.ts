import type { Crc32c, Offset } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, batchBaseOffsetAt, batchSizeAt, MAGIC, RecordBatch } from '@trunkline/records';
import { DamagedLog } from './damaged-log.js';
import type { Segment } from './segment.js';
import type { ReadRules } from './segment-read.js';

const PIECE_BYTES = 1024 * 1024;
const SECTOR_BYTES = 512;
/** Base offset and length of a batch: the length is never 0. */
const LENGTH_END = 12;
/** How far behind a broken batch a whole one is looked for. */
const SEARCHED_BYTES_MAX = 256 * 1024 * 1024;
const MAGIC_AT = 16;

/** What a scan found: where the whole batches of a segment end, and why they end there before the file does. */
export interface Scan {
  readonly position: number;
  readonly nextOffset: Offset;
  readonly broken?: string;
  /** The broken batch was written completely, so it is not the torn end of an interrupted write. */
  readonly isComplete?: boolean;
}

/** Reads a segment from its first byte, checks every batch, and hands each over. Makes the segment's indexes anew. */
export async function scanSegment(
  segment: Segment,
  { crc32c, indexIntervalBytes, allowsGaps }: ReadRules,
  found: (batch: RecordBatch) => void,
): Promise<Scan> {
  segment.resetIndexes();
  const fileBytes = segment.sizeBytes;
  let nextOffset: number = segment.baseOffset;
  let position = 0;
  let length = PIECE_BYTES;
  let previous: ScannedBatch | undefined;
  while (position < fileBytes) {
    const wanted = Math.min(length, fileBytes - position);
    const bytes = await segment.readAt(position, wanted);
    if (bytes.byteLength < wanted) return { position, nextOffset: nextOffset as Offset, broken: 'the file ends early' };
    let at = 0;
    while (at < bytes.byteLength) {
      const left = fileBytes - position - at;
      if (bytes.byteLength - at < BATCH_HEADER_BYTES && left >= BATCH_HEADER_BYTES) break;
      const size = left < BATCH_HEADER_BYTES ? left : batchSizeAt(bytes, at);
      const whole = size >= BATCH_HEADER_BYTES && size <= left;
      if (whole && size > bytes.byteLength - at) break;
      const here = { position: position + at, nextOffset: nextOffset as Offset };
      const batch = whole ? judgeBatch(bytes, at, 0, crc32c) : `a batch of ${size} bytes, ${left} are left`;
      if (typeof batch === 'string') return { ...here, broken: batch };
      const misplaced = sequenceError(batch, here, previous, allowsGaps);
      if (misplaced !== undefined) return misplaced;
      previous = { before: here, gap: batch.baseOffset - nextOffset, leaderEpoch: batch.leaderEpoch };
      segment.note(batch, here.position, indexIntervalBytes);
      found(batch);
      nextOffset = batch.nextOffset;
      at += size;
    }
    position += at;
    length = at === 0 ? length * 4 : PIECE_BYTES; // A batch larger than the piece.
  }
  return { position, nextOffset: nextOffset as Offset };
}

/** What a scan remembers of the last batch. */
interface ScannedBatch {
  /** Where the scan was before it. */
  readonly before: Scan;
  /** Offsets that it skipped. */
  readonly gap: number;
  readonly leaderEpoch: number;
}

/** Checks the fields that no checksum covers against the previous batch. The scan ends before whichever may be wrong. */
function sequenceError(
  batch: RecordBatch,
  here: Scan,
  previous: ScannedBatch | undefined,
  allowsGaps: boolean,
): Scan | undefined {
  const { baseOffset, leaderEpoch } = batch;
  if (baseOffset > here.nextOffset && !allowsGaps) {
    return { ...here, broken: `base offset ${baseOffset} instead of ${here.nextOffset}`, isComplete: true };
  }
  if (previous !== undefined && previous.gap > 0 && baseOffset === here.nextOffset - previous.gap) {
    return { ...previous.before, broken: 'its base offset overlaps the next batch', isComplete: true };
  }
  // A sector that never reached the disk may hold just the first bytes of a batch, so this one can be torn.
  if (baseOffset < here.nextOffset)
    return { ...here, broken: `base offset ${baseOffset} instead of ${here.nextOffset}` };
  if (previous === undefined || leaderEpoch >= previous.leaderEpoch) return undefined;
  const broken = `leader epoch ${previous.leaderEpoch} is followed by leader epoch ${leaderEpoch}`;
  return { ...previous.before, broken, isComplete: true };
}

/** The batch at `at`, or what is wrong with it. */
export function judgeBatch(bytes: Uint8Array, at: number, offsetMin: number, crc32c: Crc32c): RecordBatch | string {
  if (bytes[at + MAGIC_AT] !== MAGIC) return `magic ${bytes[at + MAGIC_AT]} instead of ${MAGIC}`;
  const batch = RecordBatch.parse(bytes, at);
  if (batch.baseOffset < offsetMin) return `base offset ${batch.baseOffset}, at least ${offsetMin} must come`;
  if (batch.lastOffsetDelta < 0) return `a last offset delta of ${batch.lastOffsetDelta}`;
  return batch.checksumHolds(crc32c) ? batch : 'a wrong checksum';
}

/**
 * Whether what begins at `position` is a torn tail, which a power cut leaves and which nobody was told of, or
 * corruption, which must not be cut away silently (C57, Protocol-Aware Recovery).
 *
 * Torn: no whole batch follows; or a sector is all zeros, which only a write that never reached the disk leaves behind in
 * a file that grows (C58, as etcd's WAL does). A sync covers all bytes before its end, so behind a sector that was never
 * written nothing was synced, and nothing acknowledged.
 */
export async function isTorn(segment: Segment, position: number, nextOffset: number, crc32c: Crc32c): Promise<boolean> {
  const bytes = await segment.readAt(position, Math.min(segment.sizeBytes - position, SEARCHED_BYTES_MAX));
  const whole = findWholeBatch(bytes, nextOffset, crc32c);
  if (whole === undefined) return true;
  return hasLostSector(bytes.subarray(0, whole), position, nextOffset);
}

function findWholeBatch(bytes: Uint8Array, offsetMin: number, crc32c: Crc32c): number | undefined {
  const last = bytes.byteLength - BATCH_HEADER_BYTES;
  for (let at = 1; at <= last; at++) {
    if (bytes[at + MAGIC_AT] !== MAGIC) continue;
    const baseOffset = batchBaseOffsetAt(bytes, at);
    if (baseOffset < offsetMin || baseOffset > offsetMin + 0x7fff_ffff) continue;
    const size = batchSizeAt(bytes, at);
    if (size < BATCH_HEADER_BYTES || size > bytes.byteLength - at) continue;
    if (typeof judgeBatch(bytes, at, offsetMin, crc32c) !== 'string') return at;
  }
  return undefined;
}

/** Whether a sector, or the part of one that the first batch begins in, holds zeros and cannot have been written so. */
function hasLostSector(bytes: Uint8Array, position: number, nextOffset: number): boolean {
  const firstEnd = Math.min(bytes.byteLength, SECTOR_BYTES - (position % SECTOR_BYTES));
  if (isZero(bytes, 0, firstEnd) && !mayBeginWithZeros(firstEnd, nextOffset)) return true;
  for (let at = firstEnd; at < bytes.byteLength; at += SECTOR_BYTES) {
    if (isZero(bytes, at, Math.min(bytes.byteLength, at + SECTOR_BYTES))) return true;
  }
  return false;
}

/** Whether the first `length` bytes of the batch that begins at `offset` may all be 0. */
function mayBeginWithZeros(length: number, offset: number): boolean {
  return length < LENGTH_END && (length >= 8 ? offset === 0 : offset < 2 ** (8 * (8 - length)));
}

function isZero(bytes: Uint8Array, from: number, end: number): boolean {
  for (let at = from; at < end; at++) if (bytes[at] !== 0) return false;
  return true;
}

/** The error that takes a log, and only it, out of service until it is copied anew or somebody has looked. */
export function corruptLog(segment: Pick<Segment, 'path'>, position: number, offset: number, why: string): DamagedLog {
  return new DamagedLog(
    `${segment.path} is damaged at byte ${position} (offset ${offset}): ${why}. It is no torn tail: records behind it ` +
      `were on disk`,
    `Restore the file from a copy, or cut it to ${position} bytes and remove later segments of its ` +
      `directory, which gives up what follows, then start again`,
  );
}
