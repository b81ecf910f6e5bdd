import { ApiError, type Compression, type Offset } from '@trunkline/kernel';
import type { LogRead } from '@trunkline/log';
import { batchesIn, headersAt, isQueueBatch, type LogRecord, type RecordBatch, RecordCursor } from '@trunkline/records';

/** A record as it is in the log. */
export interface StoredRecord extends LogRecord {
  /** It is a control record of the job store, whose value wraps a job or a result. */
  readonly isWrapped: boolean;
}

/** The fields that locate a record in its batch: the timestamp, the key, the value and the headers. */
const FIELDS = 6;
const FIELD_BYTES = 8;
const BATCH_OVERHEAD_BYTES = 200;

/** Random access to the records of one read. A batch is decompressed when its first record is needed. */
export class LogWindow {
  readonly from: number;
  readonly end: number;
  readonly #batches: readonly RecordBatch[];
  readonly #readBytes: number;
  /** The batch that was used last. */
  #open: { readonly batch: RecordBatch; readonly body: Uint8Array; readonly fields: number[] } | undefined;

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
    const openBytes = open && FIELD_BYTES * open.fields.length + (open.batch.isCompressed ? open.body.length : 0);
    return this.#readBytes + BATCH_OVERHEAD_BYTES * this.#batches.length + (openBytes ?? 0);
  }

  has(offset: number): boolean {
    return offset >= this.from && offset < this.end;
  }

  /** Throws ApiError CORRUPT_MESSAGE, or the errors of decompression. */
  recordAt(offset: number): StoredRecord {
    const found = this.#batchOf(offset);
    if (found !== undefined && found !== this.#open?.batch) this.#openBatch(found);
    const { batch, body, fields } = this.#open ?? {};
    // A queue is never compacted, so the offsets of a batch are consecutive.
    const at = FIELDS * (offset - (batch?.baseOffset ?? 0));
    if (batch === undefined || body === undefined || fields?.[at] === undefined) {
      throw new ApiError('CORRUPT_MESSAGE', `the log has no record at offset ${offset}`);
    }
    return {
      offset: offset as Offset,
      timestampMs: fields[at],
      key: viewOf(body, fields[at + 1]!, fields[at + 2]!),
      value: viewOf(body, fields[at + 3]!, fields[at + 4]!),
      headers: headersAt(body, fields[at + 5]!),
      isWrapped: isQueueBatch(batch),
    };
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
    const fields: number[] = [];
    for (const at = new RecordCursor(batch, body); at.next();) {
      fields.push(at.timestampMs, at.keyFrom, at.keyBytes, at.valueFrom, at.valueBytes, at.headersAt);
    }
    this.#open = { batch, body, fields };
  }
}

function viewOf(body: Uint8Array, from: number, length: number): Uint8Array | null {
  return length < 0 ? null : body.subarray(from, from + length);
}
