import type { Offset } from '@trunkline/kernel';

/** A transaction that wrote records to a log and was aborted. */
export interface AbortedTransaction {
  readonly producerId: bigint;
  readonly firstOffset: Offset;
  /** The offset of its abort marker. */
  readonly lastOffset: Offset;
}

/** Batches, and the aborted transactions that a `read_committed` reader must drop from them. */
export interface CommittedRead {
  /** As in `LogRead`, the chunks may be views of shared memory and must not be modified. */
  readonly chunks: readonly Uint8Array[];
  readonly sizeBytes: number;
  readonly nextOffset: Offset;
  /** Sorted by first offset. Empty if no batch is transactional. */
  readonly aborted: readonly AbortedTransaction[];
}

/** What a log knows about one producer. */
export interface ProducerStatus {
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
  /** The first offset of its open transaction, or -1. */
  readonly currentTxnStartOffset: number;
}

/** A transaction that has records in a log, but no marker yet. */
export interface OpenTransaction {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly firstOffset: Offset;
  /** When the producer last wrote to the log, by the broker's clock. A replay of the log resets it. */
  readonly lastWriteMs: number;
}

/** The transactions of a log (KIP-98). */
export interface LogTransactions {
  /**
   * Returns the start of the oldest transaction that is open or whose marker is not below `highWatermark`, or undefined
   * if there is none. The result may be below the log's start offset.
   */
  firstUnstableOffset(highWatermark: Offset): Offset | undefined;
  /**
   * Like `Log.read`, where `until` must not exceed the last stable offset. The result is empty if the log was truncated
   * meanwhile. Also throws CORRUPT_MESSAGE if damaged records hide the outcome of a transaction.
   */
  read(from: Offset, until: Offset, bytesMax: number, atLeastOne: boolean): CommittedRead | Promise<CommittedRead>;
  /**
   * Lists the aborted transactions that overlap the offsets from `from` up to `until`, sorted by first offset. Rejects
   * with ApiError OFFSET_NOT_AVAILABLE if the log was truncated or its segments were replaced meanwhile.
   */
  abortedBetween(from: Offset, until: Offset): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]>;
  producer(producerId: bigint): ProducerStatus | undefined;
  /** The open transaction with the lowest first offset. */
  oldestOpen(): OpenTransaction | undefined;
}
