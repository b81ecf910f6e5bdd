import { type Timer, channelFor, fromUtf8, joinConditions } from '@trunkline/kernel';
import type { Delivery, Subscription } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { errorMessage } from '../../../core/errors/thrown-value.js';
import { readHistory } from '../../../engine-kit/read-history.js';
import { UnreadJobs } from '../../tracked/unread-jobs.js';
import { AttachmentReader } from './attachment-reader.js';
import { type JobEntry, type JobTable, isFinished } from './job-table.js';
import { KEY_PREFIX, type Operation } from './operations.js';
import { Replica } from './replica.js';
import { Snapshots } from './snapshots.js';
import { type PendingBatch, type StateDependencies, type StateWriter } from './state-writer.js';
import { subscribeTo } from '../../../core/waiting.js';

/** How long a stored record may take to come back. Health is down after the shorter time. */
const READ_BACK_TIMEOUT_MS = 30_000;
const STALLED_AFTER_MS = 10_000;
/** A snapshot is due when the log has grown by this much, plus an amount in proportion to the snapshot's size. */
const TAIL_BYTES_MIN = 1_048_576;
/** A snapshot is also due when half the jobs, and at least this many, are forgotten. It frees their space. */
const FORGOTTEN_JOBS_MIN = 100;

/** Called when a job finishes or is replaced, or with undefined when it may have changed in any way. */
export type JobListener = (entry: JobEntry | undefined) => void;

interface ReadBack {
  readonly applied: Promise<readonly number[]>;
  readonly results: number[];
  readonly settle: (error?: TrunklineError) => void;
  readonly sinceMs: number;
}

/** Follows the state log of one queue. It starts when it is first needed. */
export class StateReader {
  readonly unread: UnreadJobs<JobEntry>;
  #replica = new Replica();
  readonly #snapshots: Snapshots;
  readonly #attachments: AttachmentReader;
  readonly #readBacks = new Map<string, ReadBack>();
  readonly #listeners = new Map<string, JobListener[]>();
  readonly #closing = new AbortController();
  /** Keeps the processes from all writing a snapshot at the same time. */
  readonly #snapshotJitter: number;
  #subscription: Subscription | undefined;
  #opening: Promise<void> | undefined;
  #loading: Promise<void> | undefined;
  #isOpen = false;
  #needsLoad = true;
  #epoch = 0;
  #hasSeenLoss = false;
  #isSnapshotting = false;
  #loadFailure: string | undefined;
  #snapshotFailure: string | undefined;

  constructor(
    private readonly deps: StateDependencies,
    private readonly writer: StateWriter,
  ) {
    this.unread = new UnreadJobs(deps.clock);
    this.#snapshots = new Snapshots(deps, writer);
    this.#attachments = new AttachmentReader(deps, writer.channel);
    this.#snapshotJitter = 1 + deps.random.below(100) / 200;
  }

  /** It may lag. After `commit` has resolved, it includes everything that was stored before that call. */
  get table(): JobTable {
    return this.#replica.table;
  }

  /** Whether the log was deleted or truncated while this reader followed it. */
  get hasSeenLoss(): boolean {
    return this.#hasSeenLoss;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Why the state cannot be followed; undefined if it can. */
  get problem(): string | undefined {
    if (!this.#isOpen) return undefined;
    const status = this.#subscription?.status();
    const [oldest] = this.#readBacks.values();
    const isStalled = oldest !== undefined && this.deps.clock.monotonicMs() - oldest.sinceMs > STALLED_AFTER_MS;
    const problem = joinConditions(
      status?.state === 'failed' ? (status.reason ?? 'it cannot be read') : undefined,
      this.#loadFailure,
      isStalled ? `a write has been pending for more than ${STALLED_AFTER_MS} ms` : undefined,
      this.#snapshotFailure,
    );
    return problem === undefined ? undefined : `${this.writer.channel}: ${problem}`;
  }

  /** Resolves once the stored state is loaded. After a failure, the next call tries again. */
  open(): Promise<void> {
    this.#opening ??= this.#open().catch((reason: unknown) => {
      this.#opening = undefined;
      throw TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    });
    return this.#opening;
  }

  /** Stores an operation, or none, and resolves once the table includes it. */
  commit(operation?: Operation): Promise<unknown> {
    if (!this.#isOpen) return this.open().then(() => this.commit(operation));
    const batch = this.writer.batch();
    if (operation !== undefined) batch.operations.push(operation);
    return this.#readBack(batch);
  }

  /** Like `commit`, and resolves with the number of jobs that the operation has cancelled. */
  async count(operation: Operation): Promise<number> {
    await this.open();
    this.writer.checkCapacity();
    const batch = this.writer.batch();
    const index = batch.operations.push(operation) - 1;
    const results = await this.#readBack(batch);
    return results.at(index - batch.operations.length) ?? 0;
  }

  listen(id: string, listener: JobListener): void {
    const listeners = this.#listeners.get(id);
    this.#listeners.set(id, listeners === undefined ? [listener] : [...listeners, listener]);
  }

  unlisten(id: string, listener: JobListener): void {
    const others = this.#listeners.get(id)?.filter((each) => each !== listener) ?? [];
    if (others.length === 0) this.#listeners.delete(id);
    else this.#listeners.set(id, others);
  }

  /** The keys of the attachments with this name. */
  attachmentKeys(name: string): string[] {
    const prefix = `${KEY_PREFIX.attachment}${name} `;
    return [...this.#replica.attachments.keys()].filter((key) => key.startsWith(prefix));
  }

  hasAttachment(key: string): boolean {
    return this.#replica.attachments.has(key);
  }

  /** Reads an attachment from the engine. Undefined if it does not exist. */
  async attachment(key: string): Promise<Delivery | undefined> {
    const offset = this.#replica.attachments.get(key);
    if (offset === undefined) return undefined;
    const record = await this.#attachments.read(offset);
    if (record !== undefined) return record;
    // The message of a job can be stored again, and compaction then removes the earlier record.
    await this.commit();
    return this.#replica.attachments.get(key) === offset ? undefined : await this.attachment(key);
  }

  async close(): Promise<void> {
    this.#closing.abort(new TrunklineError('CLOSED', `${this.writer.queue}: the bus is closed`));
    this.#isOpen = false;
    this.#opening = undefined;
    for (const { settle } of this.#readBacks.values()) settle(TrunklineError.from(this.#closing.signal.reason));
    this.#notifyAll();
    await this.#subscription?.close(0);
  }

  async #open(): Promise<void> {
    const { signal } = this.#closing;
    signal.throwIfAborted();
    await this.writer.createChannels();
    const channels = [this.writer.channel];
    const recreated = (): void => this.#reset();
    this.#subscription ??= await subscribeTo(
      this.deps.engine,
      { channels, mode: { kind: 'broadcast' }, order: 'partition', concurrency: 1, from: 'latest', recreated, signal },
      (record) => this.#receive(record),
    );
    await this.#load();
    signal.throwIfAborted();
    this.#isOpen = true;
  }

  #readBack({ key, stored }: PendingBatch): Promise<readonly number[]> {
    const known = this.#readBacks.get(key);
    if (known !== undefined) return known.applied;
    const { clock } = this.deps;
    const results: number[] = [];
    let timer: Timer | undefined;
    let settle: ReadBack['settle'] = () => {};
    const applied = new Promise<readonly number[]>((resolve, reject) => {
      settle = (error) => {
        this.#readBacks.delete(key);
        timer?.cancel();
        if (error === undefined) resolve(results);
        else reject(error);
      };
    });
    const startTimer = (): void => {
      if (!this.#readBacks.has(key)) return;
      timer = clock.after(READ_BACK_TIMEOUT_MS, () => {
        const detail = `${this.writer.channel}: a write was stored but not read back within ${READ_BACK_TIMEOUT_MS} ms`;
        settle(new TrunklineError('ENGINE_UNAVAILABLE', detail));
      });
    };
    this.#readBacks.set(key, { applied, results, settle, sinceMs: clock.monotonicMs() });
    stored.then(startTimer, settle);
    return applied;
  }

  async #receive(record: Delivery): Promise<void> {
    const { offset, epoch = 0 } = record;
    if (epoch !== this.#epoch) this.#reset();
    this.#epoch = epoch;
    if (this.#needsLoad || this.#loading !== undefined) await this.#load();
    if (offset > this.#replica.position + 1) await this.#load();
    if (offset > this.#replica.position) this.#apply(this.#replica, record)?.();
    this.#snapshotIfDue();
  }

  /** The log has lost data. Rebuilding from what remains gives the same state as in every other process. */
  #reset(): void {
    this.#replica = new Replica();
    this.#needsLoad = this.#hasSeenLoss = true;
  }

  /** Returns a function that resolves the writers who wait for this record. */
  #apply(replica: Replica, record: Delivery): (() => void) | undefined {
    try {
      const results = replica.apply(record);
      if (results === undefined || this.#readBacks.size === 0) return undefined;
      const [key, part] = fromUtf8(record.key!).split(' ');
      const readBack = this.#readBacks.get(key!);
      if (readBack === undefined) return undefined;
      return () => {
        readBack.results.push(...results);
        if (part === undefined) readBack.settle();
      };
    } catch (reason) {
      const fields = { offset: record.offset, error: errorMessage(reason) };
      this.deps.logger.warn(`${this.writer.channel}: skipped a record that cannot be decoded`, fields);
      return undefined;
    }
  }

  #load(): Promise<void> {
    this.#loading ??= this.#rebuild()
      .then(
        () => void (this.#loadFailure = undefined),
        (reason: unknown) => {
          this.#needsLoad = true;
          this.#loadFailure = `it cannot be loaded: ${errorMessage(reason)}`;
          throw reason;
        },
      )
      .finally(() => (this.#loading = undefined));
    return this.#loading;
  }

  /** Loads the newest snapshot and the records after it. Nothing sees the replica until it is known to be complete. */
  async #rebuild(): Promise<void> {
    const { signal } = this.#closing;
    const waiting: (() => void)[] = [];
    const pendingBefore = [...this.#readBacks.keys()];
    let [marker] = await this.#snapshots.markers(signal);
    for (;;) {
      this.#needsLoad = false;
      const replica = marker === undefined ? new Replica() : await this.#snapshots.read(marker, signal);
      let hasGaps = replica === undefined;
      if (replica !== undefined) {
        replica.table.onSettled = this.#keepIfUnread;
        const since = { offset: replica.position + 1 };
        for await (const record of readHistory(this.deps, this.writer.channel, { since, catchUp: true }, signal)) {
          hasGaps ||= record.offset !== replica.position + 1;
          const resolve = this.#apply(replica, record);
          if (resolve !== undefined) waiting.push(resolve);
        }
      }
      // Operations are deleted only after a snapshot covers them, so a gap is harmless unless a newer one exists.
      const [newest] = hasGaps ? await this.#snapshots.markers(signal) : [marker];
      signal.throwIfAborted();
      if (newest?.position === marker?.position && !this.#needsLoad) {
        if (replica === undefined) {
          const advice = `if ${this.writer.channel} was deleted or has lost records, stop the queue's processes, delete ${channelFor(this.writer.queue, 'snapshots')}, and start them again`;
          throw new TrunklineError('ENGINE_UNAVAILABLE', `its newest snapshot is incomplete; ${advice}`);
        }
        this.#replica = replica;
        break;
      }
      waiting.length = 0;
      marker = newest;
    }
    this.table.onSettled = (id, entry) => {
      this.#keepIfUnread(id, entry);
      this.#listeners.get(id)?.forEach((listener) => listener(entry));
    };
    for (const resolve of waiting) resolve();
    for (const key of pendingBefore) {
      const detail = `${this.writer.channel}: the state was reloaded during a write, so its outcome is unknown`;
      this.#readBacks.get(key)?.settle(new TrunklineError('ENGINE_UNAVAILABLE', detail));
    }
    this.#notifyAll();
  }

  readonly #keepIfUnread = (id: string, entry: JobEntry): void => {
    if (isFinished(entry)) this.unread.finished(id, entry);
  };

  #notifyAll(): void {
    for (const listeners of this.#listeners.values()) for (const listener of listeners) listener(undefined);
  }

  #snapshotIfDue(): void {
    const replica = this.#replica;
    const rows = replica.jobs + replica.attachments.size;
    // Small tables wait for a longer tail, relative to their size, because it is still quick to replay.
    const dueBytes = TAIL_BYTES_MIN + Math.min(rows, 20_000) * 1_000 + rows * 100;
    const hasGrown = replica.tailBytes >= dueBytes * this.#snapshotJitter;
    const hasShrunk =
      replica.peakJobs - replica.jobs >= Math.max(FORGOTTEN_JOBS_MIN, replica.jobs) * this.#snapshotJitter;
    if (this.#isSnapshotting || !(hasGrown || hasShrunk)) return;
    this.#isSnapshotting = true;
    replica.tailBytes = replica.peakJobs = 0;
    this.#snapshots
      .write(replica, this.#closing.signal)
      .then(
        () => (this.#snapshotFailure = undefined),
        (reason: unknown) => {
          if (this.isClosed) return;
          const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
          const problem = `a snapshot cannot be written, so the log keeps growing: ${error.message}`;
          if (!error.retriable) this.#snapshotFailure = problem;
          this.deps.logger.warn(`${this.writer.channel}: ${problem}`);
        },
      )
      .finally(() => (this.#isSnapshotting = false))
      .catch(() => {});
  }
}
