import { ApiError, asError, type Epoch, invariant, SerialQueue, type Offset, offset } from '@trunkline/kernel';
import { isQueueBatch, type RecordBatch } from '@trunkline/kafka-records';
import { LogCompaction } from '../compaction/log-compaction.js';
import { SegmentDamage } from '../segment/batch-check.js';
import type { EpochCache } from './epoch-cache.js';
import type { ActiveProducer, AppendInfo, ExpiredSegment, Log, LogConfig, LogRead, TimedOffset } from '../log.js';
import { LogCheckpoints } from './log-checkpoints.js';
import { truncateLog, restartLog, type OffsetRange, type LogState } from './truncation.js';
import { logFaultOf } from '../log-fault.js';
import { type LoadedLog, loadLog } from '../recovery/log-loader.js';
import type { LogIdentity, LogOptions } from '../log-options.js';
import { LogReader } from './log-reader.js';
import { LogSealer } from './log-sealer.js';
import { LogWriter, PENDING_BYTES_MAX, storageError } from './log-writer.js';
import { encodeSnapshot } from '../producers/producer-snapshot.js';
import { duplicateInfo } from '../producers/producer-entry.js';
import type { ProducerState } from '../producers/producer-state.js';
import { hasExpired, reportExpired, segmentsToDelete } from './retention.js';
import { SegmentChain } from '../segment/segment-chain.js';
import { emptyRead } from '../segment/segment-read.js';
import { TailCache } from './tail-cache.js';
import { searchFromStart } from '../segment/time-lookup.js';
import type { LogTransactions } from '../transactions/log-transactions.js';
import { PartitionTransactions } from '../transactions/partition-transactions.js';

const QUEUED_TASKS_MAX = 4096;

/**
 * A partition's log in its own directory. {@link Log} documents the methods, and docs/internals/log.md describes the
 * files and recovery.
 */
export class PartitionLog implements Log {
  onDurable: ((durableEnd: Offset) => void) | undefined;
  onFailed: ((reason: Error) => void) | undefined;
  onDamaged: (() => void) | undefined;
  replicatedEnd: (() => Offset) | undefined;
  isFullyReplicated: (() => boolean) | undefined;
  onExpired: ((segments: readonly ExpiredSegment[]) => void) | undefined;
  hasLostStart: boolean;
  readonly compaction: LogCompaction;
  #startOffset: Offset;
  #endOffset: Offset;
  #config: LogConfig;
  /** The reason why appends are not accepted, if any. */
  #stopped: 'closed' | 'truncating' | undefined;
  readonly #chain: SegmentChain;
  readonly #checkpoints: LogCheckpoints;
  readonly #epochs: EpochCache;
  readonly #producers: ProducerState;
  readonly #transactions: PartitionTransactions;
  readonly #writer: LogWriter;
  readonly #reader: LogReader;
  readonly #sealer: LogSealer;
  readonly #tail: TailCache;
  /** Serializes maintenance tasks. Appends and reads bypass it. */
  readonly #queue: SerialQueue;

  private constructor(
    private readonly options: LogOptions,
    loaded: LoadedLog,
  ) {
    this.#config = options.config;
    this.#chain = new SegmentChain(options, options.dir, loaded.segments);
    this.#startOffset = loaded.startOffset;
    this.hasLostStart = loaded.hasLostStart;
    this.#endOffset = loaded.endOffset;
    this.#checkpoints = new LogCheckpoints(options, loaded.epochs, loaded.recoveryPoint, loaded.copyEpoch);
    this.#epochs = loaded.epochs;
    this.#producers = loaded.producers;
    this.#tail = new TailCache(options.tailBytesMax, options.tailBudget);
    this.#queue = new SerialQueue(`log ${options.dir}`, QUEUED_TASKS_MAX);
    this.#writer = new LogWriter({
      clock: options.clock,
      diskSpace: options.room,
      config: options.config,
      end: loaded.endOffset,
      onDurable: (end) => this.onDurable?.(end),
      onFailed: (reason) => this.#handleFailure(reason),
    });
    this.#transactions = new PartitionTransactions(options, {
      epochs: this.#epochs,
      producers: this.#producers,
      chain: this.#chain,
      read: (...range) => this.read(...range),
      files: { read: (range) => this.#reader.read(range), exclusively: (task) => this.#queue.run(task) },
    });
    const checkpointedEnd = loaded.isCheckpointed ? loaded.endOffset : undefined;
    this.#sealer = new LogSealer(this.#chain, this.#writer, this.#checkpoints, this.#transactions, checkpointedEnd);
    this.#reader = new LogReader(options, {
      chain: this.#chain,
      epochs: this.#epochs,
      config: () => this.#config,
      tail: this.#tail,
      writer: this.#writer,
      onDamaged: () => this.onDamaged?.(),
    });
    const internals = { chain: this.#chain, reader: this.#reader, tail: this.#tail, producers: this.#producers };
    this.compaction = new LogCompaction(loaded.cleaned, {
      ...internals,
      options,
      status: this,
      isStopped: () => this.#stopped !== undefined,
      roll: () => this.#roll(),
      exclusively: (task) => this.#queue.run(task),
      runMaintenance: (task) => this.#runMaintenance(task),
    });
  }

  /**
   * Opens or creates the log in `options.dir`, and recovers it after a crash. Rejects with ApiError KAFKA_STORAGE_ERROR
   * if the directory holds another topic's data or the log is damaged. The message gives the location and a remedy.
   */
  static async open(options: LogOptions): Promise<PartitionLog> {
    const log = new PartitionLog(options, await loadLog(options));
    await log.#transactions.opened(log.endOffset);
    return log;
  }

  get dir(): string {
    return this.options.dir;
  }
  get identity(): LogIdentity {
    return this.options.identity;
  }
  get config(): LogConfig {
    return this.#config;
  }
  get startOffset(): Offset {
    return this.#startOffset;
  }
  get endOffset(): Offset {
    return this.#endOffset;
  }
  get durableEnd(): Offset {
    return this.#writer.durableEnd;
  }
  get sizeBytes(): number {
    return this.#chain.sizeBytes;
  }
  get segmentCount(): number {
    return this.#chain.all.length;
  }
  /** The error that failed the log, after which it rejects appends and reads. Undefined while the log is healthy. */
  get failed(): Error | undefined {
    return this.#writer.failed;
  }
  get transactions(): LogTransactions {
    return this.#transactions;
  }
  get isDamaged(): boolean {
    return this.#reader.foundDamageFrom(this.#startOffset);
  }
  /** Everything below this offset is known to be durable, so damage there is never treated as a torn tail. */
  get recoveryPoint(): Offset {
    return this.#checkpoints.recoveryPoint;
  }
  get copyEpoch(): Epoch | undefined {
    return this.#checkpoints.copyEpoch;
  }

  appendAsLeader(batch: RecordBatch, epoch: Epoch): AppendInfo {
    this.#checkAppend(batch);
    if (batch.sizeBytes > this.#config.segmentBytesMax && !isQueueBatch(batch)) {
      const problem = `a batch of ${batch.sizeBytes} bytes is larger than segment.bytes (${this.#config.segmentBytesMax})`;
      throw new ApiError('RECORD_LIST_TOO_LARGE', problem);
    }
    if (!batch.isControl) this.options.room?.assertCanProduce(this.identity);
    if (batch.hasProducerId) {
      const duplicate = this.#producers.check(batch);
      if (duplicate !== undefined) return duplicateInfo(duplicate, this.#startOffset);
    }
    batch.assign(this.#endOffset, epoch);
    return this.#append(batch, 'owned');
  }

  isDuplicate(batch: RecordBatch): boolean {
    return batch.hasProducerId && this.#producers.check(batch) !== undefined;
  }

  appendAsFollower(batches: readonly RecordBatch[]): AppendInfo {
    if (!batches.every(isQueueBatch)) this.options.room?.assertCanReplicate(this.identity);
    let info: AppendInfo | undefined;
    for (const batch of batches) {
      this.#checkAppend(batch);
      invariant(batch.baseOffset >= this.#endOffset, 'a follower appends at or after its end offset');
      if (batch.baseOffset > this.#endOffset) {
        const problem = `${this.dir} ends at offset ${this.#endOffset}, but the next batch starts at ${batch.baseOffset}`;
        throw new ApiError('CORRUPT_MESSAGE', `${problem}: the source is missing records`);
      }
      info = { ...this.#append(batch, 'borrowed'), ...(info && { baseOffset: info.baseOffset }) };
    }
    invariant(info !== undefined, 'a follower appends at least one batch');
    return info;
  }

  read(from: Offset, until: Offset, bytesMax: number, atLeastOne: boolean): LogRead | Promise<LogRead> {
    this.#assertOpen();
    if (from < this.#startOffset || from > this.#endOffset) {
      const range = `${this.#startOffset} to ${this.#endOffset}`;
      throw new ApiError('OFFSET_OUT_OF_RANGE', `offset ${from} is outside the range ${range}`);
    }
    const end = Math.min(until, this.#endOffset);
    if (from >= end) return emptyRead(from);
    return this.#reader.readLog(from, end, bytesMax, atLeastOne);
  }

  async offsetForTime(timestampMs: number, until: Offset): Promise<TimedOffset | undefined> {
    this.#assertOpen();
    const end = offset(Math.min(until, this.durableEnd));
    return searchFromStart(this, (start) => this.#reader.findByTime(timestampMs, start, end));
  }

  async offsetForMaxTimestamp(): Promise<TimedOffset | undefined> {
    this.#assertOpen();
    return searchFromStart(this, (start) => this.#reader.findLargestTime(start, this.durableEnd));
  }

  endOffsetForEpoch(epoch: Epoch): { readonly epoch: Epoch; readonly endOffset: Offset } | undefined {
    return this.#epochs.endOffsetFor(epoch, this.#endOffset);
  }

  epochForOffset(at: Offset): Epoch | undefined {
    return this.#epochs.epochFor(at);
  }

  async beginEpoch(epoch: Epoch, startOffset: Offset): Promise<void> {
    this.#assertOpen();
    if (this.#epochs.begin(epoch, startOffset)) this.#checkpoints.epochsChanged();
    await this.#runMaintenance(() => this.#checkpoints.writeEpochs());
  }

  async setCopyEpoch(epoch: Epoch | undefined): Promise<void> {
    this.#assertOpen();
    if (epoch === undefined) await this.flush(); // A power failure must not turn a complete copy into a partial one.
    await this.#runMaintenance(() => this.#checkpoints.writeCopyEpoch(epoch));
  }

  activeProducers(): readonly ActiveProducer[] {
    return this.#producers.active();
  }

  reconfigure(config: LogConfig): void {
    this.#config = config;
    this.#writer.configure(config);
  }

  async flush(): Promise<Offset> {
    this.#assertOpen();
    return this.#writer.flush(this.#endOffset);
  }

  async truncateTo(to: Offset): Promise<void> {
    this.#assertOpen();
    await this.#truncate(to, (log) => truncateLog(log, to));
  }

  async restartAt(to: Offset): Promise<void> {
    this.#assertOpen();
    const isEmpty = this.#startOffset === this.#endOffset;
    invariant(isEmpty || to >= this.#endOffset, 'a non-empty log restarts at or after its end offset');
    await this.#truncate(to, (log) => restartLog(log, to));
  }

  async advanceStartOffset(to: Offset): Promise<void> {
    this.#assertOpen();
    if (to > this.#endOffset) {
      throw new ApiError('OFFSET_OUT_OF_RANGE', `start offset ${to} is beyond the log end offset ${this.#endOffset}`);
    }
    await this.#runMaintenance(async () => {
      await this.#advanceStart(to);
      await this.#chain.removeFirst(this.#chain.countBefore(to));
    });
  }

  async applyRetention(nowMs: number, finishedEnd = 0 as Offset): Promise<number> {
    this.#assertOpen();
    const deletableEnd = (): number => Math.min(this.replicatedEnd?.() ?? this.durableEnd, this.durableEnd);
    await this.#runMaintenance(async () => {
      this.#producers.expire(nowMs, this.#config.producerIdExpirationMs);
      const { active } = this.#chain;
      // The active segment cannot be removed, so the log rolls once all its records are deleted or expired.
      const isObsolete = this.#startOffset === this.#endOffset || hasExpired(active, this.#config, nowMs);
      if (active.sizeBytes > 0 && isObsolete && this.#endOffset <= deletableEnd()) this.#roll();
    });
    // This task is queued after the sealing of a segment that was rolled above.
    return this.#runMaintenance(async () => {
      const keptFrom = this.#config.keepsUnfinished === true ? Math.max(finishedEnd, this.#startOffset) : Infinity;
      const end = Math.min(deletableEnd(), keptFrom);
      const expired = segmentsToDelete(this.#chain.all, this.#config, nowMs, this.#startOffset, end);
      const count = this.#config.isQueue === true ? reportExpired(this.#chain, expired, this, nowMs) : expired;
      if (count === 0) return 0;
      await this.#advanceStart(this.#chain.all[count]!.baseOffset);
      await this.#chain.removeFirst(count);
      return count;
    });
  }

  /** Advances the recovery point and releases the resources of idle segments. The log manager calls it periodically. */
  async checkpoint(): Promise<void> {
    this.#assertOpen();
    await this.#runMaintenance(async () => {
      await this.#writer.trimIfUnneeded(this.#chain.active);
      await this.#sealer.advanceRecoveryPoint();
      this.#transactions.releaseIfIdle();
      for (const segment of this.#chain.all) await segment.releaseIfIdle();
    });
  }

  /** Rejects all further appends and reads, as after a failed write. Called when the disk has failed. */
  fail(reason: Error): void {
    this.#writer.fail(reason);
  }

  /** Writes and syncs everything, so that the next open needs no scan. A failed log only releases its resources. */
  async close(): Promise<void> {
    if (this.#stopped === 'closed') return;
    this.#stopped = 'closed';
    this.#transactions.close();
    try {
      await this.compaction.interrupt();
      const seal = (): Promise<void> => this.#sealer.close(this.#endOffset, () => this.#producerSnapshot());
      if (this.failed === undefined) await this.#queue.run(seal);
    } finally {
      await this.#queue.idle();
      this.#writer.stop();
      this.#tail.clear();
      this.#producers.clear();
      await this.#chain.close();
    }
  }

  /** Releases all resources without writing anything, because the directory is about to be deleted or set aside. */
  async abandon(): Promise<void> {
    this.#stopped = 'closed';
    this.#transactions.close();
    this.onDurable = undefined;
    this.onFailed = undefined;
    this.#writer.abandon(new Error(`${this.dir} was closed without flushing`));
    await this.compaction.interrupt();
    await this.#queue.idle();
    this.#tail.clear();
    this.#producers.clear();
    await this.#chain.close();
  }

  /** Abandons a log that has failed. When it resolves no write is running any more, so the files may be opened again. */
  async releaseFiles(): Promise<void> {
    await this.#writer.settled();
    await this.abandon();
  }

  #assertOpen(): void {
    if (this.failed !== undefined) throw storageError(this.failed);
    if (this.#stopped === 'closed') throw new ApiError('KAFKA_STORAGE_ERROR', `${this.dir}: the log is closed`);
  }

  #checkAppend(batch: RecordBatch): void {
    this.#assertOpen();
    invariant(this.#stopped === undefined, 'nothing is appended to a log that is being truncated');
    if (this.#writer.pendingBytes + batch.sizeBytes > PENDING_BYTES_MAX && !isQueueBatch(batch)) {
      throw new ApiError(
        'KAFKA_STORAGE_ERROR',
        `the write queue is full: ${this.#writer.pendingBytes} bytes are waiting for the disk`,
      );
    }
  }

  #append(batch: RecordBatch, memory: 'owned' | 'borrowed'): AppendInfo {
    const isIndexFull = batch.isControl && this.#transactions.isFull(this.#config.indexBytesMax);
    if (isIndexFull || this.#chain.mustRoll(batch, this.#endOffset, this.#config)) this.#roll();
    const { baseOffset, lastOffset, leaderEpoch } = batch;
    if (leaderEpoch !== this.#epochs.latest && this.#epochs.begin(leaderEpoch, baseOffset))
      this.#checkpoints.epochsChanged();
    if (batch.hasProducerId) this.#producers.apply(batch, this.options.clock.nowMs());
    const position = this.#chain.allocate(batch, this.#config.indexIntervalBytes);
    this.#endOffset = (lastOffset + 1) as Offset;
    const slice = memory === 'borrowed' ? this.#tail.addBorrowed(batch) : this.#tail.add(batch);
    // The coordinator can neither tell that a transaction has lost a record, nor rewrite a marker that was acknowledged.
    if (batch.isTransactional) this.#writer.requireSync(this.#endOffset);
    const mayLinger = memory === 'owned' && isQueueBatch(batch);
    this.#writer.enqueue(this.#chain.active, position, slice, this.#endOffset, mayLinger);
    const logAppendTimeMs = batch.timestampType === 'LogAppendTime' ? batch.maxTimestamp : -1;
    return { baseOffset, lastOffset, logAppendTimeMs, logStartOffset: this.#startOffset, duplicate: false };
  }

  #roll(): void {
    const at = this.#endOffset;
    this.#sealer.invalidate();
    const snapshot = this.#producerSnapshot();
    const before = this.#chain.roll(at, this.#writer);
    this.#transactions.rolled(before, at);
    this.#runMaintenance(() => this.#sealer.seal(before, at, snapshot)).catch(() => {}); // A failure has already failed the log and been reported.
  }

  #producerSnapshot(): Uint8Array {
    const { transactions } = this.#producers;
    if (this.replicatedEnd !== undefined) transactions.forgetReplicated(this.replicatedEnd());
    return encodeSnapshot(this.#producers.entries(), this.options.crc32c, transactions.unreplicated);
  }

  async #advanceStart(to: Offset): Promise<void> {
    if (to <= this.#startOffset) return;
    await this.#writer.flush(to); // A start offset beyond the synced data would leave a gap after a power failure.
    await this.#checkpoints.writeStart(to);
    this.#startOffset = to;
    this.hasLostStart = false;
    if (this.#epochs.truncateStart(to)) this.#checkpoints.epochsChanged();
  }

  /** Runs a truncation. Nothing may be appended until it resolves. */
  async #truncate(to: Offset, truncate: (log: LogState) => Promise<OffsetRange>): Promise<void> {
    this.#stopped ??= 'truncating';
    this.#sealer.invalidate();
    const cleaning = this.compaction.interrupt();
    if (cleaning !== undefined) await cleaning;
    await this.#runMaintenance(async () => {
      await this.compaction.beforeTruncation(to);
      const { options: deps, dir } = this;
      const { rules } = this.#reader;
      const ends = { startOffset: this.#startOffset, endOffset: this.#endOffset };
      const [chain, checkpoints, epochs] = [this.#chain, this.#checkpoints, this.#epochs];
      const [producers, writer, tail] = [this.#producers, this.#writer, this.#tail];
      const state = { deps, dir, chain, checkpoints, epochs, producers, writer, tail, rules, ...ends };
      try {
        const after = await this.#reader.whileTruncating(() =>
          this.#transactions.whileTruncating(to, () => truncate(state)),
        );
        ({ startOffset: this.#startOffset, endOffset: this.#endOffset } = after);
      } catch (reason) {
        if (reason instanceof SegmentDamage) this.#writer.fail(reason); // The truncation cannot be completed.
        throw reason;
      }
    });
    if (this.#stopped === 'truncating') this.#stopped = undefined;
  }

  /** Queues a maintenance task. A disk error in the task fails the log. */
  #runMaintenance<T>(task: () => Promise<T>): Promise<T> {
    return this.#queue.run(async () => {
      if (this.failed !== undefined) throw storageError(this.failed);
      try {
        return await task();
      } catch (reason) {
        if (!(reason instanceof ApiError)) this.#writer.fail(asError(reason));
        throw reason instanceof ApiError ? reason : storageError(asError(reason));
      }
    });
  }

  #handleFailure(reason: Error): void {
    this.#tail.clear();
    const until = logFaultOf(reason) === undefined ? 'the next start' : 'it can be recovered';
    this.options.logger.error(`a log failed and is closed until ${until}`, { dir: this.dir, why: reason.message });
    this.onFailed?.(reason);
    this.options.onLogFailed?.(reason);
  }
}
