import { ApiError, type Crc32c, retainHiddenClass } from '@trunkline/kernel';
import {
  BATCH_HEADER_BYTES,
  LOG_OVERHEAD_BYTES,
  RecordBatch,
  batchSizeAt,
  endTransactionMarkerOf,
} from '@trunkline/kafka-records';
import type { KafkaErrorName } from '../../error.js';
import { FetchError } from '../fetch-error.js';
import { FetchedBatch, type DecompressionOptions } from '../fetched-batch.js';

/** An aborted transaction: its producer and its first offset in the partition. */
export interface AbortedTransaction {
  readonly producerId: bigint;
  readonly firstOffset: bigint;
}

export interface ParseOptions extends DecompressionOptions {
  /** Undefined disables checksum verification. */
  readonly crc32c: Crc32c | undefined;
  /** The response's aborted transactions with read_committed. Undefined hides nothing. */
  readonly aborted: readonly AbortedTransaction[] | undefined;
}

/** The batches of one partition in a response. */
export interface ParsedBatches {
  /** The batches with visible records, in order. */
  readonly batches: readonly FetchedBatch[];
  /** The next fetch offset: after the last complete batch, whether or not it had visible records. */
  readonly nextOffset: number;
  /** The leader epoch of the last batch; -1 if there was none. */
  readonly leaderEpoch: number;
  /** The error that stopped parsing, if any. */
  readonly error: FetchError | undefined;
}

/**
 * Splits a partition's data into complete batches from the position on. Control batches and aborted batches are
 * omitted, and a truncated last batch is left for the next fetch. Only headers and checksums are read.
 *
 * Never throws: an error is returned together with the batches before it.
 */
export function parseBatches(
  topic: string,
  partition: number,
  bytes: Uint8Array,
  from: number,
  options: ParseOptions,
): ParsedBatches {
  const parser = new BatchParser(topic, partition, from, options);
  const error = parser.run(bytes);
  const { batches, nextOffset, leaderEpoch } = parser;
  return { batches, nextOffset, leaderEpoch, error };
}

class BatchParser {
  readonly batches: FetchedBatch[] = [];
  nextOffset: number;
  leaderEpoch = -1;
  readonly #aborted: AbortedIndex | undefined;

  constructor(
    readonly topic: string,
    readonly partition: number,
    from: number,
    readonly options: ParseOptions,
  ) {
    this.nextOffset = from;
    const { aborted } = options;
    this.#aborted = aborted === undefined || aborted.length === 0 ? undefined : new AbortedIndex(aborted);
  }

  run(bytes: Uint8Array): FetchError | undefined {
    const from = this.nextOffset;
    let at = 0;
    while (bytes.byteLength - at >= LOG_OVERHEAD_BYTES) {
      const size = batchSizeAt(bytes, at);
      if (size >= BATCH_HEADER_BYTES && size > bytes.byteLength - at) break;
      try {
        this.#take(RecordBatch.parse(bytes, at));
      } catch (reason) {
        if (!(reason instanceof ApiError)) throw reason;
        return this.#failed(reason.code as KafkaErrorName, reason.detail, at, size, bytes);
      }
      at += size;
    }
    if (bytes.byteLength === 0 || this.nextOffset > from) return undefined;
    return this.#failed(
      'PROTOCOL_VIOLATION',
      `${bytes.byteLength} bytes contain no complete batch at or after that offset`,
      0,
      0,
      bytes,
    );
  }

  #take(batch: RecordBatch): void {
    const { nextOffset: before, options } = this;
    const { nextOffset } = batch;
    if (!Number.isSafeInteger(nextOffset)) throw new ApiError('CORRUPT_MESSAGE', `invalid next offset ${nextOffset}`);
    if (batch.lastOffsetDelta < 0)
      throw new ApiError('CORRUPT_MESSAGE', `invalid last offset delta ${batch.lastOffsetDelta}`);
    if (nextOffset <= before) return;
    if (options.crc32c !== undefined && !batch.checksumHolds(options.crc32c)) {
      throw new ApiError('CORRUPT_MESSAGE', 'batch checksum mismatch');
    }
    const isHidden = this.#aborted?.hides(batch) ?? false;
    this.nextOffset = nextOffset;
    this.leaderEpoch = batch.leaderEpoch;
    if (isHidden || batch.isControl || batch.recordCount === 0) return;
    this.batches.push(new FetchedBatch(this.topic, this.partition, batch, before, options));
  }

  #failed(code: KafkaErrorName, why: string, at: number, size: number, bytes: Uint8Array): FetchError {
    const { topic, partition, nextOffset: position } = this;
    const nextOffset = offsetAfter(bytes, at, size, position);
    const advice = nextOffset === undefined ? 'seek to a later offset' : `seek to ${nextOffset} to skip this batch`;
    const location = { topic, partition, position, ...(nextOffset !== undefined && { nextOffset }) };
    return new FetchError(code, location, `cannot be read at offset ${position}: ${why}`, { advice });
  }
}

retainHiddenClass(
  new BatchParser('', 0, 0, { crc32c: undefined, aborted: undefined, codecs: undefined, decompressedBytesMax: 0 }),
);

/** Returns the base offset of the next batch, if the response has it. A corrupt batch's own offsets are untrusted. */
function offsetAfter(bytes: Uint8Array, at: number, size: number, position: number): number | undefined {
  const next = at + size;
  if (size < BATCH_HEADER_BYTES || next + BATCH_HEADER_BYTES > bytes.byteLength) return undefined;
  try {
    const { baseOffset } = RecordBatch.parse(
      bytes.subarray(0, Math.min(bytes.byteLength, next + batchSizeAt(bytes, next))),
      next,
    );
    return baseOffset > position ? baseOffset : undefined;
  } catch {
    return undefined;
  }
}

/** Tracks which batches belong to aborted transactions while a partition's batches are scanned in order. */
class AbortedIndex {
  readonly #sorted: readonly AbortedTransaction[];
  readonly #producers = new Set<bigint>();
  #next = 0;

  constructor(aborted: readonly AbortedTransaction[]) {
    this.#sorted = aborted.toSorted((left, right) => Number(left.firstOffset - right.firstOffset));
  }

  hides(batch: RecordBatch): boolean {
    if (!batch.isTransactional) return false;
    for (; this.#next < this.#sorted.length; this.#next++) {
      const { producerId, firstOffset } = this.#sorted[this.#next]!;
      if (firstOffset > batch.lastOffset) break;
      this.#producers.add(producerId);
    }
    if (this.#producers.size === 0) return false;
    const { producerId } = batch;
    if (!batch.isControl) return this.#producers.has(producerId);
    if (endTransactionMarkerOf(batch)?.type === 'ABORT') this.#producers.delete(producerId);
    return true;
  }
}
