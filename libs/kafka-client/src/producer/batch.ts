import {
  BATCH_HEADER_BYTES,
  BatchBuilder,
  type BatchOptions,
  type ProducerStamp,
  RecordBatch,
  restamped,
} from '@trunkline/kafka-records';
import type { KafkaError } from '../error.js';
import type { ProducerHeader, SendCallback } from './producer-record.js';

export const NO_STAMP: ProducerStamp = { producerId: -1n, producerEpoch: -1, baseSequence: -1 };

/** Shared by all empty batches and never pushed to. */
const NO_CALLBACKS: SendCallback[] = [];
const NO_TIMESTAMPS: number[] = [];

/** Counts down as batches complete; a flush waits on one. */
export interface Latch {
  remaining: number;
  ended(): void;
}

/**
 * Records of one partition that are sent together, and their callbacks.
 *
 * Records are encoded as they are added. The batch is built on its first send, and retries reuse the same bytes; a new
 * producer ID, epoch or sequence costs one copy and one checksum. A record is encoded again only if its batch is split.
 */
export class ProducerBatch {
  #builder: BatchBuilder | undefined;
  #bytes: Uint8Array | undefined;
  #stamp: ProducerStamp = NO_STAMP;
  #callbacks = NO_CALLBACKS;
  #timestamps = NO_TIMESTAMPS;
  recordCount = 0;
  /** The estimated size of its records, which counts against the buffer limit. */
  bufferBytes = 0;
  /** The sequence number of its first record, modulo 2^31; -1 before the first send. */
  baseSequence = -1;
  /** How often it has been sent. */
  attempts = 0;
  /** Its position, from 1, among the batches that its partition has sent. */
  sendOrder = 0;
  /** The leader epoch in the metadata when it was last sent. */
  leaderEpoch = -1;
  /** Whether it is awaiting a response. */
  isInFlight = false;
  /** Whether an attempt got no response, or a response after which the batch may still have been written. */
  isUncertain = false;
  /** Whether its callbacks have already been failed, although it may still be in flight. */
  isAbandoned = false;
  /** Whether it skips `lingerMs`. */
  isUrgent = false;
  /** Whether its sequence changed after it was sent. */
  wasRenumbered = false;
  /** The last failure, which a timeout error includes. */
  lastError: KafkaError | undefined;
  /** Its node in the list of incomplete batches; undefined once it is complete. */
  node: object | undefined;
  /** The batches that it was split into. */
  parts: readonly ProducerBatch[] | undefined;
  /** The latches that wait for it: those of flushes and of the batch that it was split from. */
  latches: Latch[] | undefined;

  constructor(
    private readonly batchOptions: BatchOptions,
    readonly createdMs: number,
    /** That of its latest record. */
    public deadlineMs: number,
  ) {
    this.#builder = new BatchBuilder(batchOptions);
  }

  /** The uncompressed size while the batch is open, and the size on the wire afterwards. */
  get sizeBytes(): number {
    return this.#bytes?.byteLength ?? this.#builder?.sizeBytes ?? 0;
  }

  get isOpen(): boolean {
    return this.#builder !== undefined;
  }

  add(
    key: Uint8Array | null,
    value: Uint8Array | null,
    headers: readonly ProducerHeader[],
    timestampMs: number,
    settled: SendCallback,
  ): void {
    this.#builder!.append(key, value, headers, timestampMs);
    this.recordCount += 1;
    // An array literal allocates one slot, while the first push onto an empty array allocates seventeen.
    if (this.recordCount === 1) {
      this.#callbacks = [settled];
      this.#timestamps = [timestampMs];
      return;
    }
    this.#callbacks.push(settled);
    this.#timestamps.push(timestampMs);
  }

  /** Returns the encoded batch with this producer ID, epoch and sequence. No record can be added afterwards. */
  bytes(producerId: bigint, producerEpoch: number, baseSequence: number): Uint8Array {
    const last = this.#stamp;
    if (this.#bytes === undefined) {
      this.#stamp = { producerId, producerEpoch, baseSequence };
      this.#bytes = this.#builder!.build(this.#stamp);
      this.#builder = undefined;
    } else if (
      last.baseSequence !== baseSequence ||
      last.producerEpoch !== producerEpoch ||
      last.producerId !== producerId
    ) {
      this.#stamp = { producerId, producerEpoch, baseSequence };
      this.#bytes = restamped(this.#bytes, this.#stamp, this.batchOptions.crc32c);
    }
    return this.#bytes;
  }

  /** Invokes every record's callback. `appendTimeMs` is -1 if the records keep their own timestamps. */
  settle(
    error: KafkaError | undefined,
    partition: number,
    baseOffset: number,
    appendTimeMs: number,
    areJobsAdded = false,
  ): void {
    const callbacks = this.#callbacks;
    const timestamps = this.#timestamps;
    this.#callbacks = NO_CALLBACKS;
    this.#timestamps = NO_TIMESTAMPS;
    for (let index = 0; index < callbacks.length; index++) {
      const timestampMs = appendTimeMs < 0 ? timestamps[index]! : appendTimeMs;
      callbacks[index]!(error, partition, baseOffset < 0 ? -1 : baseOffset + index, timestampMs, areJobsAdded);
    }
  }

  /** Fails each record with its own error. */
  settleEach(errorOf: (index: number) => KafkaError, partition: number): void {
    const callbacks = this.#callbacks;
    const timestamps = this.#timestamps;
    this.#callbacks = NO_CALLBACKS;
    this.#timestamps = NO_TIMESTAMPS;
    for (let index = 0; index < callbacks.length; index++) {
      callbacks[index]!(errorOf(index), partition, -1, timestamps[index]!);
    }
  }

  /** Splits the batch into two of similar size, in order. It must have two or more records and have been sent. */
  split(): readonly [ProducerBatch, ProducerBatch] {
    const { batchOptions, createdMs, deadlineMs } = this;
    const halves = [
      new ProducerBatch(batchOptions, createdMs, deadlineMs),
      new ProducerBatch(batchOptions, createdMs, deadlineMs),
    ] as const;
    const batch = RecordBatch.parse(this.#bytes!);
    const half = batch.recordBytes(batchOptions.codecs, DECOMPRESSED_BYTES_MAX).byteLength / 2;
    const count = this.recordCount;
    let index = 0;
    for (const { key, value, headers } of batch.records(batchOptions.codecs, DECOMPRESSED_BYTES_MAX)) {
      const [first, second] = halves;
      const isFirst =
        index === 0 || (index < count - 1 && second.recordCount === 0 && first.sizeBytes - BATCH_HEADER_BYTES < half);
      (isFirst ? first : second).add(key, value, headers, this.#timestamps[index]!, this.#callbacks[index]!);
      index += 1;
    }
    const [first, second] = halves;
    first.bufferBytes = Math.floor((this.bufferBytes * first.recordCount) / count);
    second.bufferBytes = this.bufferBytes - first.bufferBytes;
    if (this.baseSequence >= 0) {
      first.baseSequence = this.baseSequence;
      second.baseSequence = sequenceAfter(this.baseSequence, first.recordCount);
    }
    this.#callbacks = NO_CALLBACKS;
    this.#timestamps = NO_TIMESTAMPS;
    return halves;
  }
}

/** The batch is our own and trusted, so this only needs to exceed the largest size that the options allow. */
const DECOMPRESSED_BYTES_MAX = 2 ** 29;
const SEQUENCES = 2 ** 31;

/** Returns the sequence number `count` records later, wrapping from 2147483647 to 0. */
export function sequenceAfter(sequence: number, count: number): number {
  return (sequence + count) % SEQUENCES;
}
