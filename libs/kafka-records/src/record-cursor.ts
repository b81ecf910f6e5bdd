import { ApiError, EMPTY_BYTES, type Offset, retainHiddenClass } from '@trunkline/kernel';
import { headerNameAt } from './header-names.js';
import type { RecordBatch } from './record-batch.js';
import type { RecordHeader } from './record.js';
import { VarintReader } from './varint.js';

const NO_HEADERS: readonly RecordHeader[] = Object.freeze([]);

type BatchHeader = Pick<
  RecordBatch,
  'recordCount' | 'baseOffset' | 'lastOffsetDelta' | 'baseTimestamp' | 'maxTimestamp' | 'timestampType'
>;

/**
 * Iterates over a batch's records without allocating an object for each. After `next` returns true, the fields locate
 * the record in `bytes`. Use it on hot paths, and {@link RecordBatch.records} elsewhere.
 *
 * Each record is fully validated first, including its headers, so that later accesses cannot fail. Almost all varints
 * are one byte long, and those are decoded inline.
 */
export class RecordCursor {
  offset = NaN as Offset;
  /** Milliseconds since 1970, or -1 for none. In a `LogAppendTime` batch, the batch's `maxTimestamp`. */
  timestampMs = NaN;
  keyFrom = 0;
  /** Negative for a null key. */
  keyBytes = -1;
  valueFrom = 0;
  /** Negative for a null value (a tombstone). */
  valueBytes = -1;
  /** The position of the header count. */
  headersAt = 0;
  /** The number of records not yet visited. */
  left: number;
  readonly #reader: VarintReader;
  readonly #count: number;
  readonly #baseOffset: number;
  readonly #lastDelta: number;
  readonly #baseTimestamp: number;
  readonly #appendTimeMs: number;
  readonly #isAppendTime: boolean;
  #delta = -1;
  #at = 0;
  #starts: number[] | undefined;

  /** `bytes` is the result of {@link RecordBatch.recordBytes} for `batch`. */
  constructor(
    batch: BatchHeader,
    readonly bytes: Uint8Array,
  ) {
    this.left = this.#count = batch.recordCount;
    this.#reader = new VarintReader(bytes, 0, bytes.byteLength);
    this.#baseOffset = batch.baseOffset;
    this.#lastDelta = batch.lastOffsetDelta;
    this.#baseTimestamp = batch.baseTimestamp;
    this.#isAppendTime = batch.timestampType === 'LogAppendTime';
    this.#appendTimeMs = this.#isAppendTime ? batch.maxTimestamp : -1;
  }

  /**
   * Advances to the next record, or returns false after the last. Throws ApiError CORRUPT_MESSAGE for a malformed
   * record, an offset that does not increase or is outside the batch, or bytes after the last record.
   */
  next(): boolean {
    const { bytes } = this;
    const reader = this.#reader;
    let at = this.#at;
    if (this.left <= 0) {
      if (at !== bytes.byteLength) throw corrupt(`${bytes.byteLength - at} bytes follow the last record`);
      return false;
    }
    let size = bytes[at++]!;
    if (size < 0x80) size = (size >>> 1) ^ -(size & 1);
    else {
      size = reader.varintAt(at - 1);
      at = reader.at;
    }
    const end = at + size;
    if (!(size > 0 && end <= bytes.byteLength)) throw corrupt(`record size ${size} is out of bounds`);
    at += 1; // The attributes byte is unused.
    let timestamp = bytes[at++]!;
    if (timestamp < 0x80) timestamp = (timestamp >>> 1) ^ -(timestamp & 1);
    else {
      timestamp = reader.varlongAt(at - 1);
      at = reader.at;
    }
    let delta = bytes[at++]!;
    if (delta < 0x80) delta = (delta >>> 1) ^ -(delta & 1);
    else {
      delta = reader.varintAt(at - 1);
      at = reader.at;
    }
    let keyBytes = bytes[at++]!;
    if (keyBytes < 0x80) keyBytes = (keyBytes >>> 1) ^ -(keyBytes & 1);
    else {
      keyBytes = reader.varintAt(at - 1);
      at = reader.at;
    }
    this.keyFrom = at;
    if (keyBytes > 0) at += keyBytes;
    let valueBytes = bytes[at++]!;
    if (valueBytes < 0x80) valueBytes = (valueBytes >>> 1) ^ -(valueBytes & 1);
    else {
      valueBytes = reader.varintAt(at - 1);
      at = reader.at;
    }
    this.valueFrom = at;
    if (valueBytes > 0) at += valueBytes;
    this.headersAt = at;
    at = bytes[at] === 0 ? at + 1 : skipHeaders(reader, at, end);
    if (at !== end) throw corrupt('the fields of a record do not match its size');
    if (delta <= this.#delta || delta > this.#lastDelta) throw corrupt(`offset delta ${delta} after ${this.#delta}`);
    this.offset = (this.#baseOffset + delta) as Offset;
    this.timestampMs = this.#isAppendTime ? this.#appendTimeMs : this.#baseTimestamp + timestamp;
    this.keyBytes = keyBytes;
    this.valueBytes = valueBytes;
    this.#delta = delta;
    this.#at = end;
    this.left -= 1;
    return true;
  }

  /**
   * Like `next`, but moves to the record with this index, and returns false if there is none. Of the other records it
   * reads only the sizes, once.
   */
  seek(index: number): boolean {
    const start = (this.#starts ??= recordStarts(this.#reader, this.bytes.byteLength, this.#count))[index];
    if (start === undefined) return false;
    this.#at = start;
    this.#delta = -1;
    this.left = this.#count - index;
    return this.next();
  }

  /** The end position of the current record. */
  get end(): number {
    return this.#at;
  }

  get key(): Uint8Array | null {
    return this.keyBytes < 0 ? null : this.bytes.subarray(this.keyFrom, this.keyFrom + this.keyBytes);
  }

  get value(): Uint8Array | null {
    return this.valueBytes < 0 ? null : this.bytes.subarray(this.valueFrom, this.valueFrom + this.valueBytes);
  }
}

/** A cursor without records. */
export const EMPTY_CURSOR: RecordCursor = retainHiddenClass(
  new RecordCursor(
    {
      recordCount: 0,
      baseOffset: 0 as Offset,
      lastOffsetDelta: 0,
      baseTimestamp: 0,
      maxTimestamp: 0,
      timestampType: 'CreateTime',
    },
    EMPTY_BYTES,
  ),
);

/** Decodes the headers at the `headersAt` position of a {@link RecordCursor}. */
export function headersAt(bytes: Uint8Array, at: number): readonly RecordHeader[] {
  if (bytes[at] === 0) return NO_HEADERS;
  const reader = new VarintReader(bytes, at, bytes.byteLength);
  const { buffer, byteOffset } = bytes;
  const headers: RecordHeader[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const length = Math.max(0, reader.varint());
    const from = reader.at;
    reader.at = from + length;
    const key = headerNameAt(bytes, from, reader.at);
    const valueBytes = reader.varint();
    // This costs half as much as `subarray`. The cursor has checked the bounds.
    headers.push({ key, value: valueBytes < 0 ? null : new Uint8Array(buffer, byteOffset + reader.at, valueBytes) });
    reader.at += Math.max(0, valueBytes);
  }
  return headers;
}

/** Returns the position of each record. */
function recordStarts(reader: VarintReader, end: number, count: number): number[] {
  const starts: number[] = [];
  let at = 0;
  while (starts.length < count) {
    starts.push(at);
    const size = reader.varintAt(at);
    at = reader.at + size;
    if (!(size > 0 && at <= end)) throw corrupt(`record size ${size} is out of bounds`);
  }
  if (at !== end) throw corrupt(`${end - at} bytes follow the last record`);
  return starts;
}

/** Returns the end position of the headers. */
function skipHeaders(reader: VarintReader, at: number, end: number): number {
  const count = reader.varintAt(at);
  if (count < 0 || count > (end - reader.at) / 2) throw corrupt(`a record cannot hold ${count} headers`);
  for (let header = 0; header < count; header++) {
    const keyBytes = reader.varint();
    if (keyBytes < 0) throw corrupt('a header without a key');
    reader.at += keyBytes;
    const valueBytes = reader.varint();
    if (valueBytes > 0) reader.at += valueBytes;
    if (reader.at > end) throw corrupt('the headers extend past the end of their record');
  }
  return reader.at;
}

function corrupt(problem: string): ApiError {
  return new ApiError('CORRUPT_MESSAGE', problem);
}
