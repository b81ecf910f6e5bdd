import {
  type ChannelSpec,
  type JobRecord,
  type JobStore,
  type JobWorker,
  type JobWorkerOptions,
  type QueueStats,
  type StoredJob,
  type StoredQueue,
  TrunklineError,
} from '@trunkline/bus/engine';
import type { JobChange, JobMachine, JobQuery } from '@trunkline/jobs';
import type { Clock } from '@trunkline/kernel';
import type { MemoryStore } from '../store.js';
import { MemoryMoves } from './moves.js';
import { type MemoryQueue, nowOf, storedJob } from './queue.js';
import { MemoryWorker } from './worker.js';

/** What the job store needs of its engine. */
interface JobStoreHost {
  readonly store: MemoryStore;
  readonly clock: Clock;
  readonly takesQueues: boolean;
  /** Throws `CLOSED` unless the engine is running. */
  readonly requireOpen: () => void;
  /** What `close` ends: workers, and waits for a job. */
  readonly closers: Set<() => Promise<void> | void>;
}

/** One engine's access to the queues of a {@link MemoryStore}. */
export class MemoryJobStore implements JobStore {
  readonly moves: MemoryMoves;
  readonly #host: JobStoreHost;

  constructor(host: Omit<JobStoreHost, 'closers'>) {
    this.#host = { ...host, closers: new Set() };
    this.moves = new MemoryMoves(host);
  }

  async open(spec: ChannelSpec): Promise<StoredQueue | undefined> {
    const { store, takesQueues, requireOpen } = this.#host;
    requireOpen();
    store.changes += 1;
    if (takesQueues && store.earlierClients.length === 0) store.ensureQueue(spec);
    return await this.find(spec.channel);
  }

  async find(channel: string): Promise<StoredQueue | undefined> {
    this.#host.requireOpen();
    const queue = this.#host.store.queueOf(channel);
    return queue && new MemoryStoredQueue(queue, this.#host);
  }

  async disown(channel: string): Promise<boolean> {
    this.#host.requireOpen();
    return this.#host.store.disown(channel);
  }

  async close(): Promise<void> {
    for (const close of Array.from(this.#host.closers)) await close();
    this.#host.closers.clear();
  }
}

class MemoryStoredQueue implements StoredQueue {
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
    return job && { ...storedJob(job), ...(record !== undefined && { record }) };
  }

  async finished(id: string, signal: AbortSignal): Promise<StoredJob | undefined> {
    signal.throwIfAborted();
    const job = this.#machine().lookup(id);
    if (job === undefined) return undefined;
    const isFinished = job.state === 'completed' || job.state === 'failed' || job.state === 'cancelled';
    if (isFinished) return storedJob(job, true);
    const finished = await this.#waitFor(id, signal);
    if (finished !== undefined) return finished;
    signal.throwIfAborted();
    if (this.queue.isDisowned) throw this.#disowned();
    throw new TrunklineError('CLOSED', `${this.queue.channel}: the engine closed before job "${id}" finished`);
  }

  async list(query: JobQuery): Promise<{ readonly jobs: readonly StoredJob[]; readonly hasMore: boolean }> {
    const { jobs, hasMore } = this.#machine().list(query);
    return { jobs: jobs.map((job) => storedJob(job)), hasMore };
  }

  async record(offset: number): Promise<JobRecord | undefined> {
    this.#machine();
    return this.queue.record(offset);
  }

  async stats(): Promise<QueueStats> {
    return { ...this.#machine().stats(nowOf(this.host.clock)), workers: this.queue.members.size };
  }

  async change(id: string, change: JobChange): Promise<boolean> {
    this.queue.changed();
    return this.#machine().change(id, change, nowOf(this.host.clock));
  }

  async purge({ includesDelayed }: { readonly includesDelayed: boolean }): Promise<number> {
    this.queue.changed();
    return this.#machine().purge(includesDelayed, nowOf(this.host.clock));
  }

  /** Resolves with undefined if the wait ends before the job does. */
  #waitFor(id: string, signal: AbortSignal): Promise<StoredJob | undefined> {
    const { finishWaiters } = this.queue;
    const waiters = finishWaiters.get(id) ?? new Set();
    return new Promise((resolve) => {
      const stop = (): void => end(undefined);
      const end = (job: StoredJob | undefined): void => {
        waiters.delete(end);
        if (waiters.size === 0) finishWaiters.delete(id);
        this.host.closers.delete(stop);
        signal.removeEventListener('abort', stop);
        resolve(job);
      };
      finishWaiters.set(id, waiters.add(end));
      this.host.closers.add(stop);
      signal.addEventListener('abort', stop);
    });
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
