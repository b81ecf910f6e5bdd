import {
  type JobRecord,
  type JobWorker,
  type JobWorkerOptions,
  type QueueStats,
  type StoredAdmin,
  type StoredJob,
  type EngineQueue,
  TrunklineError,
} from '@trunkline/bus/engine';
import type {
  JobChange,
  JobCleaning,
  JobMachine,
  JobPurge,
  JobQuery,
  JobSighting,
  JobUpdates,
} from '@trunkline/job-store';
import type { MachineReport, Now } from '@trunkline/job-store';
import type { Clock, Timer } from '@trunkline/kernel';
import type { MemoryStore } from '../store.js';
import { type MemoryQueue, nowOf, storedJob, storedJobWithStack, timerFor } from './queue.js';
import { MemoryWorker } from './worker.js';

/** Starts a wait, and returns a function that ends it. */
type Subscribe<T> = (notify: (value: T) => void) => () => void;

/** What the job store needs of its engine. */
export interface JobStoreHost {
  readonly store: MemoryStore;
  readonly clock: Clock;
  readonly takesQueues: boolean;
  /** Throws `CLOSED` unless the engine is running. */
  readonly requireOpen: () => void;
  /** What `close` ends: workers, and waits for a job. */
  readonly closers: Set<() => Promise<void> | void>;
}

export class MemoryEngineQueue implements EngineQueue {
  readonly tenants: EngineQueue['tenants'] = {
    get: async (name) => this.#machine().tenant(name),
    list: async (query) => this.#machine().listTenants(query),
    change: async (name, change) => this.#change((machine, now) => machine.changeTenant(name, change, now)),
    setDefaults: async (defaults) => this.#change((machine, now) => machine.setTenantDefaults(defaults, now)),
    eraseJobs: async (name) => void this.#change((machine, now) => machine.eraseJobs(name, now)),
  };

  readonly sets: EngineQueue['sets'] = {
    get: async (name) => this.#machine().set(name),
    list: async (query) => this.#machine().listSets(query),
    cancel: async (name) => this.#change((machine, now) => machine.cancelSet(name, now)),
  };

  readonly admin: StoredAdmin = {
    change: async (id, change, { ifFailedAt } = {}) =>
      this.#change((machine, now) => machine.change(id, change, now, ifFailedAt)),
    counts: async (scope) => this.#machine().counts(scope),
  };

  constructor(
    private readonly queue: MemoryQueue,
    private readonly host: JobStoreHost,
  ) {}

  async join(options: JobWorkerOptions): Promise<JobWorker> {
    this.#machine();
    const { store, clock, closers } = this.host;
    const close = (): Promise<void> => worker.close();
    const worker: JobWorker = new MemoryWorker(this.queue, clock, options, () => closers.delete(close));
    store.changes += 1;
    closers.add(close);
    return worker;
  }

  async lookup(id: string, { withRecord = false } = {}): Promise<StoredJob | undefined> {
    const job = this.#machine().lookup(id);
    const record = withRecord ? this.queue.record(job?.payload) : undefined;
    return job && { ...storedJobWithStack(job), ...(record !== undefined && { record }) };
  }

  async finished(id: string, signal: AbortSignal): Promise<StoredJob | undefined> {
    signal.throwIfAborted();
    const job = this.#machine().lookup(id);
    if (job === undefined) return undefined;
    const isFinished = job.state === 'completed' || job.state === 'failed' || job.state === 'cancelled';
    if (isFinished) return storedJob(job, true);
    return await this.#wait<StoredJob>(`job "${id}" finished`, signal, (notify) => this.queue.onFinished(id, notify));
  }

  async watch(id: string, seen: JobSighting | undefined, signal: AbortSignal): ReturnType<EngineQueue['watch']> {
    signal.throwIfAborted();
    const machine = this.#machine();
    let report = machine.report(id, seen);
    if (report === undefined) return undefined;
    if (!report.isNews) {
      const subscribe: Subscribe<MachineReport> = (notify) => this.#whileAdvancing(machine.watch(id, seen, notify));
      report = await this.#wait(`job "${id}" changed`, signal, subscribe);
    }
    const outputs = report.outputs.map(({ attempt, value }) => ({ attempt, value: value as Uint8Array }));
    return { job: storedJob(report.job, true), outputs, outputCount: report.outputCount };
  }

  async updates(after: string | undefined, signal: AbortSignal): Promise<JobUpdates> {
    signal.throwIfAborted();
    const machine = this.#machine();
    const page = machine.updates(after, nowOf(this.host.clock));
    if (after === undefined || page.hasGap || page.updates.length > 0) return page;
    await this.#wait<void>('a job changed', signal, (notify) => this.#whileAdvancing(machine.watchUpdates(notify)));
    return machine.updates(after, nowOf(this.host.clock));
  }

  async list(query: JobQuery): ReturnType<EngineQueue['list']> {
    const { jobs, recordCount = 0, ...page } = this.#machine().list(query);
    const listed = jobs.map((job, at) => {
      const record = at < recordCount ? this.queue.record(job.payload) : undefined;
      return { ...(query.withStacks === true ? storedJobWithStack(job) : storedJob(job)), ...(record && { record }) };
    });
    return { ...page, jobs: listed };
  }

  async record(offset: number): Promise<JobRecord | undefined> {
    this.#machine();
    return this.queue.record(offset);
  }

  keeps(records: readonly Pick<JobRecord, 'partition' | 'offset'>[]): boolean[] {
    this.#machine();
    const offsets = new Set(records.map(({ offset }) => offset));
    const kept = this.queue.records().filter(({ offset }) => offsets.has(offset));
    const places = new Set(kept.map(({ partition, offset }) => `${partition}/${offset}`));
    return records.map(({ partition, offset }) => places.has(`${partition}/${offset}`));
  }

  async stats(): Promise<QueueStats> {
    return { ...this.#machine().stats(nowOf(this.host.clock)), workers: this.queue.members.size };
  }

  async time(): Promise<number> {
    return this.host.clock.nowMs();
  }

  async change(id: string, change: JobChange): Promise<boolean> {
    return this.#change((machine, now) => machine.change(id, change, now));
  }

  async purge(purge: JobPurge): Promise<number> {
    return this.#change((machine, now) => machine.purge(purge, now));
  }

  async clean(cleaning: JobCleaning): Promise<number> {
    return this.#change((machine, now) => machine.clean(cleaning, now));
  }

  /** Rejects if the signal is aborted, the engine closes or the queue is disowned before `event`. */
  async #wait<T>(event: string, signal: AbortSignal, subscribe: Subscribe<T>): Promise<T> {
    const { queue, host } = this;
    const outcome = await new Promise<{ readonly value: T } | undefined>((resolve) => {
      const end = (result?: { readonly value: T }): void => {
        unsubscribe();
        queue.waits.delete(stop);
        host.closers.delete(stop);
        signal.removeEventListener('abort', stop);
        resolve(result);
      };
      const stop = (): void => end();
      const unsubscribe = subscribe((value) => end({ value }));
      queue.waits.add(stop);
      host.closers.add(stop);
      signal.addEventListener('abort', stop);
    });
    if (outcome !== undefined) return outcome.value;
    signal.throwIfAborted();
    if (queue.isDisowned) throw this.#disowned();
    throw new TrunklineError('CLOSED', `${queue.channel}: the engine closed before ${event}`);
  }

  /** Makes jobs available on time during a wait, even if no worker is claiming. Returns the extended `unsubscribe`. */
  #whileAdvancing(unsubscribe: () => void): () => void {
    const { queue } = this;
    const { clock } = this.host;
    let timer: Timer | undefined;
    const advance = (): void => {
      const machine = queue.machineAt(nowOf(clock));
      timer?.cancel();
      if (queue.watchers.has(advance)) timer = timerFor(machine, clock, advance);
    };
    queue.watchers.add(advance);
    queue.changed();
    return () => {
      queue.watchers.delete(advance);
      timer?.cancel();
      unsubscribe();
    };
  }

  #change<T>(operation: (machine: JobMachine, now: Now) => T): T {
    this.queue.changed();
    return operation(this.#machine(), nowOf(this.host.clock));
  }

  #machine(): JobMachine {
    this.host.requireOpen();
    if (this.queue.isDisowned) throw this.#disowned();
    return this.queue.machineAt(nowOf(this.host.clock));
  }

  #disowned(): TrunklineError {
    return new TrunklineError('UNSUPPORTED', `${this.queue.channel}: the queue's workers now own partitions`);
  }
}
