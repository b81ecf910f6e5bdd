import { type Clock, type Timer, soon } from '@trunkline/kernel';
import { type GateMode, KeyGates } from './key-gates.js';
import type { LogKeeper } from './log-keeper.js';
import type { Now, ShardMarker, ShardTransaction, StateMachine } from './state-machine.js';

/** A request that has no response yet. */
export interface PendingRequest {
  readonly fail: (reason: Error) => void;
  /** The key of its input. Empty until the shard has accepted the request. */
  key: string;
  /** True if it waits for the log, false if it waits for other members. */
  waitsForLog: boolean;
  /** True once it has a response or has failed. A settled request that is still queued is skipped. */
  settled: boolean;
}

interface Task<Input> {
  readonly input: Input;
  /** Undefined for timer inputs. */
  readonly request: PendingRequest | undefined;
}

/** Consecutive decisions that the log accepts or rejects together, or one marker. */
interface Batch<Record> {
  /** Set for a transactional decision, which shares its batch with no other. */
  readonly transaction?: ShardTransaction | undefined;
  readonly marker?: { readonly marker: ShardMarker; readonly request: PendingRequest };
  readonly records: Record[];
  readonly replies: (() => void)[];
  readonly held: HeldKey[];
}

/** A key whose records are in a batch, and the request that produced them. */
interface HeldKey {
  readonly key: string;
  readonly mode: GateMode;
  readonly request: PendingRequest | undefined;
  readonly sinceMs: number;
}

/** A commit that takes at least this long is reported to the machine through `waited`. */
const SLOW_COMMIT_MS = 500;

/** The callbacks through which a loaded shard reports log problems to its runtime. */
export interface ShardEvents {
  /**
   * An append has not been committed within the commit timeout. Called again after each further timeout. `isStuck` is
   * true for a key whose requests all depend on that append, including parked requests from other members.
   */
  timedOut(isStuck: (key: string) => boolean): void;
  /** The log rejected the append without writing anything. Only this request is affected. */
  rejected(request: PendingRequest, reason: unknown): void;
  /** An append failed, and the shard accepts no further input. */
  failed(reason: unknown, wasSnapshot: boolean): void;
}

/**
 * Drives one loaded state machine: input → decide → append → commit → replay → respond.
 *
 * Decisions are made synchronously when their input arrives. Those made while an append is in flight go into the next
 * append, so that many requests share one write and one sync.
 */
export class LoadedShard<Input, Record> {
  readonly #gates = new KeyGates<Task<Input>>();
  /** The decisions made since the last append, in order. */
  #batches: Batch<Record>[] = [];
  #flushing = false;
  #stopped = false;
  /** When the append in flight times out. */
  #commitDueMs: number | undefined;
  #commitTimer: Timer | undefined;
  #wake: { readonly atMs: number; readonly timer: Timer } | undefined;

  constructor(
    readonly machine: StateMachine<Input, Record>,
    readonly keeper: LogKeeper<Record>,
    readonly clock: Clock,
    readonly commitTimeoutMs: number,
    readonly events: ShardEvents,
  ) {
    machine.loaded(this.now);
    this.#scheduleTimer();
    this.#scheduleFlush(); // The loaded log may be due for a snapshot.
  }

  get now(): Now {
    return { wallMs: this.clock.nowMs(), monotonicMs: this.clock.monotonicMs() };
  }

  /** Decides an input now, or once the in-flight records of its key are committed. */
  submit(task: Task<Input>): void {
    const key = this.machine.keyOf(task.input);
    if (task.request !== undefined) task.request.key = key;
    if (this.#gates.enter(key, this.machine.modeOf(task.input), task)) this.#run(key, task);
    else if (task.request !== undefined) task.request.waitsForLog = true;
  }

  /**
   * Queues a marker after all decisions made so far. It takes no gate: a decision must be valid whether or not the
   * markers in flight are committed.
   */
  submitMarker(marker: ShardMarker, request: PendingRequest, reply: () => void): void {
    request.waitsForLog = true;
    this.#batches.push({ marker: { marker, request }, records: [], replies: [reply], held: [] });
    this.#scheduleFlush();
  }

  /** Whether records of an exclusive input are in flight. */
  isChanging(key: string): boolean {
    return this.#gates.isExclusive(key);
  }

  /** Stops deciding, appending and responding. */
  stop(): void {
    this.#stopped = true;
    this.#commitTimer?.cancel();
    this.#wake?.timer.cancel();
  }

  #run(key: string, { input, request }: Task<Input>): void {
    if (request?.settled === true) return;
    const { records, replies } = this.machine.decide(input, this.now);
    if (request !== undefined) request.waitsForLog = records.length > 0;
    this.#scheduleTimer();
    if (records.length === 0) {
      for (const reply of replies) reply();
      return;
    }
    const mode = this.machine.modeOf(input);
    this.#gates.hold(key, mode);
    const batch = this.#batchFor(this.machine.transactionOf?.(input));
    batch.held.push({ key, mode, request, sinceMs: this.clock.monotonicMs() });
    for (const record of records) batch.records.push(record);
    for (const reply of replies) batch.replies.push(reply);
    this.#scheduleFlush();
  }

  #batchFor(transaction: ShardTransaction | undefined): Batch<Record> {
    const last = this.#batches.at(-1);
    if (last !== undefined && (last.marker ?? last.transaction ?? transaction) === undefined) return last;
    const batch: Batch<Record> = { transaction, records: [], replies: [], held: [] };
    this.#batches.push(batch);
    return batch;
  }

  #scheduleFlush(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    soon(() => void this.#flush());
  }

  /** Appends batches until none is left. It rejects only on a bug. */
  async #flush(): Promise<void> {
    while (!this.#stopped) {
      const snapshot = this.keeper.snapshotIsDue(this.machine.entries);
      if (!snapshot && this.#batches.length === 0) break;
      try {
        if (snapshot)
          await this.#withCommitTimeout(this.keeper.snapshot(this.machine.snapshot(), () => !this.#stopped));
        else await this.#append();
      } catch (reason) {
        if (!this.#stopped) this.events.failed(reason, snapshot);
        return;
      }
    }
    this.#flushing = false;
  }

  async #append(): Promise<void> {
    const batches = this.#batches;
    this.#batches = [];
    const written: Batch<Record>[] = [];
    const commits: Promise<void>[] = [];
    for (const batch of batches) {
      try {
        batch.transaction?.beforeAppend?.();
        commits.push(batch.marker ? this.keeper.appendMarker(batch.marker.marker) : this.keeper.append(batch.records));
        written.push(batch);
      } catch (reason) {
        // Nothing of this batch was written. The in-memory changes of shared inputs stay valid, so only they fail.
        if (batch.held.some(({ mode }) => mode === 'exclusive')) {
          void Promise.allSettled(commits); // The reload waits for them.
          throw reason;
        }
        for (const { request } of batch.marker ? [batch.marker] : batch.held) {
          if (request !== undefined) this.events.rejected(request, reason);
        }
      }
    }
    if (commits.length > 0) await this.#withCommitTimeout(commits.length === 1 ? commits[0]! : Promise.all(commits));
    if (this.#stopped) return;
    for (const { marker, records, replies } of written) {
      if (marker !== undefined) this.machine.replayMarker?.(marker.marker);
      for (const record of records) this.machine.replay(record);
      for (const reply of replies) reply();
    }
    this.#release(batches.length === 1 ? batches[0]!.held : batches.flatMap(({ held }) => held));
  }

  async #withCommitTimeout(done: Promise<unknown>): Promise<void> {
    this.#commitDueMs = this.clock.monotonicMs() + this.commitTimeoutMs;
    this.#commitTimer ??= this.clock.after(this.commitTimeoutMs, () => this.#checkCommit());
    try {
      await done;
    } finally {
      this.#commitDueMs = undefined;
    }
  }

  /** The timer is not reset for each append, so it may find a later append than the one that started it. */
  #checkCommit(): void {
    this.#commitTimer = undefined;
    if (this.#commitDueMs === undefined) return;
    const nowMs = this.clock.monotonicMs();
    const isOverdue = nowMs >= this.#commitDueMs;
    if (isOverdue) this.#commitDueMs = nowMs + this.commitTimeoutMs;
    this.#commitTimer = this.clock.after(this.#commitDueMs - nowMs, () => this.#checkCommit());
    if (isOverdue) this.events.timedOut((key) => this.#gates.isExclusive(key));
  }

  /** Releases the gates and runs the tasks that were queued behind them. */
  #release(held: readonly HeldKey[]): void {
    const { now } = this;
    let slow: Map<string, number> | undefined;
    for (const { key, mode, sinceMs } of held) {
      this.#gates.release(key, mode);
      const waitedMs = now.monotonicMs - sinceMs;
      if (waitedMs >= (slow?.get(key) ?? SLOW_COMMIT_MS)) (slow ??= new Map()).set(key, waitedMs);
    }
    if (slow !== undefined) {
      for (const [key, waitedMs] of slow) this.machine.waited(key, now, waitedMs);
      this.#scheduleTimer();
    }
    for (const { key } of held) {
      for (let task = this.#gates.next(key); task !== undefined; task = this.#gates.next(key)) this.#run(key, task);
    }
  }

  #scheduleTimer(): void {
    const atMs = this.machine.nextDueMs();
    if (atMs === this.#wake?.atMs) return;
    this.#wake?.timer.cancel();
    this.#wake = undefined;
    if (atMs === undefined || this.#stopped) return;
    const timer = this.clock.after(Math.max(0, atMs - this.clock.monotonicMs()), () => this.#onTimer());
    this.#wake = { atMs, timer };
  }

  #onTimer(): void {
    this.#wake = undefined;
    for (const input of this.machine.due(this.now)) this.submit({ input, request: undefined });
    this.#scheduleTimer();
  }
}
