import { type LeasePartition, NO_KEY } from '@trunkline/coordinator';
import type { ApiError, Clock } from '@trunkline/kernel';
import { partitionError } from '../../core/partition-error.js';
import type { Partition } from '../../replica/partition.js';
import type { Scheduler } from '../../server/scheduler.js';
import type { JournalBackpressure } from './journal-backpressure.js';
import type { LogSlice } from './log-slice.js';
import type { SliceReader } from './slice-reader.js';

export interface KeyIndexerOptions {
  readonly partition: Partition;
  readonly state: LeasePartition;
  readonly reader: SliceReader;
  readonly keyOrder: boolean;
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, 'run'>;
  /** The share of their memory limit that the indexes of all partitions take, where 1 is the limit. */
  readonly memoryUsage: () => number;
  readonly backpressure: Pick<JournalBackpressure, 'isFull' | 'indexedRecordsMax'>;
  readonly onIndexed: () => void;
  readonly closed: AbortSignal;
}

/** Indexing pauses while this many records, or records of this size, could start. Keys within it take turns. */
const LOOKAHEAD = { recordsMin: 100, recordsMax: 10_000, bytes: 16 * 1024 * 1024 } as const;
/** Bounds the stored state too, which is smaller than the index. */
const INDEX_BYTES_MAX = 64 * 1024 * 1024;
/** A partition may index this many records whatever the others use. */
const GUARANTEED_RECORDS = 500;
/** Records further ahead would be evicted before they are delivered, after outliving the young generation. */
const CACHED_AHEAD_BYTES = 2 * 1024 * 1024;
const STEP_RECORDS = 4_096;
const READ_BYTES = 256 * 1024;
const RETRY_MS = 1_000;

/** Reads ahead in the log and indexes the keys, so that records that must wait do not hide those that could run. */
export class KeyIndexer {
  /** Why the latest read failed. */
  error: ApiError | undefined;
  #retryAtMs = 0;
  #isRunning = false;
  #bytesPerRecord = 1;
  /** The slice in which the previous step stopped. */
  #partial: LogSlice | undefined;

  constructor(private readonly options: KeyIndexerOptions) {}

  /** Whether the log has records that are not indexed for lack of memory, while no indexed one can start. */
  get isBlocked(): boolean {
    return this.#isBehind() && this.options.state.availableCount === 0 && this.#allowance() <= 0;
  }

  /** Indexes more records if they are needed. The first step is synchronous if its records are in memory. */
  advance(): void {
    if (this.#isRunning || !this.#isNeeded()) return;
    if (this.error !== undefined && this.options.clock.monotonicMs() < this.#retryAtMs) return;
    void this.#run();
  }

  async #run(): Promise<void> {
    const { partition, state, reader, scheduler, clock, closed, onIndexed } = this.options;
    this.#isRunning = true;
    do {
      const from = state.scanOffset;
      try {
        const keysOnly = state.indexedCount * this.#bytesPerRecord > CACHED_AHEAD_BYTES;
        const slice = this.#partial ?? reader.sliceAt(from, READ_BYTES, keysOnly);
        this.#index(slice instanceof Promise ? await slice : slice);
        this.error = undefined;
      } catch (reason) {
        const error = partitionError(reason);
        if (from >= partition.log.startOffset) this.error = error; // Otherwise retention ran during the read.
        this.#retryAtMs = clock.monotonicMs() + RETRY_MS;
      }
      if (closed.aborted) return;
      onIndexed();
      if (state.scanOffset === from) break;
      if (this.#isNeeded()) await scheduler.run(() => {});
    } while (this.#isNeeded());
    this.#partial = undefined;
    this.#isRunning = false;
  }

  #index(slice: LogSlice): void {
    const { state, keyOrder } = this.options;
    const { offsets, keys } = slice;
    if (offsets.length > 0) this.#bytesPerRecord = slice.bytesPerRecord;
    let at = slice.indexOf(state.scanOffset);
    const end = Math.min(offsets.length, at + this.#allowance());
    for (; at < end; at++) state.index(offsets[at]!, keyOrder ? keys[at]! : NO_KEY);
    if (at === offsets.length) state.skipTo(slice.end);
    this.#partial = state.scanOffset < slice.end ? slice : undefined;
  }

  #isBehind(): boolean {
    return this.options.state.scanOffset < this.options.partition.lastStableOffset;
  }

  #isNeeded(): boolean {
    if (this.options.closed.aborted || !this.#isBehind() || this.#allowance() <= 0) return false;
    const lookahead = Math.max(LOOKAHEAD.recordsMin, LOOKAHEAD.bytes / this.#bytesPerRecord);
    // Half of the memory is kept for partitions that must look past a backlog to find anything that could start.
    const recordsMax = this.options.memoryUsage() < 0.5 ? LOOKAHEAD.recordsMax : LOOKAHEAD.recordsMin;
    return this.options.state.availableCount < Math.min(lookahead, recordsMax);
  }

  /** The records that the next step may index. Those up to the last restored lease fitted before the load. */
  #allowance(): number {
    const { state, memoryUsage, backpressure } = this.options;
    if (backpressure.isFull) {
      const allowance = Math.min(state.unrecoveredOffsets, STEP_RECORDS);
      return Math.max(allowance, backpressure.indexedRecordsMax - state.indexedCount);
    }
    if (state.isRecovering || (state.sizeBytes < INDEX_BYTES_MAX && memoryUsage() < 1)) return STEP_RECORDS;
    return Math.max(0, GUARANTEED_RECORDS - state.indexedCount);
  }
}
