import { soon } from '@trunkline/kernel';
import { type Purgatory, DelayedRequest, type WaitingConnection } from '../replica/purgatory.js';
import type { MemoryBudget } from '../server/memory-budget.js';
import type { RequestContext } from '../server/request-context.js';
import type { FetchPartition } from './fetch-partition.js';
import { type ParkedFetches } from './parked-fetches.js';
import { PARKED_PARTITION_BYTES } from '../config/resource-limits.js';
import { type FindPartition, type Reader, PartitionRead } from './partition-read.js';

/** The parameters that apply to all partitions of a fetch. */
export interface FetchParams {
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
  readonly delayed: Purgatory;
  /** The budget of unsent responses. A fetch stays within what is left, but returns at least one batch. */
  readonly memory: MemoryBudget;
  /** Default: parked fetches may watch any number of partitions. */
  readonly parked?: ParkedFetches;
  readonly onParked?: ((fetch: DelayedFetch) => void) | undefined;
}

/** Partitions report what concerns their records. ACLs, log starts and nearer replicas are polled, and less often. */
const SKIPPED_IDLE_CHECKS = 9;

/**
 * One fetch, from its first read to its response (KIP-74, Kafka's DelayedFetch).
 *
 * It reads every partition, and completes if it finds enough bytes, a new error or a divergence. Otherwise it parks and
 * watches its partitions, counting the bytes that become committed. The append that reaches `minBytes` triggers a
 * second read and the response, in the same tick.
 */
export class DelayedFetch extends DelayedRequest {
  readonly #reads: readonly PartitionRead[];
  #readableBytes = 0;
  #checksToSkip = 0;
  #resolve: ((reads: readonly PartitionRead[] | Promise<readonly PartitionRead[]>) => void) | undefined;

  constructor(
    partitions: readonly FetchPartition[],
    private readonly params: FetchParams,
    private readonly services: FetchServices,
    private readonly connection: WaitingConnection & Pick<RequestContext, 'heapBytes'>,
  ) {
    super();
    this.#reads = partitions.map((of) => new PartitionRead(of, params.reader, this.#moved));
  }

  /** Returns the results in partition order: immediately, when there is something to return, or after `maxWaitMs`. */
  run(): readonly PartitionRead[] | Promise<readonly PartitionRead[]> {
    const waits = this.#readAll(false);
    return waits === undefined ? this.#decide() : waits.then(() => this.#decide());
  }

  /** A request that repeats or forgets partitions holds more than it watches, and counts by its size. */
  get partitionCount(): number {
    return Math.max(this.#reads.length, Math.floor((this.connection.heapBytes ?? 0) / PARKED_PARTITION_BYTES));
  }

  /** Whether it is parked, and a new fetch of its session would have nothing to report. Call it periodically. */
  checkIdle(): boolean {
    if (this.list === undefined) return false;
    if (this.#checksToSkip-- > 0) return true;
    this.#checksToSkip = SKIPPED_IDLE_CHECKS;
    return this.#reads.every((partitionRead) => partitionRead.isIdle(this.services.find));
  }

  expire(): void {
    this.#finish();
  }

  stop(): void {
    if (this.leave()) this.#finish();
  }

  abandon(): void {
    this.#unwatch();
    this.#resolve?.(this.#reads);
  }

  #decide(): readonly PartitionRead[] | Promise<readonly PartitionRead[]> {
    if (this.params.maxWaitMs <= 0 || this.#reads.length === 0 || this.#canRespond()) return this.#reads;
    // Records may have arrived during the disk read, before the partitions were watched.
    for (const partitionRead of this.#reads) this.#count(partitionRead);
    if (this.#reads.some(({ isStale }) => isStale) || this.#isEnough()) return this.#readAgain();
    return this.#park();
  }

  #canRespond(): boolean {
    let bytes = 0;
    for (const partitionRead of this.#reads) {
      const { errorCode, of } = partitionRead;
      if (errorCode !== 0 && !of.knowsError(errorCode)) return true;
      if (partitionRead.diverges || partitionRead.preferredReadReplica >= 0 || partitionRead.isUrgent) return true;
      bytes += partitionRead.sizeBytes;
    }
    return bytes >= this.#minBytes();
  }

  #minBytes(): number {
    return Math.min(this.params.minBytes, this.params.bytesMax);
  }

  #isEnough(): boolean {
    return this.#readableBytes >= this.#minBytes();
  }

  #park(): readonly PartitionRead[] | Promise<readonly PartitionRead[]> {
    // Wait no longer than the shortest throttle, so that the throttled partition is read again in time.
    const waitMs = this.#reads.reduce(
      (leastMs, { throttledMs }) => (throttledMs > 0 ? Math.min(leastMs, throttledMs) : leastMs),
      this.params.maxWaitMs,
    );
    if (!this.services.delayed.enter(this, waitMs, this.connection)) return this.#reads;
    const isFollower = this.params.reader.replica !== undefined;
    for (const partitionRead of this.#reads) partitionRead.partition?.watch(partitionRead, isFollower);
    this.services.parked?.add(this);
    this.services.onParked?.(this);
    return new Promise((resolve) => (this.#resolve = resolve));
  }

  /** Responds after the current tick's appends, so that one response includes all of them. */
  readonly #moved = (partitionRead: PartitionRead): void => {
    this.#checksToSkip = 0;
    if (!partitionRead.isStale && !partitionRead.isUrgent) {
      this.#count(partitionRead);
      if (!this.#isEnough()) return;
    }
    if (this.leave()) soon(() => this.#finish());
  };

  #count(partitionRead: PartitionRead): void {
    const { readableBytes } = partitionRead;
    this.#readableBytes += readableBytes - partitionRead.countedBytes;
    partitionRead.countedBytes = readableBytes;
  }

  #finish(): void {
    this.#unwatch();
    this.#resolve?.(this.#readAgain());
  }

  #unwatch(): void {
    this.services.parked?.remove(this);
    for (const partitionRead of this.#reads) partitionRead.partition?.unwatch(partitionRead);
  }

  #readAgain(): readonly PartitionRead[] | Promise<readonly PartitionRead[]> {
    const waits = this.#readAll(true);
    return waits === undefined ? this.#reads : waits.then(() => this.#reads);
  }

  /** Reserves memory for disk reads. Batches in the tail cache are in memory already. */
  #readAll(again: boolean): Promise<void> | undefined {
    const { memory } = this.services;
    const bytesMax = Math.max(0, Math.min(this.params.bytesMax, memory.leftBytes));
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
    for (let at = first; at < this.#reads.length; at++) {
      const partitionRead = this.#reads[at]!;
      if (again && partitionRead.isUnchanged) continue;
      const waits = partitionRead.read(this.services.find, { bytesMax: left, atLeastOne: mayExceed });
      if (waits !== undefined) {
        const [leftThen, mayExceedThen] = [left, mayExceed];
        return waits.then(() => {
          const { sizeBytes } = partitionRead;
          return this.#readFrom(at + 1, Math.max(0, leftThen - sizeBytes), mayExceedThen && sizeBytes === 0, again);
        });
      }
      if (partitionRead.sizeBytes > 0) {
        left = Math.max(0, left - partitionRead.sizeBytes);
        mayExceed = false;
      }
    }
    return undefined;
  }
}
