import { ApiError } from '@trunkline/kernel';
import { VarintReader } from './varint.js';

/** The checks to apply to each record of a batch. */
export interface WalkRules {
  /** Whether to report records without a key, as compacted topics require. */
  readonly needsKeys: boolean;
  /** Timestamps outside this range are reported, except -1 (no timestamp). */
  readonly timestampMin: number;
  readonly timestampMax: number;
}

export interface Walk {
  /** -1 if no record has a timestamp. */
  readonly maxTimestamp: number;
  /** The indexes of records without a key, if keys are required. At most {@link REPORTED_MAX}. */
  readonly withoutKey: readonly number[];
  /** Index and timestamp of records outside the bounds. At most {@link REPORTED_MAX}. */
  readonly outOfRange: readonly { readonly index: number; readonly timestampMs: number }[];
}

/** The limit on reported records per kind of error, so that a malicious batch cannot cause a large response. */
export const REPORTED_MAX = 100;

/**
 * Validates the sizes, offset deltas and field lengths of `count` records without allocating them. Throws ApiError
 * INVALID_RECORD at the first malformed record, or if bytes remain after the last.
 *
 * This is the only loop in the broker that visits every produced record. Almost all varints are one byte long, and
 * those are decoded inline, which is three times as fast as a call per varint.
 */
export function walkRecords(bytes: Uint8Array, count: number, baseTimestamp: number, rules: WalkRules): Walk {
  const { timestampMin, timestampMax, needsKeys } = rules;
  const reader = new VarintReader(bytes, 0, bytes.byteLength);
  const withoutKey: number[] = [];
  const outOfRange: { index: number; timestampMs: number }[] = [];
  let maxTimestamp = -1;
  let at = 0;
  for (let index = 0; index < count; index++) {
    let size = bytes[at++]!;
    if (size < 0x80) size = unzigzag(size);
    else {
      size = reader.varintAt(at - 1);
      at = reader.at;
    }
    const end = at + size;
    if (!(size > 0 && end <= bytes.byteLength)) throw invalid(index, `its size ${size} is out of bounds`);
    at += 1; // The attributes byte is unused.
    let timestampMs = bytes[at++]!;
    if (timestampMs < 0x80) timestampMs = unzigzag(timestampMs);
    else {
      timestampMs = reader.varlongAt(at - 1);
      at = reader.at;
    }
    timestampMs += baseTimestamp;
    let offsetDelta = bytes[at++]!;
    if (offsetDelta < 0x80) offsetDelta = unzigzag(offsetDelta);
    else {
      offsetDelta = reader.varintAt(at - 1);
      at = reader.at;
    }
    if (offsetDelta !== index) throw invalid(index, `its offset delta is ${offsetDelta}`);
    let keyBytes = bytes[at++]!;
    if (keyBytes < 0x80) keyBytes = unzigzag(keyBytes);
    else {
      keyBytes = reader.varintAt(at - 1);
      at = reader.at;
    }
    if (keyBytes > 0) at += keyBytes;
    let valueBytes = bytes[at++]!;
    if (valueBytes < 0x80) valueBytes = unzigzag(valueBytes);
    else {
      valueBytes = reader.varintAt(at - 1);
      at = reader.at;
    }
    if (valueBytes > 0) at += valueBytes;
    if (bytes[at] === 0) at += 1;
    else at = skipHeaders(reader, at, end, index);
    if (at !== end) throw invalid(index, 'its fields do not match its size');
    if (timestampMs > maxTimestamp) maxTimestamp = timestampMs;
    if ((timestampMs > timestampMax || timestampMs < timestampMin) && timestampMs !== -1)
      report(outOfRange, { index, timestampMs });
    if (needsKeys && keyBytes < 0) report(withoutKey, index);
  }
  if (at !== bytes.byteLength) throw invalid(count, `${bytes.byteLength - at} bytes follow the last record`);
  return { maxTimestamp, withoutKey, outOfRange };
}

function unzigzag(raw: number): number {
  return (raw >>> 1) ^ -(raw & 1);
}

/** Returns the end position of the headers. */
function skipHeaders(reader: VarintReader, at: number, end: number, index: number): number {
  const count = reader.varintAt(at);
  if (count < 0) throw invalid(index, `invalid header count ${count}`);
  for (let header = 0; header < count; header++) {
    const keyBytes = reader.varint();
    if (keyBytes < 0) throw invalid(index, 'a header without a key');
    reader.at += keyBytes;
    const valueBytes = reader.varint();
    if (valueBytes > 0) reader.at += valueBytes;
    if (reader.at > end) throw invalid(index, 'its headers extend past its end');
  }
  return reader.at;
}

function report<T>(list: T[], entry: T): void {
  if (list.length < REPORTED_MAX) list.push(entry);
}

function invalid(index: number, problem: string): ApiError {
  return new ApiError('INVALID_RECORD', `record ${index} of the batch: ${problem}`);
}
