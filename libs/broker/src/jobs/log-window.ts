import { ApiError, type Compression } from '@trunkline/kernel';
import type { LogRead } from '@trunkline/log';
import { batchesIn, isQueueBatch, type RecordBatch, RecordCursor } from '@trunkline/records';
import { StoredRecord } from './stored-record.js';

/** Estimates of the objects for a record and a batch. */
const RECORD_OVERHEAD_BYTES = 130;
const BATCH_OVERHEAD_BYTES = 200;

/** Random access to the records of one read. A batch is decompressed when its first record is needed. */
export class LogWindow {
  readonly from: number;
  readonly end: number;
  readonly #batches: readonly RecordBatch[];
  readonly #readBytes: number;
  /** The batch that was used last. */
  #open: { readonly batch: RecordBatch; readonly body: Uint8Array; readonly records: StoredRecord[] } | undefined;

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
      open && RECORD_OVERHEAD_BYTES * open.records.length + (open.batch.isCompressed ? open.body.length : 0);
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
    const record = open?.records[offset - open.batch.baseOffset];
    if (record === undefined) throw new ApiError('CORRUPT_MESSAGE', `the log has no record at offset ${offset}`);
    return record;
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
    const body = batch.recordBytes(this.compression);
    const isWrapped = isQueueBatch(batch);
    const records: StoredRecord[] = [];
    for (const cursor = new RecordCursor(batch, body); cursor.next();)
      records.push(new StoredRecord(cursor, isWrapped));
    this.#open = { batch, body, records };
  }
}
