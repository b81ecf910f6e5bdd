import { NO_KEY } from '@trunkline/coordinator';
import { ApiError, type Compression, type Crc32c } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, BatchSlab, type RecordBatch, RecordCursor, sealBatchSubset } from '@trunkline/records';
import type { ShareRead } from '../../share/share-log.js';

export interface RecordCodecs {
  readonly crc32c: Crc32c;
  readonly compression: Compression;
}

/** A slice takes no further batch once it has this many bytes, which bounds the work of decompressing a read. */
const SLICE_BYTES = 1024 * 1024;
const SLICE_OVERHEAD_BYTES = 1_000;
const RECORD_BYTES_MIN = 7;
/** A record's offset, key hash and three positions. */
const INDEX_BYTES = 28;
/** For the batches of responses. */
const slab = new BatchSlab();

/** The decompressed records of some consecutive offsets, indexed so that single ones can be copied out. */
export class LogSlice {
  /** The slice has every deliverable record from `from` to before `end`. */
  readonly end: number;
  readonly offsets: Float64Array;
  /** The hash of each record's key, or `NO_KEY`. */
  readonly keys: Float64Array;
  /** Each batch's header, followed by its uncompressed records. Empty if only the keys were asked for. */
  readonly bytes: Uint8Array;
  readonly bytesPerRecord: number;
  /** For each record, three positions in `bytes`: its batch's header, its start and its end. */
  readonly #positions: Uint32Array;

  /** Throws ApiError CORRUPT_MESSAGE, or the errors of decompression. */
  constructor(
    readonly from: number,
    read: ShareRead,
    { crc32c, compression }: RecordCodecs,
    keysOnly: boolean,
  ) {
    const bodies: { readonly batch: RecordBatch; readonly body: Uint8Array }[] = [];
    let [size, count] = [0, 0];
    for (const { batch } of read.batches) {
      if (size >= SLICE_BYTES) break;
      if (!batch.checksumHolds(crc32c)) throw corrupt(batch, 'a wrong checksum');
      const body = batch.recordBytes(compression);
      if (batch.recordCount < 0 || batch.recordCount * RECORD_BYTES_MIN > body.length)
        throw corrupt(batch, 'a wrong count');
      bodies.push({ batch, body });
      size += BATCH_HEADER_BYTES + body.length;
      count += batch.recordCount;
    }
    this.end = read.batches[bodies.length]?.baseOffset ?? read.nextOffset;
    const memory = new ArrayBuffer(INDEX_BYTES * count + (keysOnly ? 0 : size)); // One allocation instead of four.
    this.bytes = new Uint8Array(memory, INDEX_BYTES * count);
    this.bytesPerRecord = size / Math.max(1, count);
    this.offsets = new Float64Array(memory, 0, count);
    this.keys = new Float64Array(memory, 8 * count, count);
    this.#positions = new Uint32Array(memory, 16 * count, 3 * count);
    let [headerAt, index] = [0, 0];
    for (const { batch, body } of bodies) {
      const bodyAt = headerAt + BATCH_HEADER_BYTES;
      if (!keysOnly) {
        this.bytes.set(batch.bytes.subarray(0, BATCH_HEADER_BYTES), headerAt);
        this.bytes.set(body, bodyAt);
      }
      for (let cursor = new RecordCursor(batch, body), start = 0; cursor.next(); start = cursor.end, index++) {
        this.offsets[index] = cursor.offset;
        this.keys[index] = cursor.keyBytes < 0 ? NO_KEY : hashKey(body, cursor.keyFrom, cursor.keyBytes);
        this.#positions[3 * index] = headerAt;
        this.#positions[3 * index + 1] = bodyAt + start;
        this.#positions[3 * index + 2] = bodyAt + cursor.end;
      }
      headerAt = bodyAt + body.length;
    }
  }

  get sizeBytes(): number {
    return SLICE_OVERHEAD_BYTES + this.bytes.length + 2 * this.offsets.byteLength + this.#positions.byteLength;
  }

  /** The index of the first record at or after an offset. */
  indexOf(offset: number): number {
    const { offsets } = this;
    const guess = offset - (offsets[0] ?? offset);
    if (offsets[guess] === offset) return guess;
    let [low, high] = [0, offsets.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (offsets[middle]! < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  headerAt(index: number): number {
    return this.#positions[3 * index]!;
  }

  startOf(index: number): number {
    return this.#positions[3 * index + 1]!;
  }

  endOf(index: number): number {
    return this.#positions[3 * index + 2]!;
  }
}

/** A record in a slice. */
export interface LocatedRecord {
  readonly offset: number;
  readonly slice: LogSlice;
  readonly index: number;
}

/** Builds uncompressed batches that have exactly these records, which must be in offset order. */
export function batchesOf(records: readonly LocatedRecord[], crc32c: Crc32c): Uint8Array {
  const continuesBatch = (at: number): boolean => {
    const previous = records[at - 1];
    const record = records[at];
    if (record === undefined || previous?.slice !== record.slice) return false;
    return record.slice.headerAt(record.index) === record.slice.headerAt(previous.index);
  };
  let size = 0;
  records.forEach(({ slice, index }, at) => {
    size += slice.endOf(index) - slice.startOf(index) + (continuesBatch(at) ? 0 : BATCH_HEADER_BYTES);
  });
  const out = slab.take(size);
  for (let at = 0, position = 0; at < records.length;) {
    const [first, batchAt] = [at, position];
    const { slice } = records[at]!;
    const headerAt = slice.headerAt(records[at]!.index);
    out.set(slice.bytes.subarray(headerAt, headerAt + BATCH_HEADER_BYTES), position);
    position += BATCH_HEADER_BYTES;
    do {
      const start = slice.startOf(records[at]!.index);
      while (continuesBatch(at + 1) && records[at + 1]!.index === records[at]!.index + 1) at++;
      const end = slice.endOf(records[at++]!.index);
      out.set(slice.bytes.subarray(start, end), position);
      position += end - start;
    } while (continuesBatch(at));
    sealBatchSubset(out.subarray(batchAt, position), at - first, crc32c);
  }
  return out;
}

/** 52 bits from two multiplicative hashes. Keys that collide are merely ordered as one. */
function hashKey(bytes: Uint8Array, from: number, length: number): number {
  let low = 0x811c9dc5;
  let high = length;
  for (let at = from; at < from + length; at++) {
    low = Math.imul(low ^ bytes[at]!, 0x01000193);
    high = Math.imul(high + bytes[at]! + 1, 0x9e3779b1);
    high ^= high >>> 15;
  }
  return (high >>> 12) * 2 ** 32 + (low >>> 0);
}

function corrupt({ baseOffset }: RecordBatch, problem: string): ApiError {
  return new ApiError('CORRUPT_MESSAGE', `the batch at offset ${baseOffset} has ${problem}`);
}
