import { type Contract, isTracked } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import { needsJobStore } from '../../core/contracts/job-kinds.js';
import { checkJobName } from '../../core/jobs/job-names.js';
import { errorMessage, propertyOf } from '../../core/errors/thrown-value.js';
import { checkContract } from '../../core/options/input-types.js';
import { notTracked } from '../../core/options/tracking-options.js';
import type { JobSet, QueueFeature, QueueSchedules, TenantHandle } from '../feature-types.js';
import type { FailureRecords } from '../tracked/failure-records.js';
import type { JobOutbox, StoredJobAccess } from '../tracked/job-access.js';
import { jobName } from '../tracked/job-errors.js';
import type { AnyTrackedQueue, JobHandle, QueueJobs } from '../tracked/job-types.js';
import type { AnyQueue } from '../queue-backend.js';
import type { PendingOperations } from '../../core/lifetime/pending-operations.js';
import type { StoreSelector } from '../store-selector.js';
import { jobStoreFeature } from '../../pipeline/send/job-options.js';
import type { PreparedMessage } from '../../pipeline/send/message-builder.js';
import type { Channels } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import { type UseQueue, nameQuery } from './feature-access.js';
import { parseCursor, queueEvents, type jobEvents } from './watches/job-events.js';
import { StoredJobSet } from './job-set.js';
import { type ScheduleDependencies, StoredQueueSchedules } from './schedules/queue-schedules.js';
import { StoredTenant, tenantStatus } from './tenant.js';
import { Watches } from './watches/watches.js';

export interface FeatureDependencies extends ScheduleDependencies, Pick<BusContext, 'names' | 'engine' | 'logger'> {
  readonly channels: Channels;
  readonly stores: StoreSelector;
  readonly failures: FailureRecords;
  readonly operations: PendingOperations;
  readonly jobEvents: typeof jobEvents;
}

const FEATURES: readonly QueueFeature[] = ['jobStore', 'dedupeMs', 'output'];

/** Creates the handles for sets, tenants, stored schedules and watches, which only the job store has. */
export class JobFeatures implements StoredJobAccess {
  readonly #watches = new Watches();

  /** `beforeSend` returns what an operation must wait for, and throws if the bus is not running. */
  constructor(
    private readonly deps: FeatureDependencies,
    private readonly beforeSend: (contract: Contract) => Promise<void> | undefined,
    private readonly outbox: JobOutbox | undefined,
  ) {}

  jobSet(queue: Contract, name: string): JobSet {
    checkContract(queue);
    if (!isTracked(queue)) throw notTracked(queue.name, 'bus.jobSet');
    checkJobName(queue.name, 'set', name);
    const { engine, logger, batcher, names, prepared } = this.deps;
    const use = this.#use(queue, 'a set');
    const throughOutbox = this.outbox?.seal.bind(this.outbox, queue, name);
    const openTarget = this.#checkTarget;
    const deps = { engine, logger, batcher, names, prepared, use, openTarget, throughOutbox };
    return new StoredJobSet({ ...deps, queue: queue.name }, name);
  }

  tenant(contract: Contract, name: string): TenantHandle {
    const queue = requireQueue(contract, 'bus.tenant');
    checkJobName(queue.name, 'tenant', name);
    const failures = isTracked(queue) ? this.deps.failures : undefined;
    return new StoredTenant(queue.name, this.#use(queue, 'a tenant'), name, failures);
  }

  schedules(contract: Contract): QueueSchedules {
    const queue = requireQueue(contract, 'bus.schedules');
    return new StoredQueueSchedules(this.deps, queue, this.#use(queue, 'a stored schedule'));
  }

  async supports(contract: Contract, feature: QueueFeature): Promise<boolean> {
    const queue = requireQueue(contract, 'bus.supports');
    if (!FEATURES.includes(feature)) {
      const detail = `bus.supports needs one of the features ${FEATURES.join(', ')}, got ${JSON.stringify(feature)}`;
      throw new TrunklineError('MISUSE', `${queue.name}: ${detail}`);
    }
    return await this.deps.operations.track(queue.name, this.#supports(queue, feature));
  }

  async #supports(queue: AnyQueue, feature: QueueFeature): Promise<boolean> {
    await this.beforeSend(queue);
    const { engine, stores } = this.deps;
    if (feature === 'dedupeMs' && (!engine.capabilities.dedupes || queue.maxWaiting !== undefined)) return false;
    if (feature === 'dedupeMs' && !isTracked(queue)) return true;
    if (feature === 'output' && !isTracked(queue)) return false;
    return (
      (await stores.find(queue.name, queue)) !== undefined || (feature === 'output' && stores.canMigrate(queue.name))
    );
  }

  watcherOf(queue: AnyTrackedQueue, id: string): JobHandle['watch'] {
    return (options = {}) => {
      const watched = { settings: this.deps, clock: this.deps.clock, use: this.#use(queue, 'watch'), queue, id };
      const from = parseCursor(watched, options.after);
      return this.#watches.open(jobName(queue.name, id), options, (signal) => this.#jobEvents(watched, from, signal));
    };
  }

  listsOf(queue: AnyTrackedQueue): Pick<QueueJobs, 'sets' | 'tenants' | 'watch'> {
    const { name } = queue;
    return {
      sets: (options = {}) => this.#use(queue, 'a set')(({ stored }) => stored.sets.list(nameQuery(name, options))),
      tenants: async (options = {}) => {
        const page = await this.#use(queue, 'a tenant')(({ stored }) => stored.tenants.list(nameQuery(name, options)));
        return { items: page.items.map(tenantStatus), hasMore: page.hasMore };
      },
      watch: (options = {}) =>
        this.#watches.open(name, options, (signal) => queueEvents(this.#use(queue, 'watch'), signal)),
    };
  }

  endWatches(): void {
    this.#watches.endAll();
  }

  async *#jobEvents(...watch: Parameters<typeof jobEvents>): ReturnType<typeof jobEvents> {
    const [{ queue, id }] = watch;
    await this.beforeSend(queue);
    if (this.outbox !== undefined) await this.outbox.afterJob(queue, id, () => Promise.resolve());
    yield* this.deps.jobEvents(...watch);
  }

  #use(queue: AnyQueue, feature: string): UseQueue {
    const run: UseQueue = async (operation) => {
      await this.beforeSend(queue);
      const store = await this.deps.stores.find(queue.name, queue);
      if (store === undefined) throw needsJobStore(queue.name, feature);
      return await operation(store.open);
    };
    return (operation) => this.deps.operations.track(queue.name, run(operation));
  }

  readonly #checkTarget = async (queue: AnyQueue, job: PreparedMessage): Promise<void> => {
    try {
      await this.#openTarget(queue, job);
    } catch (reason) {
      if (propertyOf(reason, 'code') !== 'ENGINE_REFUSED') throw reason;
      const detail = `a seal needs Write on ${queue.name}, the queue of its final job: ${errorMessage(reason)}`;
      throw new TrunklineError('ENGINE_REFUSED', detail, { cause: reason });
    }
  };

  async #openTarget(queue: AnyQueue, { message }: PreparedMessage): Promise<void> {
    const { engine, stores, channels } = this.deps;
    await engine.capabilities.requireWrite?.(queue.name);
    if ((await stores.find(queue.name, queue)) !== undefined) return;
    const feature = jobStoreFeature(message);
    if (feature !== undefined) throw needsJobStore(queue.name, feature);
    await channels.ready(queue);
  }
}

function requireQueue(contract: Contract, operation: string): AnyQueue {
  checkContract(contract);
  if (contract.kind === 'queue') return contract;
  throw new TrunklineError('MISUSE', `${contract.name}: ${operation} needs a queue, got a ${contract.kind}`);
}
