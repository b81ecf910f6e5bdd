import { ApiError, fromUtf8, type Offset } from '@trunkline/kernel';
import { VarintReader } from './varint.js';

/** A record header. Keys need not be unique. */
export interface RecordHeader {
  readonly key: string;
  readonly value: Uint8Array | null;
}

/** A decoded record. The key and value are views of the batch's bytes, so copy them before keeping or changing them. */
export interface LogRecord {
  readonly offset: Offset;
  /** Milliseconds since 1970, or -1 for none. In a `LogAppendTime` batch, the batch's `maxTimestamp`. */
  readonly timestampMs: number;
  readonly key: Uint8Array | null;
  /** Null is a tombstone, which differs from an empty value. */
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

/** The batch header fields that records are relative to. */
export interface RecordBase {
  readonly baseOffset: number;
  readonly baseTimestamp: number;
  /** If defined, the timestamp of every record. */
  readonly appendTimeMs: number | undefined;
}

const NO_HEADERS: readonly RecordHeader[] = [];

/**
 * Decodes `count` records lazily. Throws ApiError CORRUPT_MESSAGE at the first malformed record, or if bytes remain
 * after the last.
 */
export function* readRecords(bytes: Uint8Array, count: number, base: RecordBase): Generator<LogRecord, void, void> {
  let at = 0;
  for (let index = 0; index < count; index++) {
    const prefix = new VarintReader(bytes, at, bytes.byteLength);
    const size = prefix.varint();
    const end = prefix.at + size;
    if (size < 0 || end > bytes.byteLength) throw corruptRecord(index, `its size ${size} is out of bounds`);
    yield readRecord(new VarintReader(bytes, prefix.at, end), base, index);
    at = end;
  }
  if (at !== bytes.byteLength)
    throw new ApiError('CORRUPT_MESSAGE', `${bytes.byteLength - at} bytes follow the last record`);
}

function readRecord(reader: VarintReader, base: RecordBase, index: number): LogRecord {
  reader.at += 1; // The attributes byte is unused.
  const timestampDelta = reader.varlong();
  const offsetDelta = reader.varint();
  const key = readBytes(reader, index);
  const value = readBytes(reader, index);
  const headers = readHeaders(reader, index);
  if (reader.at !== reader.end) throw corruptRecord(index, `${reader.end - reader.at} bytes follow its headers`);
  return {
    offset: (base.baseOffset + offsetDelta) as Offset,
    timestampMs: base.appendTimeMs ?? base.baseTimestamp + timestampDelta,
    key,
    value,
    headers,
  };
}

function readBytes(reader: VarintReader, index: number): Uint8Array | null {
  const length = reader.varint();
  if (length < 0) return null;
  const from = reader.at;
  if (length > reader.end - from) throw corruptRecord(index, `a field of ${length} bytes extends past its end`);
  reader.at = from + length;
  return reader.bytes.subarray(from, reader.at);
}

function readHeaders(reader: VarintReader, index: number): readonly RecordHeader[] {
  const count = reader.varint();
  if (count === 0) return NO_HEADERS;
  if (count < 0 || count > (reader.end - reader.at) / 2) throw corruptRecord(index, `it cannot hold ${count} headers`);
  const headers: RecordHeader[] = [];
  for (let header = 0; header < count; header++) {
    const key = readBytes(reader, index);
    if (key === null) throw corruptRecord(index, 'a header without a key');
    headers.push({ key: fromUtf8(key), value: readBytes(reader, index) });
  }
  return headers;
}

function corruptRecord(index: number, problem: string): ApiError {
  return new ApiError('CORRUPT_MESSAGE', `record ${index} of the batch: ${problem}`);
}
