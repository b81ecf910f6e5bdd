import type { Compression, Crc32c } from '@trunkline/kernel';
import { writeInt32, writeInt64 } from './big-endian.js';
import {
  ATTRIBUTES,
  BATCH,
  BATCH_HEADER_BYTES,
  DECOMPRESSED_BYTES_MAX,
  LOG_OVERHEAD_BYTES,
  RecordBatch,
} from './record-batch.js';
import { RecordScanner } from './record-scanner.js';
import { sizeOfVarlong, writeVarint, writeVarlong } from './varint.js';

/** Timestamps up to this magnitude, and the varlongs of their differences, are exact as numbers. */
const EXACT_TIMESTAMP_MAX = 2 ** 50;
/** The most that a record grows when its timestamp delta, and with it its size prefix, is encoded again. */
const RECORD_GROWTH_BYTES_MAX = 8;

/**
 * Rewrites batches with some of their records, for compaction. Offsets, timestamps, the producer and the codec stay the
 * same. Call {@link open}, then {@link keep} for each record to keep, then {@link build}.
 */
export class BatchRewriter {
  #batch: RecordBatch | undefined;
  #scanner = new RecordScanner(new Uint8Array(0));
  #starts = new Uint32Array(256);
  #count = 0;
  #keptBytes = 0;
  #baseTimestamp = -1;
  #maxTimestamp = -1;
  #hasExactTimestamps = true;
  #buffer = new Uint8Array(0);

  constructor(
    private readonly crc32c: Crc32c,
    private readonly codecs: Compression,
  ) {}

  get keptCount(): number {
    return this.#count;
  }

  /** Whether the kept records can be encoded relative to a delete horizon without loss, and stay readable. */
  get canSetHorizon(): boolean {
    const sizeBytes = this.#keptBytes + this.#count * RECORD_GROWTH_BYTES_MAX;
    return this.#hasExactTimestamps && sizeBytes <= DECOMPRESSED_BYTES_MAX;
  }

  /** Starts on a batch, and returns a scanner over its records. Throws as `RecordBatch.recordBytes` does. */
  open(batch: RecordBatch): RecordScanner {
    this.#batch = batch;
    this.#scanner = new RecordScanner(batch.recordBytes(this.codecs));
    this.#count = 0;
    this.#keptBytes = 0;
    this.#baseTimestamp = batch.baseTimestamp;
    this.#maxTimestamp = -1;
    this.#hasExactTimestamps = Math.abs(this.#baseTimestamp) <= EXACT_TIMESTAMP_MAX;
    return this.#scanner;
  }

  /** Keeps the scanner's current record. */
  keep(): void {
    const { start, end, timestampDelta } = this.#scanner;
    if (this.#count === this.#starts.length) {
      const larger = new Uint32Array(2 * this.#count);
      larger.set(this.#starts);
      this.#starts = larger;
    }
    this.#starts[this.#count++] = start;
    this.#keptBytes += end - start;
    const timestamp = this.#baseTimestamp + timestampDelta;
    if (timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp;
    if (Math.abs(timestamp) > EXACT_TIMESTAMP_MAX) this.#hasExactTimestamps = false;
  }

  /**
   * Returns a batch of the kept records, which is valid until the next call.
   *
   * @param deleteHorizonMs The new delete horizon (KIP-534). It requires {@link canSetHorizon}.
   */
  build(deleteHorizonMs?: number): RecordBatch {
    const batch = this.#batch!;
    const horizon = deleteHorizonMs === undefined ? undefined : Math.min(deleteHorizonMs, EXACT_TIMESTAMP_MAX);
    let bytes = this.#copyRecords(horizon);
    const type = batch.compression;
    if (type !== 'none') {
      const packed = this.codecs.compress(type, bytes.subarray(BATCH.records));
      bytes = new Uint8Array(BATCH_HEADER_BYTES + packed.byteLength);
      bytes.set(packed, BATCH.records);
    }
    bytes.set(batch.bytes.subarray(0, BATCH_HEADER_BYTES));
    writeInt32(bytes, BATCH.length, bytes.byteLength - LOG_OVERHEAD_BYTES);
    writeInt32(bytes, BATCH.recordCount, this.#count);
    if (horizon !== undefined) {
      bytes[BATCH.attributes + 1]! |= ATTRIBUTES.deleteHorizon;
      writeInt64(bytes, BATCH.baseTimestamp, horizon);
    }
    if (batch.timestampType === 'CreateTime' && this.#hasExactTimestamps) {
      writeInt64(bytes, BATCH.maxTimestamp, this.#maxTimestamp);
    }
    writeInt32(bytes, BATCH.checksum, this.crc32c(bytes.subarray(BATCH.attributes)) | 0);
    return RecordBatch.parse(bytes);
  }

  /**
   * Returns space for a header, followed by the kept records. All records are copied into the buffer once and then
   * moved down, because copying between two arrays would need a view per record.
   */
  #copyRecords(horizon: number | undefined): Uint8Array {
    const scanner = this.#scanner;
    const origin = BATCH_HEADER_BYTES + (horizon === undefined ? 0 : this.#count * RECORD_GROWTH_BYTES_MAX);
    const neededBytes = origin + scanner.bytes.byteLength;
    if (this.#buffer.byteLength < neededBytes) this.#buffer = new Uint8Array(neededBytes + (neededBytes >> 2));
    const buffer = this.#buffer;
    buffer.set(scanner.bytes, origin);
    let at: number = BATCH_HEADER_BYTES;
    for (let index = 0; index < this.#count; index++) {
      scanner.moveTo(this.#starts[index]!);
      let from = scanner.start;
      if (horizon !== undefined) {
        from = scanner.timestampEnd;
        const delta = this.#baseTimestamp + scanner.timestampDelta - horizon;
        at = writeVarint(buffer, at, 1 + sizeOfVarlong(delta) + scanner.end - from);
        buffer[at++] = scanner.attributes;
        at = writeVarlong(buffer, at, delta);
      }
      buffer.copyWithin(at, origin + from, origin + scanner.end);
      at += scanner.end - from;
    }
    return buffer.subarray(0, at);
  }
}
