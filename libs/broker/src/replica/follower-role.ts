import { ApiError, type Crc32c, type Epoch, type NodeId, type Offset, offset } from '@trunkline/kernel';
import type { Log } from '@trunkline/broker-log';
import { batchesIn, type RecordBatch, trimPlaceholder } from '@trunkline/kafka-records';
import type { SavedEnd } from './saved-end.js';

/** What a follower role needs of its partition. */
export interface FollowingPartition {
  readonly name: string;
  readonly log: Log;
  /** The leader's high watermark, as last seen. */
  readonly leaderWatermark: Offset;
  /** Whether consumers wait here for the watermark to move. */
  readonly isRead: boolean;
  /**
   * Resolves when everything appended is durable according to the flush mode, or when {@link endFlushWaits} is called.
   */
  whenFlushed(): Promise<void>;
  /** Resolves all promises of {@link whenFlushed}. */
  endFlushWaits(): void;
  /** Records that a batch from the leader is in the log. */
  appended(nextOffset: Offset, sizeBytes: number): void;
  /** Records the leader's high watermark. The local one follows it, up to the durable end of the log. */
  updateLeaderWatermark(highWatermark: Offset): void;
  /** Resolves when the log may be truncated to `to` in order to agree with the leader's. */
  beforeTruncation?(to: Offset): Promise<void> | undefined;
  /** Records that the log was truncated to `end`. */
  truncated(end: Offset): void;
}

/** The position from which a follower fetches. */
export interface FollowerPosition {
  readonly fetchOffset: Offset;
  /** The latest leader epoch in this log, or -1. The leader uses it to detect divergence (KIP-595). */
  readonly lastFetchedEpoch: number;
  readonly logStartOffset: Offset;
  /** The known leader watermark if a consumer here waits for it to move; undefined if updates are not urgent. */
  readonly awaitedAbove: Offset | undefined;
}

/** The fields of a leader's response other than the records. */
export interface LeaderOffsets {
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
}

const NO_EPOCH = -1;

/**
 * A replica that follows one leader in one leader epoch. After {@link end} it never touches the log again, so a late
 * response is harmless (KAFKA-13207).
 *
 * Batches are appended unchanged once their checksums are verified. The follower truncates by leader epoch, never to a
 * watermark (KIP-101), and advances its watermark only afterwards (KAFKA-14704).
 *
 * Replicas compact independently, so a new replica could get a value from one leader and miss its tombstone on the next.
 * An initial copy of a compacted log therefore restarts if a leader of a later epoch sends a compacted range. Once the
 * replica has caught up, it is safe: no replica removes a tombstone while another is out of sync.
 */
export class FollowerRole {
  #ended = false;
  #isStalled = false;
  /** The disk operation in progress, which the next role waits for. */
  #work: Promise<void> = Promise.resolve();

  constructor(
    private readonly partition: FollowingPartition,
    readonly leaderId: NodeId,
    readonly leaderEpoch: Epoch,
    private readonly isCompacted: () => boolean = () => false,
    private readonly savedEnd?: SavedEnd,
  ) {}

  get ended(): boolean {
    return this.#ended;
  }

  /** Whether the log did not accept the records of the last response, for example because its disk is full. */
  get isStalled(): boolean {
    return this.#isStalled;
  }

  get position(): FollowerPosition {
    const { log, isRead, leaderWatermark } = this.partition;
    return {
      awaitedAbove: isRead ? leaderWatermark : undefined,
      fetchOffset: log.endOffset,
      lastFetchedEpoch: log.epochForOffset(log.endOffset) ?? NO_EPOCH,
      logStartOffset: log.startOffset,
    };
  }

  /** The offsets between the log end and the last seen leader watermark; 0 if it has caught up. */
  get lag(): number {
    return Math.max(0, this.partition.leaderWatermark - this.partition.log.endOffset);
  }

  /**
   * The next fetch must wait until everything appended is durable. Returns undefined if it is, and otherwise a promise
   * that resolves then or when the role ends.
   */
  whenDurable(): Promise<void> | undefined {
    const { log } = this.partition;
    return this.#ended || log.durableEnd >= log.endOffset ? undefined : this.partition.whenFlushed();
  }

  /** Starts the work that must succeed before the next fetch, if there is any. */
  prepareFetch(): Promise<void> | undefined {
    return this.savedEnd?.saveIfRequired();
  }

  /** Ends the role. Resolves when it has no operation in progress. */
  async end(): Promise<void> {
    this.#ended = true;
    this.partition.endFlushWaits();
    await this.#work.catch(() => {}); // The caller that started the operation gets its error.
  }

  /**
   * Appends what the leader sent. Synchronous unless the log start must move. Throws ApiError CORRUPT_MESSAGE and the
   * log's errors; the batches before the failing one stay appended.
   */
  take(chunks: readonly Uint8Array[], response: LeaderOffsets, crc32c: Crc32c): void | Promise<void> {
    if (this.#ended) return undefined;
    const { log } = this.partition;
    const isBehind = log.endOffset < response.highWatermark;
    if (isBehind && log.startOffset === log.endOffset) {
      if (log.copyEpoch !== this.leaderEpoch && (log.copyEpoch !== undefined || this.isCompacted())) {
        return this.#setCopyEpoch(this.leaderEpoch).then(() => this.#takeCopied(chunks, response, crc32c));
      }
    } else if (isBehind && (log.copyEpoch ?? this.leaderEpoch) !== this.leaderEpoch && hasRemovedRecords(chunks)) {
      return this.#do(() => this.#truncateTo(log.startOffset));
    }
    return this.#takeCopied(chunks, response, crc32c);
  }

  /** Ends an initial copy before the next fetch, which may bring this replica into the ISR. */
  #takeCopied(chunks: readonly Uint8Array[], response: LeaderOffsets, crc32c: Crc32c): void | Promise<void> {
    const { log } = this.partition;
    const taken = this.#take(chunks, response, crc32c);
    if (log.copyEpoch === undefined) return taken;
    const endCopy = (): void | Promise<void> =>
      log.endOffset >= response.highWatermark ? this.#setCopyEpoch(undefined) : undefined;
    return taken === undefined ? endCopy() : taken.then(endCopy);
  }

  #setCopyEpoch(epoch: Epoch | undefined): Promise<void> {
    return this.#do(async ({ log }) => log.setCopyEpoch?.(epoch));
  }

  #take(chunks: readonly Uint8Array[], response: LeaderOffsets, crc32c: Crc32c): void | Promise<void> {
    if (this.#ended) return undefined;
    const { log } = this.partition;
    const first = firstOf(chunks);
    if (first !== undefined && first.baseOffset < log.endOffset) {
      // A leader that does not compact may have copied placeholders, and sends them whole.
      const trimmed = first.checksumHolds(crc32c) ? trimPlaceholder(first, log.endOffset, crc32c) : undefined;
      if (trimmed === undefined) return this.#takeFromInside(first, chunks, response, crc32c);
      return this.#take([trimmed.bytes, chunks[0]!.subarray(first.sizeBytes), ...chunks.slice(1)], response, crc32c);
    }
    this.#isStalled = true;
    try {
      this.#append(chunks, crc32c);
    } finally {
      // A leader between the epoch of these records and the current one may have given this replica other records. An
      // old copy with those would win an election, so a checkpoint must expose it before these can be committed.
      if (first !== undefined && first.leaderEpoch < this.leaderEpoch - 1 && log.endOffset >= response.highWatermark)
        this.savedEnd?.require();
    }
    this.#isStalled = false;
    if (response.logStartOffset > log.startOffset) return this.#moveStart(response);
    this.partition.updateLeaderWatermark(response.highWatermark);
    return undefined;
  }

  /** Truncates a diverged log to where it may agree with the leader's. A few rounds reach agreement (KIP-279). */
  diverged({ epoch, endOffset }: { readonly epoch: Epoch; readonly endOffset: Offset }): Promise<void> {
    const { log } = this.partition;
    const own = log.endOffsetForEpoch(epoch);
    const agreed = own?.epoch === epoch ? Math.min(own.endOffset, endOffset) : (own?.endOffset ?? endOffset);
    return this.truncate(offset(Math.min(agreed, log.endOffset)));
  }

  /** Removes the batch that contains `to`, and everything after it. */
  truncate(to: Offset): Promise<void> {
    return this.#do(async () => {
      await this.partition.beforeTruncation?.(to);
      await this.#truncateTo(to);
    });
  }

  #truncateTo(to: Offset): Promise<void> {
    const { log } = this.partition;
    const truncate = async (): Promise<void> => {
      if (this.#ended) return; // A later leader may have the records.
      await log.truncateTo(to);
      this.partition.truncated(log.endOffset);
    };
    return this.savedEnd?.guardTruncation(to, truncate) ?? truncate();
  }

  /** Restarts the log at the leader's log start, because the leader has deleted the next offset. */
  restart(at: Offset): Promise<void> {
    return this.#do(async ({ log }) => {
      await log.restartAt(at);
      this.partition.truncated(at);
    });
  }

  #append(chunks: readonly Uint8Array[], crc32c: Crc32c): void {
    const { log } = this.partition;
    for (const chunk of chunks) {
      for (const batch of batchesIn(chunk)) {
        if (!batch.checksumHolds(crc32c)) throw corrupt(this.partition, batch);
        if (batch.baseOffset < log.endOffset) throw outOfOrder(this.partition, batch);
        if (batch.leaderEpoch > this.leaderEpoch) throw futureEpoch(this.partition, batch);
        const { nextOffset, sizeBytes } = batch;
        log.appendAsFollower([batch]);
        this.partition.appended(nextOffset, sizeBytes);
      }
    }
  }

  /**
   * An empty log whose start is inside a batch restarts at the batch's base offset, and then advances its start again.
   */
  #takeFromInside(
    first: RecordBatch,
    chunks: readonly Uint8Array[],
    response: LeaderOffsets,
    crc32c: Crc32c,
  ): Promise<void> {
    const { log } = this.partition;
    const start = log.startOffset;
    if (start !== log.endOffset || first.nextOffset <= start) throw outOfOrder(this.partition, first);
    return this.#do(async () => {
      await log.restartAt(first.baseOffset);
      this.partition.truncated(first.baseOffset);
      this.#append(chunks, crc32c);
      await log.advanceStartOffset(offset(Math.min(Math.max(start, response.logStartOffset), log.endOffset)));
      this.partition.updateLeaderWatermark(response.highWatermark);
    });
  }

  /**
   * Deletes what the leader has deleted, up to this log's end. This precedes the watermark update, because records that
   * the leader no longer has cannot be checked for divergence.
   */
  #moveStart({ logStartOffset, highWatermark }: LeaderOffsets): Promise<void> {
    return this.#do(async ({ log }) => {
      await log.advanceStartOffset(offset(Math.min(logStartOffset, log.endOffset)));
      this.partition.updateLeaderWatermark(highWatermark);
    });
  }

  #do(work: (partition: FollowingPartition) => Promise<void>): Promise<void> {
    if (this.#ended) return Promise.resolve();
    this.#work = work(this.partition);
    return this.#work;
  }
}

function firstOf(chunks: readonly Uint8Array[]): RecordBatch | undefined {
  for (const chunk of chunks) for (const batch of batchesIn(chunk)) return batch;
  return undefined;
}

/** Whether compaction has removed records from these batches. */
function hasRemovedRecords(chunks: readonly Uint8Array[]): boolean {
  return chunks.some((chunk) => [...batchesIn(chunk)].some((batch) => batch.recordCount <= batch.lastOffsetDelta));
}

function corrupt({ name }: FollowingPartition, { baseOffset }: RecordBatch): ApiError {
  return new ApiError('CORRUPT_MESSAGE', `${name}: the leader sent a wrong checksum at offset ${baseOffset}`);
}

/** No checksum covers the leader epoch, and a wrong one would mislead every later truncation. */
function futureEpoch({ name }: FollowingPartition, { baseOffset, leaderEpoch }: RecordBatch): ApiError {
  const why = `the batch at offset ${baseOffset} has leader epoch ${leaderEpoch}, which is later than the leader's`;
  return new ApiError('CORRUPT_MESSAGE', `${name}: ${why}`);
}

function outOfOrder({ name, log }: FollowingPartition, { baseOffset }: RecordBatch): ApiError {
  return new ApiError('CORRUPT_MESSAGE', `${name} ends at ${log.endOffset}, and the leader sent offset ${baseOffset}`);
}
