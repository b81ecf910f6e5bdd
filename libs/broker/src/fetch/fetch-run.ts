import { soon } from '@trunkline/kernel';
import { type Delayed, Waiting, type WaitingConnection } from '../replica/delayed.js';
import type { MemoryBudget } from '../server/memory-budget.js';
import type { RequestContext } from '../server/request-context.js';
import type { FetchPartition } from './fetch-partition.js';
import { PARKED_PARTITION_BYTES, type ParkedFetches } from './parked-fetches.js';
import { type FindPartition, type Reader, Reading } from './reading.js';

/** The parameters that apply to all partitions of a fetch. */
export interface FetchWishes {
  readonly maxWaitMs: number;
  /** Respond only when this many bytes are available, or after `maxWaitMs`. */
  readonly minBytes: number;
  /** The limit on the records of the whole response. A single larger batch is still returned. */
  readonly bytesMax: number;
  readonly reader: Reader;
}

/** The dependencies that all fetches share. */
export interface FetchServices {
  readonly find: FindPartition;
  readonly delayed: Delayed;
  /** The budget of unsent responses. A fetch stays within what is left, but returns at least one batch. */
  readonly memory: MemoryBudget;
  /** Default: parked fetches may watch any number of partitions. */
  readonly parked?: ParkedFetches;
}

/**
 * One fetch, from its first read to its response (KIP-74, Kafka's DelayedFetch).
 *
 * It reads every partition, and completes if it finds enough bytes, a new error or a divergence. Otherwise it parks and
 * watches its partitions, counting the bytes that become committed. The append that reaches `minBytes` triggers a
 * second read and the response, in the same tick.
 */
export class FetchRun extends Waiting {
  readonly #readings: readonly Reading[];
  #readableBytes = 0;
  #answer: ((readings: readonly Reading[] | Promise<readonly Reading[]>) => void) | undefined;

  constructor(
    partitions: readonly FetchPartition[],
    private readonly wishes: FetchWishes,
    private readonly services: FetchServices,
    private readonly connection: WaitingConnection & Pick<RequestContext, 'heapBytes'>,
  ) {
    super();
    this.#readings = partitions.map((of) => new Reading(of, wishes.reader, this.#moved));
  }

  /** Returns the results in partition order: immediately, when there is something to return, or after `maxWaitMs`. */
  run(): readonly Reading[] | Promise<readonly Reading[]> {
    const waits = this.#readAll(false);
    return waits === undefined ? this.#decide() : waits.then(() => this.#decide());
  }

  /** A request that repeats or forgets partitions holds more than it watches, and counts by its size. */
  get partitionCount(): number {
    return Math.max(this.#readings.length, Math.floor((this.connection.heapBytes ?? 0) / PARKED_PARTITION_BYTES));
  }

  expire(): void {
    this.#finish();
  }

  stop(): void {
    if (this.leave()) this.#finish();
  }

  abandon(): void {
    this.#unwatch();
    this.#answer?.(this.#readings);
  }

  #decide(): readonly Reading[] | Promise<readonly Reading[]> {
    if (this.wishes.maxWaitMs <= 0 || this.#readings.length === 0 || this.#hasNews()) return this.#readings;
    // Records may have arrived during the disk read, before the partitions were watched.
    for (const reading of this.#readings) this.#count(reading);
    if (this.#readings.some(({ isStale }) => isStale) || this.#isEnough()) return this.#readAgain();
    return this.#park();
  }

  #hasNews(): boolean {
    let bytes = 0;
    for (const reading of this.#readings) {
      const { errorCode, of } = reading;
      if (errorCode !== 0 && !of.knowsError(errorCode)) return true;
      if (reading.diverges || reading.preferredReadReplica >= 0 || reading.isWord) return true;
      bytes += reading.sizeBytes;
    }
    return bytes >= this.#minBytes;
  }

  get #minBytes(): number {
    return Math.min(this.wishes.minBytes, this.wishes.bytesMax);
  }

  #isEnough(): boolean {
    return this.#readableBytes >= this.#minBytes;
  }

  #park(): readonly Reading[] | Promise<readonly Reading[]> {
    // Wait no longer than the shortest throttle, so that the throttled partition is read again in time.
    const waitMs = this.#readings.reduce(
      (leastMs, { throttledMs }) => (throttledMs > 0 ? Math.min(leastMs, throttledMs) : leastMs),
      this.wishes.maxWaitMs,
    );
    if (!this.services.delayed.enter(this, waitMs, this.connection)) return this.#readings;
    const isFollower = this.wishes.reader.replica !== undefined;
    for (const reading of this.#readings) reading.partition?.watch(reading, isFollower);
    this.services.parked?.add(this);
    return new Promise((resolve) => (this.#answer = resolve));
  }

  /** Responds after the current tick's appends, so that one response includes all of them. */
  readonly #moved = (reading: Reading): void => {
    if (!reading.isStale && !reading.isWord) {
      this.#count(reading);
      if (!this.#isEnough()) return;
    }
    if (this.leave()) soon(() => this.#finish());
  };

  #count(reading: Reading): void {
    const { readableBytes } = reading;
    this.#readableBytes += readableBytes - reading.countedBytes;
    reading.countedBytes = readableBytes;
  }

  #finish(): void {
    this.#unwatch();
    this.#answer?.(this.#readAgain());
  }

  #unwatch(): void {
    this.services.parked?.remove(this);
    for (const reading of this.#readings) reading.partition?.unwatch(reading);
  }

  #readAgain(): readonly Reading[] | Promise<readonly Reading[]> {
    const waits = this.#readAll(true);
    return waits === undefined ? this.#readings : waits.then(() => this.#readings);
  }

  /** Reserves memory for disk reads. Batches in the tail cache are in memory already. */
  #readAll(again: boolean): Promise<void> | undefined {
    const { memory } = this.services;
    const bytesMax = Math.max(0, Math.min(this.wishes.bytesMax, memory.leftBytes));
    const waits = this.#readFrom(0, bytesMax, true, again);
    if (waits === undefined) return undefined;
    memory.take(bytesMax);
    return waits.finally(() => memory.give(bytesMax));
  }

  /**
   * Reads sequentially, because each partition reduces the budget of the next. Stays synchronous while the data is in
   * memory. With `again`, unchanged partitions are skipped: in a wide fetch, few change while it is parked.
   */
  #readFrom(first: number, bytesMax: number, atLeastOne: boolean, again: boolean): Promise<void> | undefined {
    let left = bytesMax;
    let mayExceed = atLeastOne;
    for (let at = first; at < this.#readings.length; at++) {
      const reading = this.#readings[at]!;
      if (again && reading.isUnchanged) continue;
      const waits = reading.read(this.services.find, { bytesMax: left, atLeastOne: mayExceed });
      if (waits !== undefined) {
        const [leftThen, mayExceedThen] = [left, mayExceed];
        return waits.then(() => {
          const { sizeBytes } = reading;
          return this.#readFrom(at + 1, Math.max(0, leftThen - sizeBytes), mayExceedThen && sizeBytes === 0, again);
        });
      }
      if (reading.sizeBytes > 0) {
        left = Math.max(0, left - reading.sizeBytes);
        mayExceed = false;
      }
    }
    return undefined;
  }
}
