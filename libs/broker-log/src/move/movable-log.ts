import { asError, type Epoch, invariant, SerialQueue, type Offset, offset } from '@trunkline/kernel';
import { RecordBatch } from '@trunkline/kafka-records';
import type { ActiveProducer, AppendInfo, ExpiredSegment, Log, LogConfig, LogRead, TimedOffset } from '../log.js';
import { FutureLog } from './future-log.js';
import type { PartitionLog } from '../partition/partition-log.js';
import type { LogTransactions } from '../transactions/log-transactions.js';

const QUEUED_TASKS_MAX = 4096;

/** The operations that the caller of a move provides. */
export interface MoveSteps {
  /** Throttles the copy: resolves when it may continue after copying `bytes`. */
  pace(bytes: number): Promise<void>;
  /**
   * Records on disk that the copy replaces the log. The copy has every acknowledged batch and receives all new ones.
   */
  commit(): Promise<void>;
  /** Undoes `commit` after the copy has failed. Rejects if the source's disk fails. */
  revoke(): Promise<void>;
}

/** A move was cancelled, and the log stays in its directory. */
export class MoveEnded extends Error {
  constructor() {
    super('the move was cancelled');
    this.name = 'MoveEnded';
  }
}

/**
 * A log that can move to another data directory while it is being written and read (KIP-113).
 *
 * The log is copied first. Once the copy has caught up, each batch is appended to both, and counts as durable only when
 * it is durable in both. The copy then replaces the log within one event-loop tick. Callers do not notice the move, and
 * a crash at any point leaves one complete log.
 */
export class MovableLog implements Log {
  onDurable: ((durableEnd: Offset) => void) | undefined;
  onFailed: ((reason: Error) => void) | undefined;
  onDamaged: (() => void) | undefined;
  replicatedEnd: (() => Offset) | undefined;
  isFullyReplicated: (() => boolean) | undefined;
  onExpired: ((segments: readonly ExpiredSegment[]) => void) | undefined;
  #current: PartitionLog;
  #future: FutureLog | undefined;
  /** The durable end that had been reported when the future log joined. `durableEnd` must not drop below it. */
  #floor = 0 as Offset;
  #reportedDurable = 0 as Offset;
  #isCancelled = false;
  #signalCancelled: () => void = () => {};
  /** Wakes a move that is waiting for `durableEnd` to advance. */
  #wake: (() => void) | undefined;
  /** Serializes copy steps with truncations. */
  readonly #queue: SerialQueue;

  constructor(log: PartitionLog) {
    this.#queue = new SerialQueue(`moves of ${log.dir}`, QUEUED_TASKS_MAX);
    this.#current = log;
    this.#reportedDurable = log.durableEnd;
    this.#adopt(log);
  }

  /** The underlying log that is currently in use. */
  get current(): PartitionLog {
    return this.#current;
  }
  get startOffset(): Offset {
    return this.#current.startOffset;
  }
  get copyEpoch(): Epoch | undefined {
    return this.#current.copyEpoch;
  }
  get endOffset(): Offset {
    return this.#current.endOffset;
  }
  get durableEnd(): Offset {
    const { durableEnd } = this.#current;
    if (this.#future?.isJoined !== true) return durableEnd;
    return offset(Math.max(this.#floor, Math.min(durableEnd, this.#future.log.durableEnd)));
  }
  get transactions(): LogTransactions {
    return this.#current.transactions;
  }
  get isDamaged(): boolean {
    return this.current.isDamaged;
  }
  get hasLostStart(): boolean {
    return this.#current.hasLostStart;
  }
  get sizeBytes(): number {
    return this.#current.sizeBytes;
  }

  appendAsLeader(batch: RecordBatch, epoch: Epoch): AppendInfo {
    const appended = this.#current.appendAsLeader(batch, epoch);
    if (this.#future !== undefined && !appended.duplicate) this.#future.appended(batch);
    return appended;
  }
  isDuplicate(batch: RecordBatch): boolean {
    return this.#current.isDuplicate(batch);
  }
  appendAsFollower(borrowed: readonly RecordBatch[]): AppendInfo {
    // During a move, one of the two logs may still need the bytes after `durableEnd` has passed them.
    const batches =
      this.#future === undefined ? borrowed : borrowed.map(({ bytes }) => RecordBatch.parse(new Uint8Array(bytes)));
    const appended = this.#current.appendAsFollower(batches);
    if (this.#future !== undefined) for (const batch of batches) this.#future.appended(batch);
    return appended;
  }
  read(from: Offset, until: Offset, bytesMax: number, atLeastOne: boolean): LogRead | Promise<LogRead> {
    return this.#current.read(from, until, bytesMax, atLeastOne);
  }
  offsetForTime(timestampMs: number, until: Offset): Promise<TimedOffset | undefined> {
    return this.#current.offsetForTime(timestampMs, until);
  }
  offsetForMaxTimestamp(): Promise<TimedOffset | undefined> {
    return this.#current.offsetForMaxTimestamp();
  }
  endOffsetForEpoch(epoch: Epoch): { readonly epoch: Epoch; readonly endOffset: Offset } | undefined {
    return this.#current.endOffsetForEpoch(epoch);
  }
  epochForOffset(at: Offset): Epoch | undefined {
    return this.#current.epochForOffset(at);
  }
  async beginEpoch(epoch: Epoch, startOffset: Offset): Promise<void> {
    await this.#both((log) => log.beginEpoch(epoch, startOffset));
  }
  truncateTo(to: Offset): Promise<void> {
    return this.#truncate(async () => {
      await this.#current.truncateTo(to);
      await this.#future?.truncateTo(this.#current.endOffset);
    });
  }
  restartAt(to: Offset): Promise<void> {
    return this.#truncate(async () => {
      await this.#current.restartAt(to);
      await this.#future?.log.restartAt(to);
    });
  }
  async advanceStartOffset(to: Offset): Promise<void> {
    await this.#both((log) => log.advanceStartOffset(to));
  }
  activeProducers(): readonly ActiveProducer[] {
    return this.#current.activeProducers();
  }
  reconfigure(config: LogConfig): void {
    this.#current.reconfigure(config);
    this.#future?.log.reconfigure(config);
  }
  async flush(): Promise<Offset> {
    await this.#both((log) => log.flush());
    return this.durableEnd;
  }
  applyRetention(nowMs: number, finishedEnd?: Offset): Promise<number> {
    return this.#current.applyRetention(nowMs, finishedEnd);
  }
  setCopyEpoch(epoch: Epoch | undefined): Promise<void> {
    return this.#queue.run(() => this.#current.setCopyEpoch(epoch)); // Excludes the takeover of a move.
  }
  fail(reason: Error): void {
    this.#current.fail(reason);
  }
  close(): Promise<void> {
    this.endMove();
    return this.#current.close();
  }

  /**
   * Moves the log to `copy`, which is empty or left from an earlier move. Resolves with the old log, which is no longer
   * used. Rejects with {@link MoveEnded} after {@link endMove}, or with a disk error. In that case the log stays in its
   * directory, and `copy` is not cleaned up.
   */
  async moveTo(copy: PartitionLog, steps: MoveSteps): Promise<PartitionLog> {
    invariant(this.#future === undefined, 'a log has at most one move in progress');
    const future = new FutureLog(copy);
    copy.replicatedEnd = () => 0 as Offset; // The copy follows the source's start offset instead of applying retention.
    copy.onDurable = () => this.#reportDurable();
    this.#future = future;
    this.#isCancelled = false;
    const cancelled = new Promise<void>((resolve) => (this.#signalCancelled = resolve));
    const pace = (bytes: number): Promise<void> => Promise.race([steps.pace(bytes), cancelled]);
    try {
      await this.#queue.run(() => future.discardIfStale(this.#current, this.#current.compaction.cleanOffset));
      for (;;) {
        await this.#untilJoined(future, pace);
        const oldLog = await this.#queue.run(() => this.#takeOver(future, steps)); // Excludes truncations.
        if (oldLog !== undefined) return oldLog;
      }
    } finally {
      if (this.#future !== undefined) {
        this.#future = undefined;
        copy.onDurable = undefined;
        this.#reportDurable(); // Appends no longer have to wait for the copy's disk.
      }
    }
  }

  /** Cancels a move in progress, unless it is already being committed. */
  endMove(): void {
    this.#isCancelled = true;
    this.#signalCancelled();
    this.#wake?.();
  }

  /** Returns the old log, or undefined if the future log missed a batch and must catch up again. */
  async #takeOver(future: FutureLog, steps: MoveSteps): Promise<PartitionLog | undefined> {
    const source = this.#current;
    if (future.log.startOffset < source.startOffset) await future.log.advanceStartOffset(source.startOffset);
    if (future.log.copyEpoch !== source.copyEpoch) await future.log.setCopyEpoch(source.copyEpoch);
    await future.log.flush();
    this.#throwIfStopped();
    await this.#orFail(steps.commit());
    if (future.appendError === undefined && future.log.failed === undefined) {
      source.onDurable = source.onFailed = source.onDamaged = source.replicatedEnd = undefined;
      this.#future = undefined;
      this.#adopt(future.log);
      this.#reportDurable();
      return source;
    }
    await this.#orFail(steps.revoke());
    if (future.log.failed !== undefined) throw future.log.failed;
    future.leave();
    this.#reportDurable();
    return undefined;
  }

  /** If a marker write fails, the state on disk is unknown, so the log must stop acknowledging. */
  async #orFail(markerWrite: Promise<void>): Promise<void> {
    try {
      await markerWrite;
    } catch (reason) {
      this.#current.fail(asError(reason));
      throw reason;
    }
  }

  async #untilJoined(future: FutureLog, pace: MoveSteps['pace']): Promise<void> {
    for (;;) {
      this.#throwIfStopped();
      const end = this.#current.durableEnd;
      const copied = await this.#queue.run(() => this.#copyAndJoin(future));
      if (future.isJoined) return;
      if (copied > 0) await pace(copied);
      else await this.#untilDurableAfter(end);
    }
  }

  async #copyAndJoin(future: FutureLog): Promise<number> {
    const source = this.#current;
    const copied = await future.copy(source);
    const before = this.durableEnd;
    if (future.join(source)) {
      this.#floor = before;
      const leaderEpoch = source.epochForOffset(source.endOffset);
      // An epoch without records does not appear in any batch, so it is copied separately.
      if (leaderEpoch !== undefined) await future.log.beginEpoch(leaderEpoch, source.endOffset);
    }
    return copied;
  }

  #throwIfStopped(): void {
    if (this.#isCancelled) throw new MoveEnded();
    if (this.#current.failed !== undefined) throw this.#current.failed;
  }

  /** Resolves when `durableEnd` passes `end`, the log fails or the move is cancelled. */
  async #untilDurableAfter(end: Offset): Promise<void> {
    if (this.#isCancelled || this.#current.failed !== undefined || this.#current.durableEnd > end) return;
    await new Promise<void>((resolve) => (this.#wake = resolve));
    this.#wake = undefined;
  }

  #adopt(log: PartitionLog): void {
    this.#current = log;
    log.onDurable = () => this.#reportDurable();
    log.onFailed = (reason) => {
      this.#wake?.();
      this.onFailed?.(reason);
    };
    log.onDamaged = () => this.onDamaged?.();
    log.onExpired = (segments) => this.onExpired?.(segments);
    log.replicatedEnd = () => this.replicatedEnd?.() ?? log.durableEnd;
    // A copy in progress is a replica that may not have reached a tombstone yet.
    log.isFullyReplicated = () => this.#future === undefined && (this.isFullyReplicated?.() ?? true);
  }

  #reportDurable(): void {
    this.#wake?.();
    const { durableEnd } = this;
    if (durableEnd <= this.#reportedDurable) return;
    this.#reportedDurable = durableEnd;
    this.onDurable?.(durableEnd);
  }

  /** Applies an operation to the log, and to the future log if it has joined. */
  async #both(operation: (log: PartitionLog) => Promise<unknown>): Promise<void> {
    const future = this.#future;
    const mirrored = future?.isJoined === true && future.appendError === undefined ? operation(future.log) : undefined;
    await Promise.all([operation(this.#current), mirrored?.catch(() => {})]); // The move detects a failed copy.
  }

  #truncate(truncate: () => Promise<void>): Promise<void> {
    const run = async (): Promise<void> => {
      await truncate();
      this.#floor = offset(Math.min(this.#floor, this.#current.endOffset));
      this.#reportedDurable = this.#current.durableEnd;
      this.#wake?.();
    };
    return this.#future === undefined ? run() : this.#queue.run(run);
  }
}
