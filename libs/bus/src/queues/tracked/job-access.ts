import type { Clock } from '@trunkline/kernel';
import type { Channels } from '../../core/channels.js';
import { type Contract, isTracked } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import { isJobKind, labelOf } from '../../core/contracts/job-kinds.js';
import type { Backlog } from '../../core/monitoring/metrics.js';
import { checkJobId, notTracked } from '../../core/options/tracking-options.js';
import type { PublishOptions } from '../../core/options/send-options.js';
import { BacklogMetrics } from '../backlog-metrics.js';
import type { FailureRecords } from './failure-records.js';
import { checkCleanOptions, checkFilter, checkListOptions, checkPurgeOptions, scopeOf } from './job-filters.js';
import { TrackedJob } from './job-handle.js';
import type { AnyTrackedQueue, JobCleanOptions, JobHandle, QueueJobs } from './job-types.js';
import type { AnyQueue, JobsOperations, QueueBackend } from '../queue-backend.js';
import type { PendingOperations } from '../../core/lifetime/pending-operations.js';
import type { Connection } from '../../core/lifetime/send-queues.js';
import type { BusLimits } from '../../core/options/limits.js';
import type { StoreSelector } from '../store-selector.js';
import { checkContract } from '../../core/options/input-types.js';

/** The parts of `bus.job` and `bus.jobs` that only the job store has. */
export interface StoredJobAccess {
  watcherOf(queue: AnyTrackedQueue, id: string): JobHandle['watch'];
  listsOf(queue: AnyTrackedQueue): Pick<QueueJobs, 'sets' | 'tenants' | 'watch'>;
  endWatches(): void;
}

/** How the `outbox` option takes part in the operations on jobs and sets. */
export interface JobOutbox {
  /** Runs an operation of a job's handle once the engine has the job that this process has committed. */
  afterJob<T>(queue: AnyQueue, id: string, operation: () => Promise<T>): Promise<T>;
  /** Throws `UNSUPPORTED` in a database transaction, unless the seal is exempt. */
  seal(queue: AnyQueue, set: string, options: PublishOptions, seal: () => Promise<boolean>): Promise<boolean>;
}

/** Implements `bus.job`, `bus.jobs` and `bus.backlog` on whichever store a queue has. */
export class JobAccess {
  readonly metrics: BacklogMetrics;
  readonly #waits = new Set<() => void>();

  /** `connectionFor` returns what an operation must wait for, and throws if the bus is not running. */
  constructor(
    private readonly deps: {
      readonly clock: Clock;
      readonly limits: BusLimits;
      readonly channels: Channels;
      readonly stores: StoreSelector;
      readonly failures: FailureRecords;
      readonly operations: PendingOperations;
    },
    private readonly connectionFor: (contract: Contract) => Connection | undefined,
    private readonly stored: StoredJobAccess,
    private readonly outbox: JobOutbox | undefined,
  ) {
    this.metrics = new BacklogMetrics(deps, (queue) => this.backlog(queue));
  }

  job(queue: Contract, id: string): JobHandle<unknown> {
    checkContract(queue);
    if (!isTracked(queue)) throw notTracked(queue.name, 'bus.job');
    checkJobId(queue.name, id);
    return new TrackedJob(
      {
        clock: this.deps.clock,
        limits: this.deps.limits,
        queue: queue.name,
        use: (operation) => {
          const use = (): ReturnType<typeof operation> => this.#use(queue, (store) => operation(store.job(queue, id)));
          return this.outbox?.afterJob(queue, id, use) ?? use();
        },
        watch: this.stored.watcherOf(queue, id),
        waits: this.#waits,
      },
      id,
    );
  }

  jobs(queue: Contract): QueueJobs {
    checkContract(queue);
    if (!isTracked(queue)) throw notTracked(queue.name, 'bus.jobs');
    if (isJobKind(queue)) {
      const advice = 'pass the queue, and select the kind with list({ kind })';
      throw new TrunklineError('MISUSE', `${labelOf(queue)}: bus.jobs covers all kinds of a queue; ${advice}`);
    }
    return {
      ...this.stored.listsOf(queue),
      counts: async (filter = {}) => {
        checkFilter(queue.name, 'counts', filter);
        return await this.#use(queue, (store) => store.jobs(queue).counts(filter));
      },
      list: async (options = {}) => {
        checkListOptions(queue.name, options);
        return await this.#use(queue, (store) => store.jobs(queue).list(options));
      },
      retry: async (filter = {}) => {
        checkFilter(queue.name, 'retry', filter);
        return await this.#use(queue, () => this.deps.failures.failedJobs(queue.name).retryAll(scopeOf(filter)));
      },
      purge: async (options = {}) => {
        checkPurgeOptions(queue.name, options);
        return await this.#use(queue, (store) => store.jobs(queue).purge(options));
      },
      clean: async (options) => {
        checkCleanOptions(queue.name, options);
        return await this.#use(queue, (store) => this.#clean(queue.name, store.jobs(queue), options));
      },
    };
  }

  async backlog(queue: Contract): Promise<Backlog> {
    checkContract(queue);
    if (queue.kind !== 'queue')
      throw new TrunklineError('MISUSE', `${queue.name}: bus.backlog needs a queue, got a ${queue.kind}`);
    return await this.#use(queue, (store) => store.backlog(queue));
  }

  endWatches(): void {
    this.stored.endWatches();
  }

  /** Ends the waits for results. */
  failPending(): void {
    for (const end of this.#waits) end();
  }

  close(): void {
    this.endWatches();
    this.failPending();
    this.deps.failures.close();
  }

  async #clean(queue: string, jobs: JobsOperations, options: JobCleanOptions): Promise<number> {
    const { failures } = this.deps;
    const cleaning = { ...scopeOf(options), state: options.state, olderThanMs: options.olderThanMs ?? 0 };
    return await failures.cleanWithPayloads(queue, cleaning, () =>
      options.state === 'failed' && options.discardDeadLetters === true
        ? failures.failedJobs(queue).clean(cleaning, (olderThanMs) => jobs.clean({ ...options, olderThanMs }))
        : jobs.clean(options),
    );
  }

  #use<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    return this.deps.operations.track(queue.name, this.#run(queue, operation));
  }

  /** The operation waits in the same queue as an `enqueue`, so that neither overtakes the other. */
  async #run<T>(queue: AnyQueue, operation: (store: QueueBackend) => Promise<T>): Promise<T> {
    const { stores } = this.deps;
    const run = async (store: QueueBackend): Promise<T> => {
      try {
        return await operation(store);
      } catch (reason) {
        // A worker that owns partitions has moved the queue to the log-based store.
        const isMoved = reason instanceof TrunklineError && reason.code === 'UNSUPPORTED';
        if (isMoved && stores.forget(queue.name, store)) return await stores.use(queue, operation);
        throw reason;
      }
    };
    return await stores.use(queue, run, { connection: this.connectionFor(queue) });
  }
}
