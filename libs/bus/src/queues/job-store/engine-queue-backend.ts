import { JOB_LIMITS } from '@trunkline/job-store';
import type { DeliverySource } from '../../pipeline/consume/delivery-source.js';
import type { BusContext } from '../../core/context.js';
import { isTracked } from '../../core/contracts/contract.js';
import type { ChannelSpec, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import type { Backlog } from '../../core/monitoring/metrics.js';
import type { TrackedEnqueueOptions } from '../../core/options/send-options.js';
import { CallOrder } from '../tracked/call-order.js';
import type { FailureRecords } from '../tracked/failure-records.js';
import { purgedStates, scopeOf } from '../tracked/job-filters.js';
import { dropsJobsSoon, retentionOf } from '../tracked/job-retention.js';
import type { AnyTrackedQueue } from '../tracked/job-types.js';
import { PendingMembers } from '../pending-members.js';
import type {
  AnyQueue,
  HandledKinds,
  JobOperations,
  JobsOperations,
  FeatureContext,
  ScheduleDefinition,
  ScheduleRunner,
  JobStoreBackend,
} from '../queue-backend.js';
import type { PreparedMessage } from '../../pipeline/send/message-builder.js';
import type { PayloadEncoder } from '../../pipeline/send/payload-encoder.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';
import { type Sender, checkTransactional, transactionOf } from '../../pipeline/send/sender.js';
import type { Uploads } from '../../pipeline/send/uploads.js';
import { sendAndCheck } from './admission.js';
import { DroppedPayloads } from './dropped-payloads.js';
import { runInternalJob } from './internal-actions.js';
import { countStoredJobs, listStoredJobs } from './job-list.js';
import { jobRecord } from './job-record.js';
import { subscribeToJobs } from './worker/job-subscription.js';
import { LeaseTracker, SlowedTenants } from './worker/lease-tracker.js';
import { RemovedSchedules } from './schedules/removed-schedules.js';
import { SentSuccessors } from './sent-successors.js';
import { UnreadJobs } from '../tracked/unread-jobs.js';
import { StoreClock } from './store-clock.js';
import { StoredJobOperations } from './stored-job.js';
import { DeclaredSchedule } from './schedules/declared-schedule.js';
import { tickRecord } from './schedules/declared-ticks.js';

export interface EngineQueueBackendDependencies extends Pick<
  BusContext,
  'engine' | 'clock' | 'logger' | 'limits' | 'claims' | 'asBuffer' | 'uniqueId'
> {
  readonly failures: FailureRecords;
  readonly sender: Sender;
  readonly batcher: SendBatcher;
  readonly encoder: PayloadEncoder;
  readonly uploads: Uploads;
  /** Called when a worker of the queue is about to subscribe. */
  readonly onWorker: (queue: AnyQueue, store: JobStoreBackend) => void;
  /** Sends the final job of a set to the queue that it was built for. */
  readonly sendFinal: (job: PreparedMessage) => Promise<void>;
}

/** The bus's backend for an `EngineQueue`, whose jobs belong to the engine's job store. It keeps no state of them. */
export class EngineQueueBackend implements JobStoreBackend {
  readonly open: FeatureContext;
  readonly #deps: EngineQueueBackendDependencies & {
    readonly channel: string;
    readonly stored: EngineQueue;
    readonly order: CallOrder;
    readonly storeClock: StoreClock;
    readonly successors: SentSuccessors;
    readonly unread: UnreadJobs;
  };
  readonly #removedSchedules: RemovedSchedules;

  constructor(deps: EngineQueueBackendDependencies, channel: string, stored: EngineQueue) {
    const storeClock = new StoreClock(deps.clock, stored);
    const successors = new SentSuccessors(stored);
    const unread = new UnreadJobs(deps.clock);
    this.#deps = {
      ...deps,
      channel,
      stored,
      storeClock,
      successors,
      unread,
      order: new CallOrder(deps, channel),
    };
    this.#removedSchedules = new RemovedSchedules(this.#deps);
    const dropped = deps.claims && new DroppedPayloads(this.#deps);
    this.open = { stored, clock: storeClock, order: this.#deps.order, members: new PendingMembers(), unread, dropped };
  }

  channelsOf(): readonly ChannelSpec[] {
    return [{ channel: this.#deps.channel, isWork: true }];
  }

  orderOf(): CallOrder {
    return this.#deps.order;
  }

  /** A delayed job waits for the server's time, and the jobs after it wait too, so that they keep their order. */
  send(
    job: PreparedMessage,
    queue: AnyQueue | undefined,
    options?: TrackedEnqueueOptions,
    id?: string,
  ): Promise<unknown> {
    const { storeClock, unread } = this.#deps;
    const syncing = job.dueAtMs === undefined ? storeClock.syncing : storeClock.sync();
    const adding = syncing?.then(() => this.#add(job, queue, options)) ?? this.#add(job, queue, options);
    // Most queues need no further promise for each job.
    if (id === undefined || !dropsJobsSoon(queue as AnyTrackedQueue)) return adding;
    return adding.then((isAdded) => (unread.add(id), isAdded));
  }

  sendTick(name: string, tick: OutgoingMessage): Promise<void> {
    return this.#deps.batcher.send(tickRecord(this.#deps.channel, name, tick));
  }

  job(queue: AnyTrackedQueue, id: string): JobOperations {
    return new StoredJobOperations(this.#deps, queue, id);
  }

  jobs(queue: AnyTrackedQueue): JobsOperations {
    const { stored } = this.#deps;
    return {
      counts: (filter = {}) => countStoredJobs(stored, filter),
      list: (options = {}) => listStoredJobs(this.#deps, queue, options),
      purge: (options = {}) => stored.purge({ states: purgedStates(options) }),
      clean: ({ state, olderThanMs = 0, ...filter }) => stored.clean({ state, olderThanMs, ...scopeOf(filter) }),
    };
  }

  async backlog(): Promise<Backlog> {
    const { counts, oldestWaitingMs, internalWaiting = 0 } = await this.#deps.stored.stats();
    return { jobs: counts.waiting + counts.running + counts.retrying + internalWaiting, oldestWaitingMs };
  }

  sourceOf(queue: AnyQueue, handled?: HandledKinds): DeliverySource {
    const actions = { ...this.#deps, queue, sendRun: (job: PreparedMessage) => this.send(job, queue) };
    const internal = { limits: this.#deps.limits, run: runInternalJob.bind(undefined, actions) };
    const retention = isTracked(queue) ? retentionOf(queue) : undefined;
    const slowed = new SlowedTenants(this.#deps.clock);
    const hasMaxWaiting = queue.maxWaiting !== undefined;
    const selection = { retention, handled, internal, slowed, hasMaxWaiting, partitions: queue.partitions };
    return {
      channels: [],
      tracker: new LeaseTracker(queue, this.#deps.encoder, this.#deps.storeClock, {
        ...this.#deps,
        kinds: handled,
        slowed,
      }),
      prepare: () => this.#deps.onWorker(queue, this),
      subscribe: (options, deliver) => subscribeToJobs(this.#deps, selection, options, deliver),
      lag: async () => (await this.backlog()).jobs,
    };
  }

  schedule(schedule: ScheduleDefinition): ScheduleRunner {
    schedule.consumer.onClose(this.#removedSchedules.keep(schedule.name));
    return new DeclaredSchedule({ ...this.#deps, clock: this.#deps.storeClock }, schedule);
  }

  async activity(kind?: string): ReturnType<JobStoreBackend['activity']> {
    const { stored } = this.#deps;
    await stored.detectCrashes?.();
    const { workers, counts } = await stored.stats();
    if (kind === undefined) return { workers, leased: counts.running };
    const { jobs } = await stored.list({ order: 'oldest', state: 'running', kind, limit: JOB_LIMITS.pageSizeMax });
    return { workers, leased: jobs.length };
  }

  async hasKind(kind: string): Promise<boolean> {
    return (await this.#deps.stored.list({ order: 'newest', kind, limit: 1 })).jobs.length > 0;
  }

  async applyRetention(queue: AnyTrackedQueue): Promise<void> {
    try {
      await (await this.#deps.stored.join({ retention: retentionOf(queue), onRevoked: () => {} })).close();
    } catch (reason) {
      if (TrunklineError.from(reason).code !== 'ENGINE_REFUSED') throw reason;
    }
  }

  idle(): Promise<void> {
    const { storeClock, order } = this.#deps;
    return storeClock.syncing?.then(() => order.idle()) ?? order.idle();
  }

  #inStoreTime(prepared: PreparedMessage): PreparedMessage {
    const { message, dueAtMs } = prepared;
    return dueAtMs === undefined ? prepared : { message, dueAtMs: dueAtMs + this.#deps.storeClock.offsetMs };
  }

  /** Resolves with whether the job was added, if the store was asked and knows. Throws or rejects. */
  #add(prepared: PreparedMessage, queue?: AnyQueue, options?: TrackedEnqueueOptions): Promise<boolean | void> {
    const { channel, storeClock, batcher, successors, uploads } = this.#deps;
    // The builder has added `delayMs` to the time of this process.
    const isLocalTime = options === undefined ? prepared.isLocalTime === true : options.at === undefined;
    const job = isLocalTime ? this.#inStoreTime(prepared) : prepared;
    const record = jobRecord(channel, job, { queue, ifExists: options?.ifExists, nowMs: storeClock.nowMs() });
    // `maxWaiting` does not apply to a job that was built earlier, because its sender has already received its response.
    if (options === undefined || queue === undefined) return batcher.send(record);
    const { id, ifExists, set } = options;
    const transaction = transactionOf(options);
    if (transaction !== undefined) {
      // The store decides only after the commit, when the sender could not be notified of a rejection.
      checkTransactional(channel, prepared);
      return transaction.publish([record]);
    }
    const { maxWaiting } = queue;
    // On a plain queue, only the deletion of a duplicate's large payload needs the outcome.
    const isDeduped = record.dedupe !== undefined && (isTracked(queue) || uploads.ticketOf(prepared) !== undefined);
    const mayBeDropped =
      isDeduped || maxWaiting !== undefined || set !== undefined || (id !== undefined && ifExists !== 'replace');
    if (!mayBeDropped && ifExists !== 'replace') return batcher.send(record);
    const sending = mayBeDropped
      ? sendAndCheck(batcher, record, maxWaiting, () => uploads.keep(prepared))
      : batcher.send(record).then(() => true);
    if (id === undefined) return sending;
    return sending.then((isAdded) => {
      if (ifExists === 'after' && isAdded !== false) successors.add(id, record);
      // Otherwise `after` is dropped only for a job that has not started, and such a job has no successor.
      else if (isAdded === true || (ifExists === 'after' && set === undefined && !isDeduped)) successors.delete(id);
      return isAdded;
    });
  }
}
