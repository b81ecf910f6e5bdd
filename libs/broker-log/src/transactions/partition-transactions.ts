import type { Offset } from '@trunkline/kernel';
import { batchBaseOffsetAt, batchSizeAt, isTransactionalAt } from '@trunkline/kafka-records';
import type { Log, LogRead } from '../log.js';
import type { LogOptions } from '../log-options.js';
import type { EpochCache } from '../partition/epoch-cache.js';
import type { ProducerState } from '../producers/producer-state.js';
import type { Segment } from '../segment/segment.js';
import type { SegmentChain } from '../segment/segment-chain.js';
import { AbortedIndex, LogChanged } from './aborted-index.js';
import { ABORTED_ENTRY_BYTES, ABORTED_PER_SEGMENT_MAX } from './aborted-table.js';
import { type IndexFiles, IndexStore } from './index-store.js';
import type {
  AbortedTransaction,
  CommittedRead,
  LogTransactions,
  OpenTransaction,
  ProducerStatus,
} from './log-transactions.js';

const NONE_ABORTED: readonly AbortedTransaction[] = [];
/** How often a read is repeated because retention or compaction replaced segments under it. */
const READ_RETRIES_MAX = 3;

/** The log state that its transactions depend on. */
export interface TransactionalLog extends Pick<Log, 'read'> {
  readonly chain: SegmentChain;
  readonly epochs: EpochCache;
  readonly producers: ProducerState;
  readonly files: IndexFiles;
}

type ReadArguments = Parameters<Log['read']>;

/** The transactions of a `PartitionLog`. The log calls the methods that {@link LogTransactions} does not have. */
export class PartitionTransactions implements LogTransactions {
  readonly #store: IndexStore;
  readonly #index: AbortedIndex;
  /** The first unstable offset from before a truncation or close, which leave the producer state incomplete. */
  #heldAt: Offset | undefined;
  #isClosed = false;

  constructor(
    options: LogOptions,
    private readonly log: TransactionalLog,
  ) {
    this.#store = new IndexStore(options, log.files);
    this.#index = new AbortedIndex(log.chain, log.epochs, log.producers.transactions, this.#store);
  }

  firstUnstableOffset(highWatermark: Offset): Offset | undefined {
    return this.#index.isSuspended ? this.#heldAt : this.log.producers.transactions.firstUnstableOffset(highWatermark);
  }

  read(...range: ReadArguments): CommittedRead | Promise<CommittedRead> {
    return this.#read(range, READ_RETRIES_MAX);
  }

  abortedBetween(from: Offset, until: Offset): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]> {
    return from >= until ? NONE_ABORTED : this.#index.between(from, until);
  }

  producer(producerId: bigint): ProducerStatus | undefined {
    const entry = this.log.producers.entry(producerId);
    if (entry === undefined) return undefined;
    const { epoch: producerEpoch, coordinatorEpoch, currentTxnStartOffset } = entry;
    return { producerEpoch, coordinatorEpoch, currentTxnStartOffset };
  }

  oldestOpen(): OpenTransaction | undefined {
    const oldest = this.log.producers.transactions.oldestOpen;
    const entry = oldest && this.log.producers.entry(oldest[0]);
    if (entry === undefined) return undefined;
    const { producerId, epoch: producerEpoch, currentTxnStartOffset, seenAtMs: lastWriteMs } = entry;
    return { producerId, producerEpoch, firstOffset: currentTxnStartOffset as Offset, lastWriteMs };
  }

  /** Whether the active segment's index is full, so that the log must roll. */
  isFull(indexBytesMax: number): boolean {
    const { count } = this.log.producers.transactions.aborted;
    return count > 0 && (count >= ABORTED_PER_SEGMENT_MAX || (count + 1) * ABORTED_ENTRY_BYTES > indexBytesMax);
  }

  /** Called once, before anything is appended to a log that ends at `end`. An unreadable index is rebuilt later. */
  async opened(end: Offset): Promise<void> {
    if (this.log.producers.hasTransactions) await this.#index.loadActive(end);
  }

  rolled(segment: Segment, end: Offset): void {
    this.#index.rolled(segment, end, this.log.producers.hasTransactions);
  }

  /** Writes the index of a segment that ends at `end`, if the log has transactions. The caller syncs the directory. */
  async writeIndex(segment: Segment, end: Offset): Promise<void> {
    if (segment !== this.log.chain.active) await this.#index.writeRolled(segment, end);
    else if (this.log.producers.hasTransactions) await this.#index.writeActive(end);
  }

  /** Runs a truncation to offset `to`. Index files go first, because other batches may get the same offsets. */
  async whileTruncating<T>(to: Offset, truncate: () => Promise<T>): Promise<T> {
    const { chain } = this.log;
    this.#suspend();
    await this.#store.removeFrom(chain.all[chain.indexFor(to)]!.baseOffset);
    const result = await truncate();
    if (!this.#isClosed) this.#index.resume();
    return result;
  }

  close(): void {
    this.#isClosed = true;
    this.#suspend();
  }

  /** Holds the last stable offset and returns no more batches, because the producer state is about to be cleared. */
  #suspend(): void {
    this.#heldAt = this.firstUnstableOffset(0 as Offset);
    this.#index.suspend();
  }

  releaseIfIdle(): void {
    this.#index.releaseIfIdle();
  }

  /**
   * The batches and the list must come from the same segments: after retention or compaction, the index no longer has
   * the transactions whose batches were removed.
   */
  #read(range: ReadArguments, retriesLeft: number): CommittedRead | Promise<CommittedRead> {
    const read = this.log.read(...range);
    if (!(read instanceof Promise)) {
      const result = this.#index.isSuspended ? nothingAt(range[0]) : this.#withAborted(read, range[0]);
      if (!(result instanceof Promise)) return result;
      return this.#orRetry(result, range, retriesLeft);
    }
    const { generation } = this.#index;
    const segments = this.log.chain.all;
    const result = read.then((batches) => {
      if (this.#index.isSuspended || generation !== this.#index.generation) return nothingAt(range[0]);
      if (segments !== this.log.chain.all) throw new LogChanged();
      return this.#withAborted(batches, range[0]);
    });
    return this.#orRetry(result, range, retriesLeft);
  }

  #orRetry(result: Promise<CommittedRead>, range: ReadArguments, retriesLeft: number): Promise<CommittedRead> {
    const { generation } = this.#index;
    return result.catch((reason: unknown) => {
      if (!(reason instanceof LogChanged)) throw reason;
      // After a truncation the caller's last stable offset no longer holds.
      const mayRetry = retriesLeft > 0 && generation === this.#index.generation;
      return mayRetry ? this.#read(range, retriesLeft - 1) : nothingAt(range[0]);
    });
  }

  #withAborted({ chunks, sizeBytes, nextOffset }: LogRead, from: Offset): CommittedRead | Promise<CommittedRead> {
    const first = firstTransactionalOffset(chunks);
    const aborted = first === undefined ? NONE_ABORTED : this.#index.between(Math.max(first, from), nextOffset);
    if (aborted instanceof Promise) return aborted.then((found) => ({ chunks, sizeBytes, nextOffset, aborted: found }));
    return { chunks, sizeBytes, nextOffset, aborted };
  }
}

/** Only transactional batches need the index, so a log without transactions never loads or rebuilds one. */
function firstTransactionalOffset(chunks: readonly Uint8Array[]): number | undefined {
  for (const chunk of chunks) {
    for (let at = 0; at < chunk.byteLength; at += batchSizeAt(chunk, at)) {
      if (isTransactionalAt(chunk, at)) return batchBaseOffsetAt(chunk, at);
    }
  }
  return undefined;
}

function nothingAt(from: Offset): CommittedRead {
  return { chunks: [], sizeBytes: 0, nextOffset: from, aborted: NONE_ABORTED };
}
