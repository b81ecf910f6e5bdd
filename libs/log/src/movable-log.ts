import { asError, type Epoch, invariant, Lane, type Offset, offset } from '@trunkline/kernel';
import { RecordBatch } from '@trunkline/records';
import type { ActiveProducer, AppendInfo, Log, LogConfig, LogRead, TimedOffset } from './log.js';
import { LogTwin } from './log-twin.js';
import type { PartitionLog } from './partition-log.js';

const LANE_WAITING_MAX = 4096;

/** What a move needs of the world. */
export interface MoveSteps {
  /** Resolves when so many bytes more may be copied. */
  pace(bytes: number): Promise<void>;
  /** Notes on disk that the copy is the log now. It has everything that was acknowledged, and gets everything. */
  commit(): Promise<void>;
  /** Takes that back: the copy has failed. Rejects when the disk of the log fails. */
  revoke(): Promise<void>;
}

/** A move was given up: the log stays where it is. */
export class MoveEnded extends Error {
  constructor() {
    super('the move was given up');
    this.name = 'MoveEnded';
  }
}

/**
 * A log that can move to another directory while it is written and read (KIP-113).
 *
 * A copy is made; once it has come to the same end, each batch goes to both logs, and nothing counts as durable that is
 * not in both. Then the copy takes the log's place, in one turn of the event loop. So whoever uses the log notices
 * nothing, and a crash at any moment leaves one log that has everything.
 */
export class MovableLog implements Log {
  onDurable: ((durableEnd: Offset) => void) | undefined;
  onFailed: ((reason: Error) => void) | undefined;
  onDamaged: (() => void) | undefined;
  replicatedEnd: (() => Offset) | undefined;
  #current: PartitionLog;
  #twin: LogTwin | undefined;
  /** What was durable when the twin joined, and was told: never taken back. */
  #floor = 0 as Offset;
  #toldDurable = 0 as Offset;
  #isEnded = false;
  #tellEnded: () => void = () => {};
  /** Wakes who waits for more to be durable. */
  #wake: (() => void) | undefined;
  /** Steps of the copy, and what cuts the log. */
  readonly #lane: Lane;

  constructor(log: PartitionLog) {
    this.#lane = new Lane(`moves of ${log.dir}`, LANE_WAITING_MAX);
    this.#current = log;
    this.#toldDurable = log.durableEnd;
    this.#adopt(log);
  }

  /** The log as it lies in a directory now. */
  get current(): PartitionLog {
    return this.#current;
  }
  get startOffset(): Offset {
    return this.#current.startOffset;
  }
  get endOffset(): Offset {
    return this.#current.endOffset;
  }
  get durableEnd(): Offset {
    const { durableEnd } = this.#current;
    if (this.#twin?.isJoined !== true) return durableEnd;
    return offset(Math.max(this.#floor, Math.min(durableEnd, this.#twin.log.durableEnd)));
  }
  get isDamaged(): boolean {
    return this.current.isDamaged;
  }
  get sizeBytes(): number {
    return this.#current.sizeBytes;
  }

  appendAsLeader(batch: RecordBatch, epoch: Epoch): AppendInfo {
    const appended = this.#current.appendAsLeader(batch, epoch);
    if (this.#twin !== undefined && !appended.duplicate) this.#twin.appended(batch);
    return appended;
  }
  appendAsFollower(lent: readonly RecordBatch[]): AppendInfo {
    // Of two logs, one may need them for longer than `durableEnd` says.
    const batches = this.#twin === undefined ? lent : lent.map(({ bytes }) => RecordBatch.parse(new Uint8Array(bytes)));
    const appended = this.#current.appendAsFollower(batches);
    if (this.#twin !== undefined) for (const batch of batches) this.#twin.appended(batch);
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
    return this.#cut(async () => {
      await this.#current.truncateTo(to);
      await this.#twin?.truncateTo(this.#current.endOffset);
    });
  }
  restartAt(to: Offset): Promise<void> {
    return this.#cut(async () => {
      await this.#current.restartAt(to);
      await this.#twin?.log.restartAt(to);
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
    this.#twin?.log.reconfigure(config);
  }
  async flush(): Promise<Offset> {
    await this.#both((log) => log.flush());
    return this.durableEnd;
  }
  applyRetention(nowMs: number): Promise<number> {
    return this.#current.applyRetention(nowMs);
  }
  fail(reason: Error): void {
    this.#current.fail(reason);
  }
  close(): Promise<void> {
    this.endMove();
    return this.#current.close();
  }

  /**
   * Moves the log to `copy`, which holds the beginning of it or nothing, and resolves with the log that was left: nothing
   * uses it any more. Rejects with {@link MoveEnded} after {@link endMove}, or with what a disk says; the log is where it
   * was then, and `copy` is left as it is.
   */
  async moveTo(copy: PartitionLog, steps: MoveSteps): Promise<PartitionLog> {
    invariant(this.#twin === undefined, 'a log moves to one place at a time');
    const twin = new LogTwin(copy);
    copy.replicatedEnd = () => 0 as Offset; // Retention is the log's own; the copy follows.
    copy.onDurable = () => this.#moved();
    this.#twin = twin;
    this.#isEnded = false;
    const ended = new Promise<void>((resolve) => (this.#tellEnded = resolve));
    const pace = (bytes: number): Promise<void> => Promise.race([steps.pace(bytes), ended]);
    try {
      for (;;) {
        await this.#untilJoined(twin, pace);
        const left = await this.#lane.run(() => this.#takeOver(twin, steps)); // Nobody cuts the logs meanwhile.
        if (left !== undefined) return left;
      }
    } finally {
      if (this.#twin !== undefined) {
        this.#twin = undefined;
        copy.onDurable = undefined;
        this.#moved(); // What waited for the copy's disk need not any more.
      }
    }
  }

  /** Ends a move that is under way, unless it is past the point of return. */
  endMove(): void {
    this.#isEnded = true;
    this.#tellEnded();
    this.#wake?.();
  }

  /** The log that was left; undefined: the twin missed a batch, and copies on. */
  async #takeOver(twin: LogTwin, steps: MoveSteps): Promise<PartitionLog | undefined> {
    const source = this.#current;
    if (twin.log.startOffset < source.startOffset) await twin.log.advanceStartOffset(source.startOffset);
    await twin.log.flush();
    this.#mustGoOn();
    await this.#orFail(steps.commit());
    if (twin.broken === undefined && twin.log.failed === undefined) {
      source.onDurable = source.onFailed = source.onDamaged = source.replicatedEnd = undefined;
      this.#twin = undefined;
      this.#adopt(twin.log);
      this.#moved();
      return source;
    }
    await this.#orFail(steps.revoke());
    if (twin.log.failed !== undefined) throw twin.log.failed;
    twin.leave();
    this.#moved();
    return undefined;
  }

  /** Nobody knows what is on the disk when this fails: the log may acknowledge nothing more. */
  async #orFail(noted: Promise<void>): Promise<void> {
    try {
      await noted;
    } catch (reason) {
      this.#current.fail(asError(reason));
      throw reason;
    }
  }

  async #untilJoined(twin: LogTwin, pace: MoveSteps['pace']): Promise<void> {
    for (;;) {
      this.#mustGoOn();
      const end = this.#current.durableEnd;
      const copied = await this.#lane.run(() => this.#copyAndJoin(twin));
      if (twin.isJoined) return;
      if (copied > 0) await pace(copied);
      else await this.#untilMoved(end);
    }
  }

  async #copyAndJoin(twin: LogTwin): Promise<number> {
    const source = this.#current;
    const copied = await twin.copy(source);
    const before = this.durableEnd;
    if (twin.join(source)) {
      this.#floor = before;
      const reign = source.epochForOffset(source.endOffset);
      // A reign in which nothing was written yet is in no batch.
      if (reign !== undefined) await twin.log.beginEpoch(reign, source.endOffset);
    }
    return copied;
  }

  #mustGoOn(): void {
    if (this.#isEnded) throw new MoveEnded();
    if (this.#current.failed !== undefined) throw this.#current.failed;
  }

  /** Resolves when more is durable than that, or nothing will be. */
  async #untilMoved(end: Offset): Promise<void> {
    if (this.#isEnded || this.#current.failed !== undefined || this.#current.durableEnd > end) return;
    await new Promise<void>((resolve) => (this.#wake = resolve));
    this.#wake = undefined;
  }

  #adopt(log: PartitionLog): void {
    this.#current = log;
    log.onDurable = () => this.#moved();
    log.onFailed = (reason) => {
      this.#wake?.();
      this.onFailed?.(reason);
    };
    log.onDamaged = () => this.onDamaged?.();
    log.replicatedEnd = () => this.replicatedEnd?.() ?? log.durableEnd;
  }

  #moved(): void {
    this.#wake?.();
    const { durableEnd } = this;
    if (durableEnd <= this.#toldDurable) return;
    this.#toldDurable = durableEnd;
    this.onDurable?.(durableEnd);
  }

  /** What concerns records that a joined twin has, too. */
  async #both(act: (log: PartitionLog) => Promise<unknown>): Promise<void> {
    const twin = this.#twin;
    const mirrored = twin?.isJoined === true && twin.broken === undefined ? act(twin.log) : undefined;
    await Promise.all([act(this.#current), mirrored?.catch(() => {})]); // That the twin failed, the move finds.
  }

  #cut(cut: () => Promise<void>): Promise<void> {
    const cutting = async (): Promise<void> => {
      await cut();
      this.#floor = offset(Math.min(this.#floor, this.#current.endOffset));
      this.#toldDurable = this.#current.durableEnd;
      this.#wake?.();
    };
    return this.#twin === undefined ? cutting() : this.#lane.run(cutting);
  }
}
