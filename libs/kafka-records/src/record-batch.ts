import {
  ApiError,
  type Compression,
  type CompressionType,
  type Crc32c,
  type Epoch,
  type Offset,
  systemCode,
} from '@trunkline/kernel';
import { readBigInt64, readInt16, readInt32, readInt64, readUint32, writeInt32, writeInt64 } from './big-endian.js';
import { type LogRecord, readRecords, type RecordBase } from './record.js';
import { readRecordTimes, type RecordTime } from './record-times.js';

/** The byte positions of the fields of a v2 batch (KIP-98). The checksum covers everything from `attributes` on. */
export const BATCH = {
  baseOffset: 0,
  length: 8,
  leaderEpoch: 12,
  magic: 16,
  checksum: 17,
  attributes: 21,
  lastOffsetDelta: 23,
  baseTimestamp: 27,
  maxTimestamp: 35,
  producerId: 43,
  producerEpoch: 51,
  baseSequence: 53,
  recordCount: 57,
  records: 61,
} as const;

/** The size of the base offset and length fields, which the length does not include. */
export const LOG_OVERHEAD_BYTES = 12;
/** The size of a batch without records. */
export const BATCH_HEADER_BYTES = 61;
/** The only record format since Kafka 4. */
export const MAGIC = 2;
/** The default limit on a batch's decompressed size, which guards against decompression bombs. */
export const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

export const ATTRIBUTES = {
  compression: 0x07,
  logAppendTime: 0x08,
  transactional: 0x10,
  control: 0x20,
  deleteHorizon: 0x40,
} as const;

const COMPRESSION_NAMES: readonly (CompressionType | undefined)[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd'];
const SEQUENCES = 0x8000_0000;

/**
 * A view of a record batch. Nothing is copied, and records are decoded on demand.
 *
 * Parsing does not verify the checksum (see {@link checksumHolds}) or the records (reading an invalid one throws
 * CORRUPT_MESSAGE). Offsets above 2^53 are rounded; a Trunkline log cannot contain them.
 */
export class RecordBatch {
  private constructor(readonly bytes: Uint8Array) {}

  /**
   * Parses the batch at `at`, ignoring any bytes after it. Throws ApiError CORRUPT_MESSAGE if the batch is truncated,
   * its length is smaller than a header, or its magic is not 2.
   */
  static parse(bytes: Uint8Array, at = 0): RecordBatch {
    const left = bytes.byteLength - at;
    if (left < BATCH_HEADER_BYTES) throw corrupt(`a batch header needs ${BATCH_HEADER_BYTES} bytes, got ${left}`);
    const magic = bytes[at + BATCH.magic]!;
    if (magic !== MAGIC) throw corrupt(`unsupported magic ${magic} at byte ${at}; expected ${MAGIC}`);
    const size = readInt32(bytes, at + BATCH.length) + LOG_OVERHEAD_BYTES;
    if (size < BATCH_HEADER_BYTES || size > left)
      throw corrupt(`invalid batch size of ${size} bytes at byte ${at}, with ${left} bytes remaining`);
    return new RecordBatch(size === bytes.byteLength ? bytes : bytes.subarray(at, at + size));
  }

  get sizeBytes(): number {
    return this.bytes.byteLength;
  }
  get baseOffset(): Offset {
    return readInt64(this.bytes, BATCH.baseOffset) as Offset;
  }
  get lastOffsetDelta(): number {
    return readInt32(this.bytes, BATCH.lastOffsetDelta);
  }
  /** The last offset of the batch. After compaction, no record may have it. */
  get lastOffset(): Offset {
    return (this.baseOffset + this.lastOffsetDelta) as Offset;
  }
  get nextOffset(): Offset {
    return (this.baseOffset + this.lastOffsetDelta + 1) as Offset;
  }
  get leaderEpoch(): Epoch {
    return readInt32(this.bytes, BATCH.leaderEpoch) as Epoch;
  }
  get magic(): number {
    return this.bytes[BATCH.magic]!;
  }
  /** The stored CRC-32C. */
  get checksum(): number {
    return readUint32(this.bytes, BATCH.checksum);
  }
  get attributes(): number {
    return readInt16(this.bytes, BATCH.attributes);
  }
  /** Throws ApiError UNSUPPORTED_COMPRESSION_TYPE for an unknown codec. */
  get compression(): CompressionType {
    const id = this.bytes[BATCH.attributes + 1]! & ATTRIBUTES.compression;
    const name = COMPRESSION_NAMES[id];
    if (name === undefined)
      throw new ApiError('UNSUPPORTED_COMPRESSION_TYPE', `unknown compression type ${id} in a batch`);
    return name;
  }
  get isCompressed(): boolean {
    return (this.bytes[BATCH.attributes + 1]! & ATTRIBUTES.compression) !== 0;
  }
  get timestampType(): 'CreateTime' | 'LogAppendTime' {
    return this.#has(ATTRIBUTES.logAppendTime) ? 'LogAppendTime' : 'CreateTime';
  }
  get isTransactional(): boolean {
    return this.#has(ATTRIBUTES.transactional);
  }
  get isControl(): boolean {
    return this.#has(ATTRIBUTES.control);
  }
  /** When compaction may remove the batch's tombstones and markers (KIP-534). It replaces the base timestamp. */
  get deleteHorizonMs(): number | undefined {
    return this.#has(ATTRIBUTES.deleteHorizon) ? this.baseTimestamp : undefined;
  }
  /** The base of the records' timestamp deltas: the first record's timestamp, or the delete horizon. */
  get baseTimestamp(): number {
    return readInt64(this.bytes, BATCH.baseTimestamp);
  }
  get maxTimestamp(): number {
    return readInt64(this.bytes, BATCH.maxTimestamp);
  }
  get producerId(): bigint {
    return readBigInt64(this.bytes, BATCH.producerId);
  }
  /** Whether an idempotent or transactional producer, or its coordinator, wrote it. */
  get hasProducerId(): boolean {
    return readInt32(this.bytes, BATCH.producerId) >= 0;
  }
  get producerEpoch(): number {
    return readInt16(this.bytes, BATCH.producerEpoch);
  }
  get baseSequence(): number {
    return readInt32(this.bytes, BATCH.baseSequence);
  }
  /** Wraps from 2147483647 to 0. It is -1 if there is no base sequence. */
  get lastSequence(): number {
    const base = this.baseSequence;
    return base < 0 ? -1 : (base + this.lastOffsetDelta) % SEQUENCES;
  }
  /** The count that the header declares. It can be 0 after compaction. */
  get recordCount(): number {
    return readInt32(this.bytes, BATCH.recordCount);
  }

  /** Sets base offset and leader epoch in place: the checksum covers neither. */
  assign(baseOffset: Offset, leaderEpoch: Epoch): void {
    writeInt64(this.bytes, BATCH.baseOffset, baseOffset);
    writeInt32(this.bytes, BATCH.leaderEpoch, leaderEpoch);
  }

  /** Converts the batch to `LogAppendTime` in place, and updates its checksum. */
  stampAppendTime(appendTimeMs: number, crc32c: Crc32c): void {
    this.bytes[BATCH.attributes + 1]! |= ATTRIBUTES.logAppendTime;
    this.setMaxTimestamp(appendTimeMs, crc32c);
  }

  /** Sets the largest timestamp in place, and updates the checksum. */
  setMaxTimestamp(maxTimestampMs: number, crc32c: Crc32c): void {
    writeInt64(this.bytes, BATCH.maxTimestamp, maxTimestampMs);
    writeInt32(this.bytes, BATCH.checksum, crc32c(this.bytes.subarray(BATCH.attributes)) | 0);
  }

  /** Whether the stored checksum matches the bytes. This reads the entire batch. */
  checksumHolds(crc32c: Crc32c): boolean {
    return crc32c(this.bytes.subarray(BATCH.attributes)) === this.checksum;
  }

  /**
   * Returns the encoded records, decompressed if necessary. Throws ApiError CORRUPT_MESSAGE if decompression fails,
   * MESSAGE_TOO_LARGE if the result would exceed `bytesMax`, or UNSUPPORTED_COMPRESSION_TYPE without `codecs`.
   */
  recordBytes(codecs: Compression | undefined, bytesMax: number = DECOMPRESSED_BYTES_MAX): Uint8Array {
    const stored = this.bytes.subarray(BATCH.records);
    const type = this.compression;
    if (type === 'none') return stored;
    if (codecs === undefined)
      throw new ApiError('UNSUPPORTED_COMPRESSION_TYPE', `cannot read a ${type} batch without codecs`);
    try {
      return codecs.decompress(type, stored, bytesMax);
    } catch (reason) {
      throw decompressionFailed(type, bytesMax, reason);
    }
  }

  /** Decodes the records lazily. A compressed batch is decompressed completely when the first record is read. */
  *records(codecs?: Compression, bytesMax: number = DECOMPRESSED_BYTES_MAX): Generator<LogRecord, void, void> {
    yield* readRecords(this.recordBytes(codecs, bytesMax), this.recordCount, this.#recordBase());
  }

  /** The offset and timestamp of each record. Unlike `records`, it allocates nothing for keys, values and headers. */
  recordTimes(codecs?: Compression): Iterable<RecordTime> {
    return readRecordTimes(this.recordBytes(codecs), this.recordCount, this.#recordBase());
  }

  #recordBase(): RecordBase {
    return {
      baseOffset: this.baseOffset,
      baseTimestamp: this.baseTimestamp,
      appendTimeMs: this.timestampType === 'LogAppendTime' ? this.maxTimestamp : undefined,
    };
  }

  #has(bit: number): boolean {
    return (this.bytes[BATCH.attributes + 1]! & bit) !== 0;
  }
}

function decompressionFailed(type: CompressionType, bytesMax: number, reason: unknown): ApiError {
  if (reason instanceof ApiError) return reason;
  return systemCode(reason) === 'TOO_LARGE'
    ? new ApiError('MESSAGE_TOO_LARGE', `a ${type} batch decompresses to more than ${bytesMax} bytes`, {
        cause: reason,
      })
    : corrupt(`the batch is not valid ${type}`, reason);
}

function corrupt(problem: string, cause?: unknown): ApiError {
  return new ApiError('CORRUPT_MESSAGE', problem, cause === undefined ? undefined : { cause });
}
