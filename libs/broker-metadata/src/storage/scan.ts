import { ApiError, type Crc32c } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, RecordBatch } from '@trunkline/kafka-records';

/** The valid batches of a log, and where they end. Any bytes after them are a torn write. */
export interface Scanned {
  readonly batches: readonly RecordBatch[];
  readonly endOffset: number;
  readonly endByte: number;
}

/** What is known about a log in addition to its bytes. */
export interface ScanRules {
  /**
   * Whether several batches may have been written without a sync. A power loss can then drop one and keep a later one,
   * so a zeroed sector **between** valid batches also counts as a torn write.
   */
  readonly areSeveralInFlight?: boolean;
  /** The highest epoch that a valid batch can have. */
  readonly epochMax?: number | undefined;
}

const SECTOR_BYTES = 512;

/**
 * Reads and verifies an entire metadata log.
 *
 * Invalid bytes count as a torn write, which may be truncated, only if they can be the rest of an interrupted write: no
 * valid batch follows them, and they either end early or contain a zeroed sector. Anything else throws an ApiError with
 * code CORRUPT_MESSAGE.
 */
export function scanLog(bytes: Uint8Array, baseOffset: number, crc32c: Crc32c, rules: ScanRules = {}): Scanned {
  const scanned = validPrefix(bytes, baseOffset, crc32c, rules.epochMax);
  const { endByte, endOffset } = scanned;
  if (endByte === bytes.byteLength) return scanned;
  const next = validBatchAt(bytes, endByte, crc32c);
  if (next !== undefined) {
    const { baseOffset: of, leaderEpoch } = next;
    if (of !== endOffset) throw damage(endByte, `found offset ${of}, expected ${endOffset}`);
    throw damage(endByte, `epoch ${leaderEpoch} of the batch with offset ${of} is invalid`);
  }
  assertTornWrite(bytes, endByte, crc32c, rules.areSeveralInFlight ?? false);
  return scanned;
}

/** Returns the longest prefix of valid, consecutive batches, whatever follows it. */
export function validPrefix(
  bytes: Uint8Array,
  baseOffset: number,
  crc32c: Crc32c,
  epochMax = Number.POSITIVE_INFINITY,
): Scanned {
  const batches: RecordBatch[] = [];
  let epoch = Number.NEGATIVE_INFINITY;
  let endOffset = baseOffset;
  let endByte = 0;
  while (endByte < bytes.byteLength) {
    const batch = validBatchAt(bytes, endByte, crc32c);
    if (batch === undefined || batch.baseOffset !== endOffset) break;
    if (batch.leaderEpoch < epoch || batch.leaderEpoch > epochMax) break; // The checksum does not cover the epoch.
    epoch = batch.leaderEpoch;
    batches.push(batch);
    endOffset += batch.recordCount;
    endByte += batch.sizeBytes;
  }
  return { batches, endOffset, endByte };
}

function assertTornWrite(bytes: Uint8Array, from: number, crc32c: Crc32c, mayBeSeveral: boolean): void {
  for (let at = from + 1; at + BATCH_HEADER_BYTES <= bytes.byteLength; at++) {
    const later = validBatchAt(bytes, at, crc32c);
    if (later === undefined) continue;
    if (mayBeSeveral && holdsZeroSector(bytes, from, at)) return;
    throw damage(from, `a valid batch with offset ${later.baseOffset} follows at byte ${at}`);
  }
  if (!endsEarly(bytes, from) && !holdsZeroSector(bytes, from, bytes.byteLength)) {
    throw damage(from, 'the batch is complete, but its checksum does not match');
  }
}

function validBatchAt(bytes: Uint8Array, at: number, crc32c: Crc32c): RecordBatch | undefined {
  if (bytes[at + MAGIC_AT] !== MAGIC_VALUE) return undefined;
  try {
    const batch = RecordBatch.parse(bytes, at);
    return batch.checksumHolds(crc32c) && batch.recordCount > 0 ? batch : undefined;
  } catch (reason) {
    if (reason instanceof ApiError) return undefined;
    throw reason;
  }
}

/** Whether the batch that starts at `from` extends beyond the end of the file. */
function endsEarly(bytes: Uint8Array, from: number): boolean {
  const left = bytes.byteLength - from;
  if (left < BATCH_HEADER_BYTES) return true;
  const length = new DataView(bytes.buffer, bytes.byteOffset + from, left).getInt32(LENGTH_AT);
  return length > left - LENGTH_COUNTS_FROM;
}

function holdsZeroSector(bytes: Uint8Array, from: number, until: number): boolean {
  for (let sector = from - (from % SECTOR_BYTES); sector < until; sector += SECTOR_BYTES) {
    const part = bytes.subarray(Math.max(sector, from), Math.min(sector + SECTOR_BYTES, until));
    if (part.every((byte) => byte === 0)) return true;
  }
  return false;
}

/** The positions of a batch's length and magic fields, and the position from which the length counts. */
const LENGTH_AT = 8;
const LENGTH_COUNTS_FROM = 12;
const MAGIC_AT = 16;
const MAGIC_VALUE = 2;

function damage(at: number, message: string): ApiError {
  return new ApiError('CORRUPT_MESSAGE', `at byte ${at}: ${message}`);
}
