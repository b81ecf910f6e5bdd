import type { Epoch, Offset } from '@trunkline/kernel';
import type { RecordBatch } from '@trunkline/kafka-records';
import type { LogTransactions } from './transactions/log-transactions.js';

/**
 * Determines when an append counts as durable.
 *
 * - `group-commit`: after an fdatasync, which concurrent appends share. Survives `kill -9` and power loss.
 * - `interval`: once it is in the page cache, which is synced periodically. A power loss can lose one interval.
 * - `os`: once it is in the page cache, which the operating system writes back. A power loss can lose seconds.
 */
export type FlushMode = 'group-commit' | 'interval' | 'os';

/** The result of an append. */
export interface AppendInfo {
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
  /** The append time in milliseconds since 1970 for `LogAppendTime`, otherwise -1. */
  readonly logAppendTimeMs: number;
  readonly logStartOffset: Offset;
  /**
   * Whether an idempotent producer already sent this batch. Nothing was written, and the offsets are the original ones.
   */
  readonly duplicate: boolean;
}

/**
 * A partition's log on disk. It is independent of leaders, high watermarks and the ISR.
 *
 * Appends are synchronous: validation, offset assignment and producer state updates happen in the call. All appends of
 * one event-loop tick reach the file in one write at the end of that tick. Once the flush mode is satisfied,
 * `durableEnd` advances and `onDurable` is called. The order of calls is therefore the order of the log, appends need
 * no queue, and a delayed fetch can complete in the tick of the append.
 */
export interface Log {
  readonly startOffset: Offset;
  /** The next offset to be written. */
  readonly endOffset: Offset;
  /**
   * Everything below this offset satisfies the flush mode. Only those records may be acknowledged or shown to
   * consumers.
   */
  readonly durableEnd: Offset;
  /** The total size of all segments. */
  readonly sizeBytes: number;
  /** The log's transactions. Every log of this package has them. */
  readonly transactions?: LogTransactions;
  /** Whether a read has found damaged records that are still in the log. */
  readonly isDamaged?: boolean;
  /** Whether the log was opened without its oldest segments, although it had not deleted them. */
  readonly hasLostStart?: boolean;
  /** See {@link setCopyEpoch}. */
  readonly copyEpoch?: Epoch | undefined;
  /** Called whenever a read finds damaged records. One listener. */
  onDamaged?: (() => void) | undefined;
  /** Called synchronously each time `durableEnd` advances. One listener. */
  onDurable: ((durableEnd: Offset) => void) | undefined;
  /** Called once when a write or sync fails. Appends and reads then fail with KAFKA_STORAGE_ERROR. */
  onFailed: ((reason: Error) => void) | undefined;

  /** Retention keeps everything from this offset on, because other replicas may lack it. Default: `durableEnd`. */
  replicatedEnd: (() => Offset) | undefined;
  /**
   * Whether every replica is in sync. Otherwise compaction keeps expired tombstones and transaction markers, because a
   * replica that missed one would keep the deleted key or the open transaction. Default: true.
   */
  isFullyReplicated?: (() => boolean) | undefined;
  /**
   * In the log of a queue, retention deletes nothing above the start offset. Each check reports the segments that it
   * would delete, oldest first, and the listener decides how far to advance the start offset.
   */
  onExpired?: ((segments: readonly ExpiredSegment[]) => void) | undefined;

  /**
   * Checks the sequence of an idempotent producer (KIP-98), assigns offsets and the leader epoch, and appends. The
   * batch must already be validated, and the log takes ownership of its bytes. Throws an ApiError such as
   * OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, RECORD_LIST_TOO_LARGE or KAFKA_STORAGE_ERROR.
   *
   * The job store's batches are exempt from the limits on size, write queue and free space, also on a follower, so that
   * a queue can always be drained.
   */
  appendAsLeader(batch: RecordBatch, epoch: Epoch): AppendInfo;
  /** Whether {@link appendAsLeader} would treat the batch as a retry. Throws its errors for a wrong sequence. */
  isDuplicate?(batch: RecordBatch): boolean;
  /**
   * Appends the leader's batches byte for byte. They must start at `endOffset`, also in a compacted log. Sequences
   * and sizes are not checked again, because the leader checked them (KAFKA-6003). Throws ApiError KAFKA_STORAGE_ERROR,
   * or CORRUPT_MESSAGE for a gap.
   *
   * The log only borrows the batches' memory: the caller may reuse it once `durableEnd` has passed them.
   */
  appendAsFollower(batches: readonly RecordBatch[]): AppendInfo;
  /**
   * Reads complete batches, from the one that contains `from` up to the last that starts before `until`. The result has
   * at most `bytesMax` bytes, except that `atLeastOne` always allows the first batch. A chunk may hold several batches.
   * The call is synchronous if the tail cache holds them. Batches that compaction has emptied do not count as the
   * first batch.
   *
   * Records that are not durable yet are read too, so the caller limits visibility with `until`. The result ends before
   * a damaged batch. Throws ApiError OFFSET_OUT_OF_RANGE, CORRUPT_MESSAGE if the first batch is damaged, or
   * KAFKA_STORAGE_ERROR if the disk cannot be read.
   */
  read(from: Offset, until: Offset, bytesMax: number, atLeastOne: boolean): LogRead | Promise<LogRead>;
  /**
   * Finds the first record below `until` with a timestamp of at least `timestampMs`, also inside compressed batches.
   */
  offsetForTime(timestampMs: number, until: Offset): Promise<TimedOffset | undefined>;
  /** Finds the record with the largest timestamp (KIP-734). */
  offsetForMaxTimestamp(): Promise<TimedOffset | undefined>;
  /**
   * Returns the largest epoch at or below `epoch` and its end offset (KIP-101, KIP-279), or undefined if it is unknown.
   */
  endOffsetForEpoch(epoch: Epoch): { readonly epoch: Epoch; readonly endOffset: Offset } | undefined;
  /** Returns the leader epoch in which `at` was or will be written. */
  epochForOffset(at: Offset): Epoch | undefined;
  /** Persists the start of a leader epoch. A leader calls it before serving requests (KAFKA-7415). */
  beginEpoch(epoch: Epoch, startOffset: Offset): Promise<void>;
  /**
   * Removes the batch that contains `offset` and everything after it. Durable when it resolves. Only followers
   * truncate, and nothing may be appended until it resolves.
   */
  truncateTo(offset: Offset): Promise<void>;
  /**
   * Removes all records and continues at `offset`, which must be at or after the end offset unless the log is empty. A
   * follower calls it when the leader no longer has the records that it needs next.
   */
  restartAt(offset: Offset): Promise<void>;
  /**
   * Advances the start offset for DeleteRecords or retention, and removes the segments before it. Durable when it
   * resolves.
   */
  advanceStartOffset(offset: Offset): Promise<void>;
  /**
   * Records durably that an empty log is being filled from the leader of this epoch, or, with undefined, that it has
   * caught up.
   */
  setCopyEpoch?(epoch: Epoch | undefined): Promise<void>;
  /** Lists the producers that have state in this log, for DescribeProducers. */
  activeProducers(): readonly ActiveProducer[];
  /** Applies changed topic settings. */
  reconfigure(config: LogConfig): void;
  /** Resolves when everything appended before the call has been synced, regardless of the flush mode. */
  flush(): Promise<Offset>;
  /**
   * Removes the segments that exceed the retention time or size. Returns the number of segments removed. With
   * `keepsUnfinished`, it keeps the records from `finishedEnd` on, and by default all.
   */
  applyRetention(nowMs: number, finishedEnd?: Offset): Promise<number>;
  /** Rejects all further appends and reads, as after a failed write. */
  fail?(reason: Error): void;
  close(): Promise<void>;
}

/** The result of a read. The chunks may be views of shared memory and must not be modified. */
export interface LogRead {
  readonly chunks: readonly Uint8Array[];
  readonly sizeBytes: number;
  /** The offset after the last record read, or `from` if nothing was read. */
  readonly nextOffset: Offset;
}

/** A segment that exceeds the retention time or size. */
export interface ExpiredSegment {
  readonly endOffset: Offset;
  readonly sizeBytes: number;
  /** Whether the segment expired so long ago that its queue must delete it, however much it has to copy for that. */
  readonly isOverdue: boolean;
}

export interface TimedOffset {
  readonly offset: Offset;
  readonly timestampMs: number;
  readonly leaderEpoch: Epoch;
}

/** The state of an idempotent or transactional producer in a log. */
export interface ActiveProducer {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly lastSequence: number;
  readonly lastTimestampMs: number;
  readonly coordinatorEpoch: number;
  /** The first offset of its open transaction, or -1. */
  readonly currentTxnStartOffset: number;
}

/** The topic settings that affect a log. The comments give the corresponding Kafka names. */
export interface LogConfig {
  /** segment.bytes */
  readonly segmentBytesMax: number;
  /** segment.ms */
  readonly segmentMs: number;
  /** segment.index.bytes */
  readonly indexBytesMax: number;
  /** index.interval.bytes */
  readonly indexIntervalBytes: number;
  /** retention.ms; -1: no limit */
  readonly retentionMs: number;
  /** retention.bytes; -1: no limit */
  readonly retentionBytes: number;
  /** Whether cleanup.policy includes `delete`. */
  readonly deletes: boolean;
  /** Whether cleanup.policy includes `compact`. */
  readonly compacts: boolean;
  /** trunkline.job.store; see {@link Log.onExpired}. Default: false. */
  readonly isQueue?: boolean;
  /** The records are jobs that a group finishes; see {@link Log.applyRetention}. Default: false. */
  readonly keepsUnfinished?: boolean;
  /** delete.retention.ms. Default: one day. */
  readonly deleteRetentionMs?: number;
  /** min.compaction.lag.ms. Default: 0. */
  readonly minCompactionLagMs?: number;
  /** max.compaction.lag.ms. Default: no limit. */
  readonly maxCompactionLagMs?: number;
  /** min.cleanable.dirty.ratio. Default: 0.5. */
  readonly minCleanableRatio?: number;
  /** message.timestamp.type */
  readonly timestampType: 'CreateTime' | 'LogAppendTime';
  /** max.message.bytes */
  readonly messageBytesMax: number;
  /** trunkline.flush (topic), flush (broker) */
  readonly flush: FlushMode;
  /** Whether writes that wait for no sync may block the event loop, which is faster. Default: true. */
  readonly mayBlock?: boolean;
  /** flush.ms, for mode `interval` */
  readonly flushIntervalMs: number;
  /** producer.id.expiration.ms */
  readonly producerIdExpirationMs: number;
}
