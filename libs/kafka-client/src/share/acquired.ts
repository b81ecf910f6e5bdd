import { ApiError, type Compression, type Crc32c } from '@trunkline/kernel';
import { batchesIn, type LogRecord, type RecordBatch } from '@trunkline/kafka-records';
import { KafkaError, type KafkaErrorName } from '../error.js';
import { ACKNOWLEDGE } from './share-record.js';

/** An inclusive range of offsets that were acquired together. */
export interface AcquiredRange {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly deliveryCount: number;
}

export interface AcquiredOptions {
  readonly crc32c: Crc32c | undefined;
  readonly compression: Compression | undefined;
  readonly maxBatchBytes: number;
}

/** Receives offsets that yield no record: gaps, and unreadable records that are released. */
export type Skipped = (firstOffset: number, lastOffset: number, type: number) => void;

/**
 * Converts a response's acquired ranges to numbers. Throws PROTOCOL_VIOLATION for inverted, overlapping or unordered
 * ranges and for impossible offsets.
 */
export function acquiredRanges(
  ranges: readonly { readonly firstOffset: bigint; readonly lastOffset: bigint; readonly deliveryCount: number }[],
  about: string,
): readonly AcquiredRange[] {
  let next = 0;
  return ranges.map(({ firstOffset, lastOffset, deliveryCount }) => {
    const range = { firstOffset: Number(firstOffset), lastOffset: Number(lastOffset), deliveryCount };
    const fits = range.firstOffset >= next && range.lastOffset >= range.firstOffset;
    if (!fits || !Number.isSafeInteger(range.lastOffset)) {
      const detail = `invalid acquired range ${firstOffset} to ${lastOffset} after offset ${next - 1}`;
      throw new KafkaError('PROTOCOL_VIOLATION', detail, { about });
    }
    next = range.lastOffset + 1;
    return range;
  });
}

/**
 * Iterates over the acquired records in one partition's response.
 *
 * Records are decompressed and decoded on demand. Acquired offsets without a record (control batches, compacted
 * records) are reported as gaps. The offsets of an unreadable batch are released, so they are redelivered until the
 * group's delivery limit is reached.
 */
export class AcquiredRecords {
  readonly #batches: Iterator<RecordBatch>;
  #records: Iterator<LogRecord> | undefined;
  /** The last offset of the current batch, which bounds what a failure in it releases. */
  #batchEnd = -1;
  #range = 0;
  /** The first acquired offset that has not been returned or skipped. */
  #next: number;
  #ended = false;

  constructor(
    records: Uint8Array,
    readonly ranges: readonly AcquiredRange[],
    readonly options: AcquiredOptions,
    readonly skipped: Skipped,
  ) {
    this.#batches = batchesIn(records);
    this.#next = ranges[0]?.firstOffset ?? 0;
    this.#ended = ranges.length === 0;
  }

  get isDone(): boolean {
    return this.#ended;
  }

  /** Returns the next record and its delivery count, or undefined at the end. Throws for an unreadable batch. */
  next(): { readonly record: LogRecord; readonly deliveryCount: number } | undefined {
    while (!this.#ended) {
      const record = this.#nextRecord();
      if (record === undefined) {
        this.#pass(Infinity, ACKNOWLEDGE.gap);
        return undefined;
      }
      const { offset } = record;
      if (offset < this.#next) continue;
      this.#pass(offset, ACKNOWLEDGE.gap);
      const range = this.ranges[this.#range];
      if (range === undefined || offset !== this.#next) continue;
      this.#advance(offset + 1);
      return { record, deliveryCount: range.deliveryCount };
    }
    return undefined;
  }

  /** Releases every record that has not been returned. */
  release(): void {
    this.#pass(Infinity, ACKNOWLEDGE.release);
  }

  /** Reports the acquired offsets below `until` as skipped with this type. */
  #pass(until: number, type: number): void {
    for (let range = this.ranges[this.#range]; range !== undefined; range = this.ranges[this.#range]) {
      if (range.firstOffset >= until || this.#next >= until) return;
      const last = Math.min(range.lastOffset, until - 1);
      this.skipped(this.#next, last, type);
      this.#advance(last + 1);
    }
    this.#ended = true;
  }

  #advance(next: number): void {
    const range = this.ranges[this.#range]!;
    this.#next = next;
    if (next <= range.lastOffset) return;
    const following = this.ranges[++this.#range];
    if (following === undefined) this.#ended = true;
    else this.#next = following.firstOffset;
  }

  #nextRecord(): LogRecord | undefined {
    for (;;) {
      try {
        const record = this.#records?.next();
        if (record !== undefined && record.done !== true) return record.value;
        if (!this.#openBatch()) return undefined;
      } catch (reason) {
        this.#records = undefined;
        const from = this.#next;
        // Without a valid batch header, the next batch cannot be located.
        this.#pass(this.#batchEnd < 0 ? Infinity : this.#batchEnd + 1, ACKNOWLEDGE.release);
        throw unreadable(reason, from);
      }
    }
  }

  /** Opens the next batch that may contain acquired records. Returns false if there is none. */
  #openBatch(): boolean {
    this.#batchEnd = -1;
    const batch = this.#batches.next();
    this.#records = undefined;
    if (batch.done === true) return false;
    const { isControl, lastOffset } = batch.value;
    if (isControl || lastOffset < this.#next) return true;
    this.#batchEnd = lastOffset;
    const { crc32c, compression, maxBatchBytes } = this.options;
    if (crc32c !== undefined && !batch.value.checksumHolds(crc32c)) {
      throw new ApiError('CORRUPT_MESSAGE', 'batch checksum mismatch');
    }
    this.#records = batch.value.records(compression, maxBatchBytes);
    return true;
  }
}

function unreadable(reason: unknown, offset: number): KafkaError {
  const code = reason instanceof ApiError ? (reason.code as KafkaErrorName) : 'CORRUPT_MESSAGE';
  const detail = reason instanceof Error ? reason.message : String(reason);
  return new KafkaError(code, `the batch at offset ${offset} cannot be read: ${detail}`, {
    cause: reason,
    advice: "its records were released and will be redelivered until the group's delivery limit is reached",
  });
}
