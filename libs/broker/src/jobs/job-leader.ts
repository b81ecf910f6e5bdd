import type { Eviction, JobMachine, JobStats, MachineReport, Now } from '@trunkline/job-store';
import { ApiError, type Offset, type PausableClock, type Timer } from '@trunkline/kernel';
import type { ExpiredSegment } from '@trunkline/broker-log';
import type { Partition } from '../replica/partition.js';
import type { JobEvents } from './job-events.js';
import { JobIndexer } from './job-indexer.js';
import { JobJournal } from './job-journal.js';
import { JobOffloader } from './job-offloader.js';
import { jobOperations } from './job-operations.js';
import type { HostedJob, JobOperations, JobPartition, JobWatcher } from './job-partition.js';
import type { JobServices } from './job-services.js';
import type { JournalExtent } from './load-journal.js';
import { decodeCopy } from './queue-records.js';
import { QueueRetention } from './queue-retention.js';
import { RecordReader } from './record-reader.js';
import type { StoredRecord } from './stored-record.js';
import { type ResolvedReport, readByHandle, readNotes, readReport, readStacks } from './stored-values.js';

export interface JobLeaderOptions {
  readonly partition: Partition;
  readonly services: JobServices;
  readonly events: JobEvents;
  readonly loaded: JournalExtent;
  readonly machine: JobMachine;
  /** The machine was restored at its latest reading. */
  readonly leaseClock: PausableClock;
  /** Called with the memory that the queue now takes. */
  readonly charge: (bytes: number) => void;
  /** Throws once the leader epoch has ended. */
  readonly checkLeadership: () => void;
  /** The machine may no longer match the log. The callee must call {@link JobLeader.close}. */
  readonly onFailed: (reason: unknown) => void;
}

interface PendingOperation {
  /** It runs once the records below this offset are indexed. */
  readonly until: number;
  readonly run: () => void;
  readonly reject: (reason: unknown) => void;
}

/** Indexing that nobody has observed is journaled after this much of the log, which bounds the search for the journal. */
const UNJOURNALED = { offsets: 4_096, bytes: 1024 * 1024 } as const;
const SLICE_JOBS = 8_192;
const PENDING_OPERATIONS_MAX = 10_000;
/** Due times follow the wall clock, whose steps a timer does not notice. */
const TIMER_MS_MAX = 60_000;
/** The timer's interval while there are leases. About this much of an outage counts against them. */
const LEASE_TICK_MS = 500;
/** A timer may be this late on a broker that still serves. */
const TIMER_SLACK_MS = 50;
/** The memory that is set aside for a record that is not indexed yet. */
const UNINDEXED_BYTES = 100;

/** Runs the machine of a queue's partition on its leader, from the replay of its journal until it is closed. */
export class JobLeader implements JobPartition {
  readonly partition: Partition;
  readonly #services: JobServices;
  readonly #events: JobEvents;
  readonly #machine: JobMachine;
  readonly #indexer: JobIndexer;
  readonly #journal: JobJournal;
  readonly #reader: RecordReader;
  readonly #retention: QueueRetention;
  readonly #offloader: JobOffloader;
  readonly #operations: JobOperations;
  readonly #leaseClock: PausableClock;
  /** Whether the latest timer found leases that could not be renewed. */
  #isUnavailable = false;
  #pending: PendingOperation[] = [];
  #isCatchingUp = false;
  #isDisowning = false;
  #flushedOffset: number;
  #unjournaledBytes = 0;
  #timer: { readonly atMs: number; readonly handle: Timer } | undefined;
  #ended: ApiError | undefined;

  constructor(private readonly options: JobLeaderOptions) {
    const { partition, services, loaded } = options;
    this.partition = partition;
    this.#services = services;
    this.#events = options.events;
    this.#leaseClock = options.leaseClock;
    this.#leaseClock.read(-Infinity); // The time of the load does not count against the leases.
    const machine = (this.#machine = options.machine);
    this.#flushedOffset = machine.nextOffset;
    const checkLeadership = (): void => this.#check();
    const shared = { ...services, partition, machine, checkLeadership, nextSlice: () => this.#nextSlice() };
    const onAppended = (offset: number): void => {
      if (machine.nextOffset === offset) machine.skipTo(offset + 1);
    };
    const { replayFrom, journalBytes, otherBytes } = loaded;
    const journal = new JobJournal({ ...shared, onAppended }, { replayFrom, journalBytes, otherBytes });
    this.#journal = journal;
    this.#indexer = new JobIndexer(partition, machine, services.compression, (sizeBytes) => {
      journal.countSkipped(sizeBytes);
      this.#unjournaledBytes += sizeBytes;
    });
    this.#reader = new RecordReader({
      ...shared,
      log: partition.log,
      onUnreadable: (problem) => services.onProblem(partition, problem),
    });
    this.#retention = new QueueRetention({ ...shared, journal, reader: this.#reader });
    this.#offloader = new JobOffloader({ ...shared, journal, onStep: () => this.#afterChanges(false, this.#now()) });
    this.#operations = jobOperations(machine, journal, () => this.#offloader.isActive);
  }

  /** The unfinished jobs, and the finished ones that are kept. */
  get jobCount(): number {
    return this.#machine.size;
  }

  get unfinishedCount(): number {
    return this.#machine.unfinishedCount;
  }

  /** Its counts are too low until it has indexed the records that it inherited. */
  get isRecovering(): boolean {
    return this.#indexer.isRecovering;
  }

  get isShrinking(): boolean {
    return this.#offloader.isCatchingUp;
  }

  get problem(): string | undefined {
    return this.#reader.problem ?? this.#retention.problem;
  }

  stats(): JobStats {
    return this.#machine.stats(this.#now());
  }

  /** Whether these new records are indexed, and would become jobs under any leader. */
  hasAdded(baseOffset: number, lastOffset: number): boolean {
    return this.#machine.nextOffset > lastOffset && this.#indexer.lastUncertain < baseOffset;
  }

  run<T>(operation: (jobs: JobOperations, now: Now) => T): T | Promise<T> {
    this.#checkServing();
    this.#isUnavailable = false;
    const { log } = this.partition;
    const until = log.transactions?.oldestOpen()?.firstOffset ?? log.endOffset;
    if (this.#pending.length === 0 && !this.#isDisowning) {
      const now = this.#now();
      // The end of a tenant's rate interval is not journaled, and would leave no timer to wake a claim.
      const isDue = this.#timer !== undefined && this.#machine.nextDeadlineInMs(now) <= 0;
      this.#guarded(() => this.#catchUp(now));
      this.#check();
      if (this.#machine.nextOffset >= until) return this.#execute(operation, now, isDue);
    }
    if (this.#pending.length >= PENDING_OPERATIONS_MAX) {
      throw new ApiError('REQUEST_TIMED_OUT', `too many requests are waiting for the jobs of ${this.partition.name}`);
    }
    return new Promise((resolve, reject) => {
      const run = (): void => {
        this.#checkServing();
        resolve(this.#execute(operation, this.#now()));
      };
      this.#pending.push({ until, run, reject });
    });
  }

  committed(): Promise<void> | undefined {
    this.#check();
    return this.#journal.committed();
  }

  readRecords(handles: readonly number[]): (StoredRecord | undefined)[] | Promise<(StoredRecord | undefined)[]> {
    return this.#reader.read(handles, (record) => (record.isWrapped ? decodeCopy(record) : record));
  }

  readReport(report: Pick<MachineReport, 'job' | 'outputs'>): Promise<ResolvedReport | undefined> {
    return readReport(this.#reader, this.partition, report);
  }

  readNotes(jobs: readonly HostedJob[]): Promise<HostedJob[]> {
    return readNotes(this.#reader, jobs);
  }

  readByHandle(handles: readonly number[]): Promise<ReadonlyMap<number, Uint8Array | undefined>> {
    return readByHandle(this.#reader, handles);
  }

  readStacks(jobs: readonly HostedJob[]): Promise<(string | undefined)[]> {
    return readStacks(this.#reader, jobs);
  }

  async inSlices(slice: (jobs: JobOperations, now: Now, countMax: number) => number): Promise<number> {
    for (let total = 0; ;) {
      const count = await this.run((jobs, now) => slice(jobs, now, SLICE_JOBS));
      total += count;
      if (count < SLICE_JOBS) return total;
      await this.committed();
      await this.#nextSlice();
    }
  }

  watch(watcher: JobWatcher): void {
    this.#check();
    this.#events.watchers.add(watcher);
  }

  unwatch(watcher: JobWatcher): void {
    this.#events.watchers.delete(watcher);
  }

  async disown(
    isPossible = (jobs: JobOperations): boolean => jobs.isUntouched && !this.partition.config.moved,
  ): Promise<boolean> {
    try {
      if (!(await this.run((jobs) => (this.#isDisowning = isPossible(jobs))))) return false;
    } catch (reason) {
      if (this.partition.config.isQueue === true) throw reason;
      return true; // An earlier call has succeeded.
    }
    try {
      await this.#services.unmark(this.partition.topic);
      return true;
    } finally {
      this.#isDisowning = false;
      this.update();
    }
  }

  /** Indexes new records, applies the passing of time, and runs the operations that waited for either. */
  update(): void {
    this.#guarded(() => {
      const now = this.#now();
      this.#catchUp(now);
      this.#runPending();
      if (this.#ended !== undefined) return;
      const isFlushDue =
        this.#machine.nextOffset - this.#flushedOffset >= UNJOURNALED.offsets ||
        this.#unjournaledBytes >= UNJOURNALED.bytes;
      if (isFlushDue || this.#events.hasPending) this.#flush();
      this.#afterChanges(true, now);
    });
  }

  /** Resolves when the records that can be indexed now have been. Rejects if the leader is closed first. */
  whenIndexed(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#ended !== undefined) reject(this.#ended);
      else if (this.#indexer.isBehind) this.#pending.push({ until: this.#indexer.end, run: resolve, reject });
      else resolve();
    });
  }

  /** Handles a move of the high watermark, which can decide a transaction. */
  watermarkMoved(): void {
    if (!this.#isCatchingUp && this.#indexer.isBehind) this.update();
  }

  /** Acts on a retention check. Never rejects. */
  expire(segments: readonly ExpiredSegment[]): Promise<void> {
    return this.#inBackground(this.#retention.expire(segments));
  }

  async release(offset: Offset): Promise<void> {
    await this.run(() => {});
    await this.#retention.release(offset);
  }

  /** Appends nothing: the next request journals the change. */
  evict(eviction: Eviction): number {
    const count = this.#machine.evict(eviction, this.#now());
    this.#charge();
    return count;
  }

  close(reason: ApiError): void {
    if (this.#ended !== undefined) return;
    this.#ended = reason;
    this.#timer?.handle.cancel();
    this.#reader.close();
    for (const { reject } of this.#pending.splice(0)) reject(reason);
    this.#events.end(reason);
  }

  #catchUp(now: Now): void {
    const { isRecovering } = this.#indexer;
    if (!isRecovering) this.#machine.advance(now);
    if (this.#isCatchingUp || !this.#indexer.isBehind) return;
    const reading = this.#indexer.step(now);
    if (isRecovering && !this.#indexer.isRecovering) this.#machine.advance(now);
    if (reading === undefined && !this.#indexer.isBehind) return;
    this.#isCatchingUp = true;
    const resume = async (): Promise<void> => {
      await reading;
      await this.#services.scheduler.run(() => {
        this.#isCatchingUp = false;
        this.update();
      });
    };
    void this.#inBackground(resume());
  }

  #runPending(): void {
    while (!this.#isDisowning && (this.#pending[0]?.until ?? Infinity) <= this.#machine.nextOffset) {
      const { run, reject } = this.#pending.shift()!;
      try {
        run();
      } catch (reason) {
        reject(reason);
      }
    }
  }

  #execute<T>(operation: (jobs: JobOperations, now: Now) => T, now: Now, hasAdvanced = false): T {
    try {
      return operation(this.#operations, now);
    } catch (reason) {
      if (!(reason instanceof ApiError)) this.options.onFailed(reason); // The machine may be half changed.
      throw reason;
    } finally {
      this.#guarded(() => {
        const { hasChanges } = this.#machine;
        this.#flush();
        this.#afterChanges(hasAdvanced || hasChanges || this.#events.hasPending, now);
      });
      this.#check();
    }
  }

  #flush(): void {
    this.#journal.flush();
    this.#flushedOffset = this.#machine.nextOffset;
    this.#unjournaledBytes = 0;
  }

  #afterChanges(hasChanged: boolean, now: Now): void {
    if (hasChanged) this.#events.notify();
    if (this.#ended !== undefined) return;
    this.#charge();
    const sweeping = this.#offloader.check();
    if (sweeping !== undefined) void this.#inBackground(sweeping);
    this.#charge();
    this.#services.memory.reclaim();
    if (this.#journal.isSnapshotDue) void this.#inBackground(this.#journal.snapshot());
    if (!this.#indexer.isRecovering) this.#schedule(now);
  }

  #charge(): void {
    const unindexed = this.partition.log.endOffset - this.#machine.nextOffset;
    this.options.charge(this.#machine.sizeBytes + UNINDEXED_BYTES * unindexed);
  }

  /** A timer that is too early is kept, because deadlines move with every lease. */
  #schedule(now: Now): void {
    const inMs = this.#machine.nextDeadlineInMs(now);
    const delayMsMax = this.#machine.hasLeases ? LEASE_TICK_MS : TIMER_MS_MAX;
    const delayMs = this.#isUnavailable ? LEASE_TICK_MS : Math.min(Math.ceil(inMs), delayMsMax);
    const atMs = now.monotonicMs + delayMs;
    if (inMs !== Infinity && (this.#timer?.atMs ?? Infinity) <= atMs) return;
    this.#timer?.handle.cancel();
    this.#timer = undefined;
    if (inMs === Infinity) return;
    const handle = this.#services.clock.after(delayMs, () => {
      this.#isUnavailable = this.#machine.hasLeases && !this.#isServing();
      this.#now(); // Leaves out the time by which the timer is late.
      this.#timer = undefined;
      this.update();
      this.#guarded(() => this.#flush());
    });
    this.#timer = { atMs, handle };
  }

  #guarded(work: () => void): void {
    if (this.#ended !== undefined) return;
    try {
      this.options.checkLeadership();
      work();
    } catch (reason) {
      this.options.onFailed(reason);
    }
  }

  /** Snapshots, sweeps and retention start again later if too few replicas are in sync. */
  #inBackground(work: Promise<void>): Promise<void> {
    return work.catch((reason: unknown) => {
      const isTransient = reason instanceof ApiError && reason.code.startsWith('NOT_ENOUGH_REPLICAS');
      if (this.#ended === undefined && !isTransient) this.options.onFailed(reason);
    });
  }

  async #nextSlice(): Promise<void> {
    await this.#services.scheduler.run(() => {});
    this.#check();
  }

  #check(): void {
    if (this.#ended !== undefined) throw this.#ended;
    this.options.checkLeadership();
  }

  /** A renewal appends nothing, so without this check a leader that is cut off would confirm leases indefinitely. */
  #checkServing(): void {
    this.#check();
    const { partition } = this;
    const { clock, silentMs } = this.#services;
    partition.mustHaveMinIsr();
    if (partition.replication?.isFollowed(clock.monotonicMs(), silentMs) !== false) return;
    throw new ApiError(
      'NOT_LEADER_OR_FOLLOWER',
      `no follower is fetching ${partition.name}, so its leader may have changed`,
    );
  }

  #isServing(): boolean {
    try {
      this.#checkServing();
      return true;
    } catch {
      return false;
    }
  }

  /** Leases do not age while the leader rejects renewals, or while its timer is overdue because its process is blocked. */
  #now(): Now {
    const limitMs = this.#isUnavailable ? -Infinity : (this.#timer?.atMs ?? Infinity) + TIMER_SLACK_MS;
    return { wallMs: this.#services.clock.nowMs(), monotonicMs: this.#leaseClock.read(limitMs) };
  }
}
