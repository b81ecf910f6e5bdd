import { ApiError, type Compression } from '@trunkline/kernel';
import type { LogRead } from '@trunkline/broker-log';
import { batchesIn, isQueueBatch, type RecordBatch, RecordCursor } from '@trunkline/kafka-records';
import { StoredRecord } from './stored-record.js';

/** Estimates for the position of a record, and for the objects of a batch. */
const RECORD_OVERHEAD_BYTES = 12;
const BATCH_OVERHEAD_BYTES = 200;

/**
 * Random access to the records of one read. A batch is decompressed when its first record is needed. Only the needed
 * records are decoded, because tenants, priorities and kinds make a claim skip the others.
 */
export class LogWindow {
  readonly from: number;
  readonly end: number;
  readonly #batches: readonly RecordBatch[];
  readonly #readBytes: number;
  /** The batch that was used last. */
  #open: { readonly batch: RecordBatch; readonly cursor: RecordCursor; readonly isWrapped: boolean } | undefined;

  constructor(
    { chunks, sizeBytes, nextOffset }: LogRead,
    private readonly compression: Compression,
  ) {
    this.#batches = chunks.flatMap((chunk) => [...batchesIn(chunk)]);
    this.#readBytes = sizeBytes;
    this.from = this.#batches[0]?.baseOffset ?? nextOffset;
    this.end = nextOffset;
  }

  /** The memory that it retains. */
  get sizeBytes(): number {
    const open = this.#open;
    const openBytes =
      open && RECORD_OVERHEAD_BYTES * open.batch.recordCount + (open.batch.isCompressed ? open.cursor.bytes.length : 0);
    return this.#readBytes + BATCH_OVERHEAD_BYTES * this.#batches.length + (openBytes ?? 0);
  }

  has(offset: number): boolean {
    return offset >= this.from && offset < this.end;
  }

  /** Throws ApiError CORRUPT_MESSAGE, or the errors of decompression. */
  recordAt(offset: number): StoredRecord {
    const found = this.#batchOf(offset);
    if (found !== undefined && found !== this.#open?.batch) this.#openBatch(found);
    const open = this.#open;
    // A queue is never compacted, so the offsets of a batch are consecutive.
    if (open?.cursor.seek(offset - open.batch.baseOffset) === true)
      return new StoredRecord(open.cursor, open.isWrapped);
    throw new ApiError('CORRUPT_MESSAGE', `the log has no record at offset ${offset}`);
  }

  #batchOf(offset: number): RecordBatch | undefined {
    const open = this.#open?.batch;
    if (open !== undefined && offset >= open.baseOffset && offset < open.nextOffset) return open;
    let [low, high] = [0, this.#batches.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#batches[middle]!.nextOffset <= offset) low = middle + 1;
      else high = middle;
    }
    return this.#batches[low];
  }

  #openBatch(batch: RecordBatch): void {
    const cursor = new RecordCursor(batch, batch.recordBytes(this.compression));
    this.#open = { batch, cursor, isWrapped: isQueueBatch(batch) };
  }
}
