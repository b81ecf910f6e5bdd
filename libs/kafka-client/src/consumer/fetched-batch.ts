import { ApiError, type Compression, type Offset, retainHiddenClass } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, RecordBatch, RecordCursor, sealBatchSubset } from '@trunkline/kafka-records';
import type { KafkaErrorName } from '../error.js';
import { FetchError } from './fetch-error.js';
import { FetchedRecord } from './fetched-record.js';

/** The codecs and size limit for decompressing batches. */
export interface DecompressionOptions {
  readonly codecs: Compression | undefined;
  /** The largest decompressed size of one batch, in bytes. */
  readonly decompressedBytesMax: number;
}

/**
 * A fetched batch, exposing its records from the fetch position on. Records are decoded on demand. A compressed batch
 * is decompressed once, on first access.
 */
export class FetchedBatch {
  readonly #unpacking: DecompressionOptions;
  readonly #from: number;
  #bytes: Uint8Array | undefined;

  constructor(
    readonly topic: string,
    readonly partition: number,
    readonly batch: RecordBatch,
    /** Records below this offset are skipped. */
    from: number,
    unpacking: DecompressionOptions,
  ) {
    this.#from = from;
    this.#unpacking = unpacking;
  }

  /** The offset after the batch's last offset. */
  get nextOffset(): Offset {
    return this.batch.nextOffset;
  }

  /** The size on the wire, whether or not the batch is compressed. */
  get sizeBytes(): number {
    return this.batch.sizeBytes;
  }

  /** Yields the records, decoding each on demand. Throws FetchError like {@link BatchReader.next}. */
  *records(): Generator<FetchedRecord, void, void> {
    const reader = this.reader();
    for (let record = reader.next(); record !== undefined; record = reader.next()) yield record;
  }

  /** Returns a reader, which avoids the overhead of a generator. */
  reader(): BatchReader {
    return new BatchReader(this, this.#from);
  }

  /**
   * Returns the decompressed record bytes. Throws FetchError CORRUPT_MESSAGE, UNSUPPORTED_COMPRESSION_TYPE, or
   * MESSAGE_TOO_LARGE if the batch exceeds the decompression limit.
   */
  recordBytes(): Uint8Array {
    if (this.#bytes !== undefined) return this.#bytes;
    const { codecs, decompressedBytesMax } = this.#unpacking;
    try {
      return (this.#bytes = this.batch.recordBytes(codecs, decompressedBytesMax));
    } catch (reason) {
      throw this.broken(reason, Math.max(this.#from, this.batch.baseOffset));
    }
  }

  /**
   * @internal Copies the records from the offset `from` on into an uncompressed batch without a checksum, as far as they
   * fit into `maxBytes`. `omittedFrom` is the offset of the first one that does not. Throws like {@link BatchReader.next}.
   */
  excerpt(from: number, maxBytes: number): { copy: FetchedBatch | undefined; omittedFrom: number | undefined } {
    const records = this.recordBytes();
    const cursor = new RecordCursor(this.batch, records);
    let [start, end, count] = [0, 0, 0];
    let omittedFrom: number | undefined;
    try {
      while (omittedFrom === undefined && cursor.next()) {
        if (cursor.offset < from) start = end = cursor.end;
        else if (cursor.end - start > maxBytes) omittedFrom = cursor.offset;
        else [end, count] = [cursor.end, count + 1];
      }
    } catch (reason) {
      throw this.broken(reason, from);
    }
    if (count === 0) return { copy: undefined, omittedFrom };
    const bytes = new Uint8Array(BATCH_HEADER_BYTES + end - start);
    bytes.set(this.batch.bytes.subarray(0, BATCH_HEADER_BYTES));
    bytes.set(records.subarray(start, end), BATCH_HEADER_BYTES);
    sealBatchSubset(bytes, count, () => 0);
    const copy = new FetchedBatch(this.topic, this.partition, RecordBatch.parse(bytes), from, this.#unpacking);
    return { copy, omittedFrom };
  }

  /** Converts a decoding error in this batch to a FetchError. `position` is the first offset that was not read. */
  broken(reason: unknown, position: number): unknown {
    if (!(reason instanceof ApiError)) return reason;
    const { topic, partition, nextOffset } = this;
    // A batch whose codec is missing is intact, so skipping it would lose its records.
    const isIntact = reason.code === 'UNSUPPORTED_COMPRESSION_TYPE';
    return new FetchError(
      reason.code as KafkaErrorName,
      { topic, partition, position, nextOffset },
      `cannot be read at offset ${position}: ${reason.detail}`,
      { ...(!isIntact && { advice: `seek to ${nextOffset} to skip this batch` }), cause: reason },
    );
  }
}

/** Reads the records of a batch sequentially. */
export class BatchReader {
  readonly #batch: FetchedBatch;
  #from: number;
  #cursor: RecordCursor | undefined;

  constructor(batch: FetchedBatch, from: number) {
    this.#batch = batch;
    this.#from = from;
  }

  /**
   * Returns the next record, or undefined after the last. Throws a FetchError with the offset if the batch cannot be
   * decompressed or a record is corrupt, and throws it again on every later call.
   */
  next(): FetchedRecord | undefined {
    const batch = this.#batch;
    const cursor = (this.#cursor ??= new RecordCursor(batch.batch, batch.recordBytes()));
    try {
      while (cursor.next()) {
        if (cursor.offset < this.#from) continue;
        this.#from = cursor.offset + 1;
        return new FetchedRecord(batch.topic, batch.partition, cursor);
      }
    } catch (reason) {
      throw batch.broken(reason, Math.max(this.#from, batch.batch.baseOffset));
    }
    return undefined;
  }
}

retainHiddenClass(new BatchReader(FetchedBatch.prototype, 0));
