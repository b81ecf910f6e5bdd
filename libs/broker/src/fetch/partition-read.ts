import { ApiError, epoch, type NodeId, type Offset } from '@trunkline/kernel';
import type { AbortedTransaction, CommittedRead, LogRead } from '@trunkline/broker-log';
import { errorCode, type ErrorName } from '@trunkline/kafka-protocol';
import { NO_EPOCH, type Partition } from '../replica/partition.js';
import type { PartitionWatcher } from '../replica/partition-types.js';
import type { ReplicaFlow } from '../replica/throttle/replica-flow.js';
import type { FetchPartition, PartitionFetchResult } from './fetch-partition.js';

/** Looks up a partition, or returns the error for it. */
export type FindPartition = (of: FetchPartition) => Partition | ErrorName;

/** A follower that fetches from its leader. */
export interface FetchingReplica {
  readonly id: NodeId;
  /** The follower's broker epoch; -1 if it gave none. */
  readonly brokerEpoch: bigint;
  /** The replication traffic from this node to followers. */
  readonly flow: ReplicaFlow;
}

/** The consumer or follower that sent a fetch. */
export interface Reader {
  readonly readCommitted: boolean;
  /** The client does not support fetching from followers (before Fetch 11). */
  readonly leaderOnly: boolean;
  readonly replica: FetchingReplica | undefined;
  /** A nearer replica that the client should read (KIP-392), or undefined to read here. */
  readonly nearest: (partition: Partition, fetchOffset: Offset) => NodeId | undefined;
}

/** The limit on one read of a partition. */
export interface ReadBudget {
  readonly bytesMax: number;
  /** The first batch may exceed `bytesMax` (KIP-74). */
  readonly atLeastOne: boolean;
}

type Batches = LogRead & Partial<CommittedRead>;

const UNKNOWN = -1;
const NO_CHUNKS: readonly Uint8Array[] = [];
const NONE_ABORTED: readonly AbortedTransaction[] = [];

/** The result of a fetch for one partition. While the fetch is parked, it tracks how much more has become readable. */
export class PartitionRead implements PartitionFetchResult, PartitionWatcher {
  errorCode = 0;
  highWatermark = UNKNOWN;
  lastStableOffset = UNKNOWN;
  logStartOffset = UNKNOWN;
  chunks = NO_CHUNKS;
  sizeBytes = 0;
  /** The offset after the batches. Valid only if there are any. */
  nextOffset = UNKNOWN as Offset;
  /** The aborted transactions among the batches, for `read_committed`. */
  aborted = NONE_ABORTED;
  /** Where the client's log diverges from this one (KIP-320, KIP-595). */
  diverging: { readonly epoch: number; readonly endOffset: number } | undefined;
  preferredReadReplica = UNKNOWN;
  /** Undefined if the partition was not found. */
  partition: Partition | undefined;
  /** If positive, nothing was read because the replication throttle applies for this long (KIP-73). */
  throttledMs = 0;
  /** The bytes of this partition that the fetch has counted towards `minBytes`. */
  countedBytes = 0;
  #ended: ApiError | undefined;
  #committedBytes = 0;
  #leaderEpoch = UNKNOWN;
  /** The log end offset at the time of the read, for followers. */
  #endOffset = UNKNOWN;
  #isRecorded = false;

  constructor(
    readonly of: FetchPartition,
    private readonly reader: Reader,
    private readonly onMoved: (partitionRead: PartitionRead) => void,
  ) {}

  get diverges(): boolean {
    return this.diverging !== undefined;
  }

  /** Whether the partition has changed leader, failed or been deleted since the read. A new read reports which. */
  get isStale(): boolean {
    const { partition } = this;
    return partition !== undefined && (partition.ended !== this.#ended || partition.leaderEpoch !== this.#leaderEpoch);
  }

  /** Whether the read found nothing, and a new read would give the same result. */
  get isUnchanged(): boolean {
    const { partition } = this;
    return (
      partition !== undefined &&
      this.errorCode === 0 &&
      this.sizeBytes === 0 &&
      this.throttledMs === 0 &&
      this.diverging === undefined &&
      partition.highWatermark === this.highWatermark &&
      (!this.reader.readCommitted || partition.lastStableOffset === this.lastStableOffset) &&
      partition.log.startOffset === this.logStartOffset &&
      (this.reader.replica === undefined || partition.log.endOffset === this.#endOffset) &&
      !this.isStale
    );
  }

  /**
   * Whether a follower needs a response now: the partition is new to it, or the awaited watermark or the log start has
   * moved.
   */
  get isUrgent(): boolean {
    const { partition, of } = this;
    if (this.reader.replica === undefined || partition === undefined || this.errorCode !== 0) return false;
    if (of.isUnsent || partition.highWatermark > of.knownWatermark) return true;
    return partition.log.startOffset > of.logStartOffset && of.logStartOffset >= 0;
  }

  /** The bytes that a read would return now, for `min_bytes`. Capped at the client's limit for the partition. */
  get readableBytes(): number {
    const { partition } = this;
    if (partition === undefined || this.throttledMs > 0) return this.sizeBytes;
    if (this.reader.replica !== undefined) {
      // Followers take any new data, so the bytes above the watermark are not counted exactly.
      return partition.log.endOffset > this.#endOffset ? Math.max(this.of.bytesMax, 1) : this.sizeBytes;
    }
    if (partition.highWatermark <= this.of.fetchOffset) return this.sizeBytes;
    if (this.reader.readCommitted) {
      if (partition.lastStableOffset <= Math.max(this.lastStableOffset, this.of.fetchOffset)) return this.sizeBytes;
      // The bytes that a transaction held back at the time of the read are not known, so they count as enough.
      if (this.lastStableOffset < this.highWatermark) return Math.max(this.of.bytesMax, this.sizeBytes, 1);
    }
    const bytes = this.sizeBytes + partition.committedBytes - this.#committedBytes;
    return Math.min(bytes, Math.max(this.of.bytesMax, this.sizeBytes, 1));
  }

  /** Whether the client knows this empty result, and a consumer's new read would neither fail nor be redirected. */
  isIdle(find: FindPartition): boolean {
    const { partition, of, reader } = this;
    if (partition === undefined || !this.isUnchanged || of.mustSend(this) || find(of) !== partition) return false;
    try {
      this.#requireRole(partition);
      partition.mustNotBeIsolated();
    } catch (reason) {
      if (reason instanceof ApiError) return false;
      throw reason;
    }
    return !partition.isLeader || reader.nearest(partition, of.fetchOffset) === undefined;
  }

  /** Reads the partition. Returns a promise if the disk is needed. A failure becomes `errorCode`. */
  read(find: FindPartition, budget: ReadBudget): Promise<void> | undefined {
    this.#clear();
    const found = find(this.of);
    if (typeof found === 'string') {
      this.errorCode = errorCode(found);
      return undefined;
    }
    this.partition = found;
    this.#ended = found.ended;
    this.#leaderEpoch = found.leaderEpoch;
    this.#committedBytes = found.committedBytes;
    try {
      const read = this.#readFrom(found, budget);
      if (!(read instanceof Promise)) return this.#store(read);
      return read.then(
        (timeout) => this.#store(timeout),
        (reason: unknown) => this.#fail(reason),
      );
    } catch (reason) {
      return this.#fail(reason);
    }
  }

  moved(): void {
    this.onMoved(this);
  }

  #requireRole(partition: Partition): void {
    const { of, reader } = this;
    const leaderEpoch = Math.max(of.currentLeaderEpoch, NO_EPOCH); // As in Kafka, any negative epoch means none.
    if (reader.leaderOnly || reader.replica !== undefined) partition.mustLead(leaderEpoch);
    else partition.mustServe(leaderEpoch);
  }

  #readFrom(partition: Partition, budget: ReadBudget): Batches | Promise<Batches> | undefined {
    const { of, reader } = this;
    this.#requireRole(partition);
    this.#captureOffsets(partition);
    if (of.lastFetchedEpoch !== UNKNOWN && this.#checkDivergence(partition)) return undefined;
    if (reader.replica !== undefined) this.#recordFollowerFetch(partition, reader.replica);
    else {
      if (of.fetchOffset >= this.lastStableOffset && (reader.readCommitted || of.fetchOffset >= this.highWatermark)) {
        partition.mustNotBeIsolated(); // What is committed stays readable.
      }
      const nearest = partition.isLeader ? reader.nearest(partition, of.fetchOffset) : undefined;
      if (nearest !== undefined) {
        this.preferredReadReplica = nearest;
        return undefined;
      }
    }
    const bytesMax = Math.max(0, Math.min(of.bytesMax, budget.bytesMax, this.#allowedBytes(partition)));
    if (this.throttledMs > 0) return undefined;
    if (reader.readCommitted && reader.replica === undefined) {
      return partition.readCommitted(of.fetchOffset, bytesMax, budget.atLeastOne);
    }
    return partition.read(of.fetchOffset, this.#readLimit(partition), bytesMax, budget.atLeastOne);
  }

  /** The bytes that an out-of-sync follower may read from a throttled partition now (KIP-73). */
  #allowedBytes(partition: Partition): number {
    const { replica } = this.reader;
    if (replica?.flow.throttles(partition) !== true || partition.isr.includes(replica.id)) return Infinity;
    this.throttledMs = replica.flow.restMs(partition);
    return replica.flow.leftBytes(partition);
  }

  #captureOffsets(partition: Partition): void {
    this.highWatermark = partition.highWatermark;
    this.lastStableOffset = partition.lastStableOffset;
    this.logStartOffset = partition.log.startOffset;
    this.#endOffset = partition.log.endOffset;
  }

  #readLimit({ log, highWatermark }: Partition): Offset {
    if (this.reader.replica !== undefined) return log.endOffset; // Followers sync in parallel with the leader.
    return highWatermark;
  }

  /**
   * Records the follower's position before the read, so that the watermark and its waiters advance in the same tick.
   */
  #recordFollowerFetch(partition: Partition, { id, brokerEpoch }: FetchingReplica): void {
    const { fetchOffset, logStartOffset } = this.of;
    partition.mustHold(fetchOffset);
    if (this.#isRecorded) return; // A second read of the same fetch says nothing new about the follower.
    this.#isRecorded = true;
    partition.followerFetched({ replica: id, brokerEpoch, endOffset: fetchOffset, startOffset: logStartOffset });
    this.#captureOffsets(partition);
  }

  /** Whether the client's log has diverged from this one. If so, the client must truncate before it gets data. */
  #checkDivergence({ log, name }: Partition): boolean {
    const { fetchOffset, lastFetchedEpoch } = this.of;
    const end = log.endOffsetForEpoch(epoch(lastFetchedEpoch));
    if (end === undefined || fetchOffset < log.startOffset) {
      throw new ApiError(
        'OFFSET_OUT_OF_RANGE',
        `${name} has no leader epoch ${lastFetchedEpoch} at offset ${fetchOffset}`,
      );
    }
    if (end.epoch >= lastFetchedEpoch && end.endOffset >= fetchOffset) return false;
    this.diverging = { epoch: end.epoch, endOffset: end.endOffset };
    return true;
  }

  #store(read: Batches | undefined): undefined {
    if (read === undefined) return undefined;
    this.chunks = read.chunks;
    this.sizeBytes = read.sizeBytes;
    this.nextOffset = read.nextOffset;
    this.aborted = read.aborted ?? NONE_ABORTED;
    return undefined;
  }

  #fail(reason: unknown): undefined {
    if (!(reason instanceof ApiError)) throw reason;
    this.#clear();
    this.errorCode = errorCode(reason.code);
    return undefined;
  }

  #clear(): void {
    this.errorCode = 0;
    this.highWatermark = this.lastStableOffset = this.logStartOffset = UNKNOWN as Offset;
    this.chunks = NO_CHUNKS;
    this.sizeBytes = 0;
    this.aborted = NONE_ABORTED;
    this.diverging = undefined;
    this.preferredReadReplica = UNKNOWN;
    this.throttledMs = 0;
  }
}
