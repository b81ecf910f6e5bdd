import { ApiError } from '@trunkline/kernel';
import { VarintReader } from './varint.js';

/** Steps through the encoded records of a batch and exposes the positions of their fields. It allocates nothing per record. */
export class RecordScanner {
  /** The byte range of the current record, including its size prefix. */
  start = 0;
  end = 0;
  attributes = 0;
  timestampDelta = 0;
  /** The position after the timestamp delta. The rest of a record does not depend on its batch's base timestamp. */
  timestampEnd = 0;
  offsetDelta = 0;
  keyStart = 0;
  /** -1 if the record has no key. */
  keyLength = -1;
  hasValue = false;
  readonly #reader: VarintReader;

  /** @param bytes The result of `RecordBatch.recordBytes`. */
  constructor(readonly bytes: Uint8Array) {
    this.#reader = new VarintReader(bytes, 0, bytes.byteLength);
  }

  /** Moves to the next record. Returns false after the last one. */
  next(): boolean {
    if (this.end === this.bytes.byteLength) return false;
    this.moveTo(this.end);
    return true;
  }

  /** Moves to the record at byte `start`. Throws ApiError CORRUPT_MESSAGE if it is malformed. */
  moveTo(start: number): void {
    const reader = this.#reader;
    const size = reader.varintAt(start);
    this.start = start;
    this.end = reader.at + size;
    this.attributes = this.bytes[reader.at++]!;
    this.timestampDelta = reader.varlong();
    this.timestampEnd = reader.at;
    this.offsetDelta = reader.varint();
    this.keyLength = Math.max(-1, reader.varint());
    this.keyStart = reader.at;
    this.hasValue = reader.varintAt(this.keyStart + Math.max(0, this.keyLength)) >= 0;
    if (reader.at > this.end || this.end > this.bytes.byteLength) {
      throw new ApiError('CORRUPT_MESSAGE', `the record at byte ${start} does not match its size of ${size} bytes`);
    }
  }
}
