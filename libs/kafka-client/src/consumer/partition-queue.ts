import type { BatchReader, FetchedBatch } from './fetched-batch.js';
import type { FetchedPartition } from './fetched-partition.js';
import type { FetchedRecord } from './fetched-record.js';

/**
 * A partition's records that were fetched but not yet returned. The consumer's position is the next record to return;
 * the fetcher's position is ahead of it.
 */
export class PartitionQueue {
  /** The next offset to return. */
  position: number;
  /** The leader epoch of the preceding record; -1 if unknown. */
  leaderEpoch: number;
  /** Every returned record below this offset has been processed. */
  processed: number;
  processedEpoch: number;
  /** The last offset that this consumer knows to be committed. */
  committed = -1;
  isPaused = false;
  /** Records are withheld while the listener handles the partition's assignment or revocation. */
  isWithheld = false;
  /** A record could not be read. The partition is stopped until the next seek. */
  isFailed = false;
  /** Set while a handler of `Consumer.each` runs for one of its records. It never rejects. */
  handling: Promise<void> | undefined;
  readonly #fetched: Pick<FetchedPartition, 'batches' | 'nextOffset'>[] = [];
  #batches: readonly FetchedBatch[] = [];
  #next = 0;
  #reader: BatchReader | undefined;

  constructor(
    readonly topic: string,
    readonly partition: number,
    position: number,
    leaderEpoch: number,
    private readonly drained: (queue: PartitionQueue, bytes: number) => void,
  ) {
    this.position = position;
    this.processed = position;
    this.leaderEpoch = leaderEpoch;
    this.processedEpoch = leaderEpoch;
  }

  /** Whether the queue may have a record to return. */
  get isReady(): boolean {
    return this.#fetched.length > 0 && !this.isPaused && !this.isWithheld && !this.isFailed;
  }

  push(fetched: FetchedPartition): void {
    this.#fetched.push(fetched);
    if (this.#fetched.length === 1) this.#open();
  }

  /** Moves the position forward once the buffered records have been returned. */
  skipTo(nextOffset: number): void {
    this.#fetched.push({ batches: [], nextOffset });
    if (this.#fetched.length === 1) this.#open();
  }

  /** Returns the next record, if there is one. Throws FetchError if it cannot be read. */
  next(): FetchedRecord | undefined {
    while (this.#fetched.length > 0) {
      const batch = this.#batches[this.#next];
      if (batch === undefined) {
        this.#close();
        continue;
      }
      this.#reader ??= batch.reader();
      const record = this.#reader.next();
      if (record !== undefined) {
        this.position = record.offset + 1;
        this.leaderEpoch = batch.batch.leaderEpoch;
        return record;
      }
      this.#reader = undefined;
      this.#next += 1;
      if (batch.nextOffset > this.position) this.position = batch.nextOffset;
      this.drained(this, batch.sizeBytes);
      if (this.#next === this.#batches.length) this.#close();
    }
    return undefined;
  }

  /** Marks the returned records as processed. */
  markProcessed(): void {
    this.processed = this.position;
    this.processedEpoch = this.leaderEpoch;
  }

  /** Discards buffered records. The fetcher's own `seek` has already counted them as drained. */
  moveTo(position: number, leaderEpoch: number): void {
    this.#fetched.length = 0;
    this.#batches = [];
    this.#reader = undefined;
    this.#next = 0;
    this.isFailed = false;
    this.position = position;
    this.leaderEpoch = leaderEpoch;
    this.markProcessed();
  }

  /** A response without visible records still advances the position, because control batches use offsets. */
  #open(): void {
    const [first] = this.#fetched;
    this.#batches = first?.batches ?? [];
    this.#next = 0;
    if (first !== undefined && first.batches.length === 0) this.#close();
  }

  #close(): void {
    const fetched = this.#fetched.shift();
    if (fetched !== undefined && fetched.nextOffset > this.position) {
      if (this.processed === this.position) this.processed = fetched.nextOffset;
      this.position = fetched.nextOffset;
    }
    this.#open();
  }
}
