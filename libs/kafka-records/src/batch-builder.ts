import {
  type Compression,
  COMPRESSION_TYPES,
  type CompressionType,
  type Crc32c,
  retainHiddenClass,
} from '@trunkline/kernel';
import type { BatchSlab } from './batch-slab.js';
import { writeBigInt64, writeInt16, writeInt32, writeInt64 } from './big-endian.js';
import { headerNameBytes } from './header-names.js';
import type { RecordHeader } from './record.js';
import { ATTRIBUTES, BATCH, BATCH_HEADER_BYTES, LOG_OVERHEAD_BYTES, MAGIC } from './record-batch.js';
import { sizeOfVarint, sizeOfVarlong, writeVarint, writeVarlong } from './varint.js';

/** A record to write. The key and value default to null, and the headers to none. */
export interface NewRecord {
  readonly key?: Uint8Array | null;
  readonly value?: Uint8Array | null;
  readonly headers?: readonly RecordHeader[];
  /** Milliseconds since 1970. Default: -1, meaning no timestamp. */
  readonly timestampMs?: number;
  /** Default: the record's index in the batch. Only a compacted batch has gaps. */
  readonly offsetDelta?: number;
}

/** The position of a record that a `RecordCursor` has validated. The cursor is one itself. */
export interface EncodedRecord {
  readonly bytes: Uint8Array;
  readonly keyFrom: number;
  /** Negative for a null key. */
  readonly keyBytes: number;
  readonly end: number;
}

export interface BatchOptions {
  readonly crc32c: Crc32c;
  /** Default: `none`. The other types need `codecs`. */
  readonly compression?: CompressionType;
  readonly codecs?: Compression;
  /** Default: 0, because the log assigns it. */
  readonly baseOffset?: number;
  /** Default: -1, because the log assigns it. */
  readonly leaderEpoch?: number;
  /** Default: -1n, for a producer that is neither idempotent nor transactional. */
  readonly producerId?: bigint;
  readonly producerEpoch?: number;
  readonly baseSequence?: number;
  readonly isTransactional?: boolean;
  readonly isControl?: boolean;
  /** Builds a `LogAppendTime` batch with this time, as a log would. */
  readonly appendTimeMs?: number;
  /** Default: the last record's offset delta. */
  readonly lastOffsetDelta?: number;
  /** The allocator for small batches. Default: each batch allocates its own buffer. */
  readonly slab?: BatchSlab;
}

/** The producer of a batch, and the sequence of its first record (KIP-98). */
export interface ProducerStamp {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly baseSequence: number;
}

const INITIAL_BYTES = 512;
/** A batch that outgrows its initial buffer usually keeps growing. */
const GROWN_BYTES_MIN = 4_096;
/** The size, attributes, timestamp delta, offset delta, key and value lengths, and header count. */
const RECORD_OVERHEAD_BYTES_MAX = 5 + 1 + 10 + 5 + 5 + 5 + 5;
const HEADER_OVERHEAD_BYTES_MAX = 10;
const UTF8_BYTES_MAX = 3;
/** Header names and other short fields are copied faster by a loop than by a call of `set`. */
const LOOP_COPY_BYTES_MAX = 16;
const NO_HEADERS: readonly RecordHeader[] = [];
const NO_NAMES: readonly Uint8Array[] = [];

/** Collects records and encodes them as one batch. A builder cannot be reused after `build`. */
export class BatchBuilder {
  #bytes: Uint8Array<ArrayBuffer>;
  #end: number = BATCH_HEADER_BYTES;
  #count = 0;
  #baseTimestamp = -1;
  #maxTimestamp = -1;
  #lastOffsetDelta = -1;

  constructor(private readonly options: BatchOptions) {
    this.#bytes = options.slab?.take(INITIAL_BYTES) ?? new Uint8Array(INITIAL_BYTES);
  }

  get recordCount(): number {
    return this.#count;
  }

  /** The current size of the batch, before compression. */
  get sizeBytes(): number {
    return this.#end;
  }

  add({ key, value, headers, timestampMs, offsetDelta }: NewRecord): this {
    this.append(key ?? null, value ?? null, headers ?? NO_HEADERS, timestampMs ?? -1, offsetDelta ?? this.#count);
    return this;
  }

  /** Like `add`, for hot paths: it allocates nothing for a record without headers. */
  append(
    key: Uint8Array | null,
    value: Uint8Array | null,
    headers: readonly RecordHeader[],
    timestampMs: number,
    offsetDelta: number = this.#count,
  ): void {
    if (this.#count === 0) this.#baseTimestamp = timestampMs;
    if (timestampMs > this.#maxTimestamp) this.#maxTimestamp = timestampMs;
    this.#lastOffsetDelta = offsetDelta;
    const names = headers.length === 0 ? NO_NAMES : headers.map((header) => headerNameBytes(header.key));
    this.#write(key, value, headers, names, timestampMs - this.#baseTimestamp);
    this.#count += 1;
  }

  /** Copies a record of another batch without decoding its fields. It takes the next offset. */
  appendEncoded({ bytes: source, keyFrom, keyBytes, end }: EncodedRecord, timestampMs: number): void {
    if (this.#count === 0) this.#baseTimestamp = timestampMs;
    if (timestampMs > this.#maxTimestamp) this.#maxTimestamp = timestampMs;
    const offsetDelta = (this.#lastOffsetDelta += 1);
    const timestampDelta = timestampMs - this.#baseTimestamp;
    const size = 1 + sizeOfVarlong(timestampDelta) + sizeOfVarint(offsetDelta) + sizeOfVarint(keyBytes) + end - keyFrom;
    const bytes = this.#grown(sizeOfVarint(size) + size);
    let at = writeVarint(bytes, this.#end, size);
    bytes[at++] = 0;
    at = writeVarint(bytes, writeVarint(bytes, writeVarlong(bytes, at, timestampDelta), offsetDelta), keyBytes);
    bytes.set(source.subarray(keyFrom, end), at);
    this.#end = at + end - keyFrom;
    this.#count += 1;
  }

  /** Returns the batch with its checksum. The caller owns the bytes. `stamp` overrides the producer in the options. */
  build(stamp: Partial<ProducerStamp> = this.options): Uint8Array {
    const type = this.options.compression ?? 'none';
    let batch = this.options.slab?.keep(this.#bytes, this.#end) ?? this.#bytes.subarray(0, this.#end);
    if (type !== 'none') {
      const codecs = this.options.codecs;
      if (codecs === undefined) throw new TypeError(`the codecs option is required to build a ${type} batch`);
      const packed = codecs.compress(type, batch.subarray(BATCH.records));
      batch = new Uint8Array(BATCH_HEADER_BYTES + packed.byteLength);
      batch.set(packed, BATCH.records);
    }
    this.#writeHeader(batch, COMPRESSION_TYPES[type], stamp);
    return batch;
  }

  #writeHeader(batch: Uint8Array, compression: number, stamp: Partial<ProducerStamp>): void {
    const { options } = this;
    let attributes = compression;
    if (options.appendTimeMs !== undefined) attributes |= ATTRIBUTES.logAppendTime;
    if (options.isTransactional === true) attributes |= ATTRIBUTES.transactional;
    if (options.isControl === true) attributes |= ATTRIBUTES.control;
    writeInt64(batch, BATCH.baseOffset, options.baseOffset ?? 0);
    writeInt32(batch, BATCH.length, batch.byteLength - LOG_OVERHEAD_BYTES);
    writeInt32(batch, BATCH.leaderEpoch, options.leaderEpoch ?? -1);
    batch[BATCH.magic] = MAGIC;
    writeInt16(batch, BATCH.attributes, attributes);
    writeInt32(batch, BATCH.lastOffsetDelta, options.lastOffsetDelta ?? this.#lastOffsetDelta);
    writeInt64(batch, BATCH.baseTimestamp, this.#baseTimestamp);
    writeInt64(batch, BATCH.maxTimestamp, options.appendTimeMs ?? this.#maxTimestamp);
    writeInt32(batch, BATCH.recordCount, this.#count);
    writeStamp(batch, stamp.producerId ?? -1n, stamp.producerEpoch ?? -1, stamp.baseSequence ?? -1);
    writeInt32(batch, BATCH.checksum, options.crc32c(batch.subarray(BATCH.attributes)) | 0);
  }

  #write(
    key: Uint8Array | null,
    value: Uint8Array | null,
    headers: readonly RecordHeader[],
    names: readonly Uint8Array[],
    timestampDelta: number,
  ): void {
    const offsetDelta = this.#lastOffsetDelta;
    let size = 1 + sizeOfVarlong(timestampDelta) + sizeOfVarint(offsetDelta);
    size += sizeOfField(key) + sizeOfField(value) + sizeOfVarint(names.length);
    for (let at = 0; at < names.length; at++) size += sizeOfField(names[at]!) + sizeOfField(headers[at]!.value);
    const bytes = this.#grown(sizeOfVarint(size) + size);
    let at = writeVarint(bytes, this.#end, size);
    bytes[at++] = 0;
    at = writeVarlong(bytes, at, timestampDelta);
    at = writeVarint(bytes, at, offsetDelta);
    at = writeField(bytes, at, key);
    at = writeField(bytes, at, value);
    at = writeVarint(bytes, at, names.length);
    for (let header = 0; header < names.length; header++) {
      at = writeField(bytes, writeField(bytes, at, names[header]!), headers[header]!.value);
    }
    this.#end = at;
  }

  #grown(more: number): Uint8Array {
    if (this.#bytes.byteLength - this.#end < more) {
      const length = Math.max(GROWN_BYTES_MIN, this.#bytes.byteLength * 2, this.#end + more);
      const larger = this.options.slab?.take(length) ?? new Uint8Array(length);
      larger.set(this.#bytes.subarray(0, this.#end));
      this.#bytes = larger;
    }
    return this.#bytes;
  }
}

/**
 * Copies a batch with another producer stamp, without decoding records. The original may still be queued on a socket.
 */
export function restamped(batch: Uint8Array, stamp: ProducerStamp, crc32c: Crc32c): Uint8Array {
  const bytes = new Uint8Array(batch);
  writeStamp(bytes, stamp.producerId, stamp.producerEpoch, stamp.baseSequence);
  writeInt32(bytes, BATCH.checksum, crc32c(bytes.subarray(BATCH.attributes)) | 0);
  return bytes;
}

function writeStamp(batch: Uint8Array, producerId: bigint, producerEpoch: number, baseSequence: number): void {
  writeBigInt64(batch, BATCH.producerId, producerId);
  writeInt16(batch, BATCH.producerEpoch, producerEpoch);
  writeInt32(batch, BATCH.baseSequence, baseSequence);
}

// A real timestamp does not fit a 32-bit integer, so the first record changes a builder's hidden class.
retainHiddenClass(new BatchBuilder({ crc32c: () => 0 }).add({ timestampMs: 2 ** 40 }));

/** An upper bound on a record's encoded size, for any offset and timestamp. */
export function recordBytesMax(
  key: Uint8Array | null,
  value: Uint8Array | null,
  headers: readonly RecordHeader[],
): number {
  let bytes = RECORD_OVERHEAD_BYTES_MAX + (key?.byteLength ?? 0) + (value?.byteLength ?? 0);
  for (let at = 0; at < headers.length; at++) {
    const header = headers[at]!;
    bytes += HEADER_OVERHEAD_BYTES_MAX + header.key.length * UTF8_BYTES_MAX + (header.value?.byteLength ?? 0);
  }
  return bytes;
}

/** Builds one batch from records. The broker's produce path does not use it, because it never re-encodes records. */
export function buildBatch(records: readonly NewRecord[], options: BatchOptions): Uint8Array {
  const builder = new BatchBuilder(options);
  for (const record of records) builder.add(record);
  return builder.build();
}

function sizeOfField(field: Uint8Array | null | undefined): number {
  if (field === null || field === undefined) return 1;
  return sizeOfVarint(field.byteLength) + field.byteLength;
}

function writeField(bytes: Uint8Array, at: number, field: Uint8Array | null | undefined): number {
  if (field === null || field === undefined) return writeVarint(bytes, at, -1);
  const from = writeVarint(bytes, at, field.byteLength);
  const { length } = field;
  if (length > LOOP_COPY_BYTES_MAX) bytes.set(field, from);
  else for (let index = 0; index < length; index++) bytes[from + index] = field[index]!;
  return from + length;
}
