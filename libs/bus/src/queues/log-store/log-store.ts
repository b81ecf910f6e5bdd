import { workersGroup } from '@trunkline/kernel';
import type { Blockers } from '../../pipeline/consume/health/blockers.js';
import type { DeliverySource } from '../../pipeline/consume/delivery-source.js';
import { channelsOf } from '../../core/channels.js';
import { isTracked } from '../../core/contracts/contract.js';
import { deadLetterSpec } from '../../core/dead-letter-channels.js';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import type { ChannelSpec, Delivery } from '../../core/engine.js';
import { isJobKind, kindInHeaders, labelOf, needsJobStore } from '../../core/contracts/job-kinds.js';
import { isInternalRecord } from '../../core/jobs/job-names.js';
import { positionOf } from '../../core/messages/log-position.js';
import type { Backlog } from '../../core/monitoring/metrics.js';
import type { TrackedEnqueueOptions } from '../../core/options/send-options.js';
import type { PreparedMessage } from '../../pipeline/send/message-builder.js';
import type { CallOrder } from '../tracked/call-order.js';
import type { AnyTrackedQueue } from '../tracked/job-types.js';
import type {
  AnyQueue,
  JobOperations,
  JobsOperations,
  QueueBackend,
  ScheduleDefinition,
  ScheduleRunner,
} from '../queue-backend.js';
import { middlePriority } from '../../pipeline/send/job-options.js';
import { readBacklog } from './backlog.js';
import type { Delays } from './delays/delays.js';
import { delayIfEarly } from './delays/early-jobs.js';
import { LoggedOutput } from './jobs/logged-output.js';
import { TrackedQueues, type TrackingDependencies } from './jobs/tracked-queues.js';
import { Schedule } from './schedules/schedules.js';

const HELD_JOB_RETRY_MS = 30_000;

export interface LogStoreDependencies extends TrackingDependencies {
  readonly delays: Delays;
  /** See `StoreSelector.canMigrate`. */
  readonly canMigrate: (queue: string) => boolean;
}

/** The queues of one bus that are built from plain logs, because the engine's job store does not own them. */
export class LogStore implements QueueBackend {
  readonly tracked: TrackedQueues;
  /** The untracked queues to which this process has sent. */
  readonly #sentTo = new Set<string>();

  constructor(private readonly deps: LogStoreDependencies) {
    this.tracked = new TrackedQueues(deps);
  }

  channelsOf(queue: AnyQueue): readonly ChannelSpec[] {
    return channelsOf(queue);
  }

  checkSend(queue: AnyQueue, options: TrackedEnqueueOptions): void {
    if (isJobKind(queue)) throw needsJobStore(labelOf(queue), 'a job with a kind');
    if (queue.maxWaiting !== undefined) throw needsJobStore(queue.name, 'maxWaiting');
    if (options.tenant !== undefined) throw needsJobStore(queue.name, 'a job with a tenant');
    if (options.set !== undefined) throw needsJobStore(queue.name, 'a job in a set');
    // A job that the engine has dropped would be `waiting` indefinitely.
    if (options.dedupeMs && isTracked(queue)) throw needsJobStore(queue.name, 'dedupeMs on a tracked queue');
    const priority = middlePriority(queue, options);
    if (priority !== undefined) throw needsJobStore(queue.name, `priority ${priority} of ${queue.priorityLevels}`);
    if (options.ifExists === 'after') throw needsJobStore(queue.name, `ifExists: 'after'`);
  }

  orderOf(queue: AnyTrackedQueue): CallOrder {
    return this.tracked.orderOf(queue);
  }

  send(job: PreparedMessage, queue: AnyQueue, options: TrackedEnqueueOptions, id?: string): Promise<unknown> {
    if (isTracked(queue)) return this.tracked.send(job, queue, options, id!);
    if (!this.#sentTo.has(queue.name)) this.#markAsQueue(queue.name);
    return this.deps.sender.store(queue.name, job, options);
  }

  job(queue: AnyTrackedQueue, id: string): JobOperations {
    return this.tracked.job(queue, id);
  }

  jobs(queue: AnyTrackedQueue): JobsOperations {
    return this.tracked.jobs(queue);
  }

  backlog(queue: AnyQueue): Promise<Backlog> {
    return readBacklog(this.deps, queue);
  }

  sourceOf(queue: AnyQueue): DeliverySource {
    const { deps } = this;
    const channels = channelsOf(queue);
    const outputs = isTracked(queue) && deps.canMigrate(queue.name) ? new LoggedOutput(deps, queue) : undefined;
    const tracker = isTracked(queue) ? this.tracked.createTracker(queue, outputs) : undefined;
    return {
      channels,
      tracker,
      // Also with native delays: a sender that used the engine's job store has left its delayed jobs in the queue.
      divert: (delivery, consumer) => delayIfEarly(deps, delivery, consumer) ?? holdIfMisread(delivery, consumer),
      prepare: () => {
        deps.delays.forward(channels.map(({ channel }) => channel));
        return tracker?.prepare();
      },
      subscribe: (options, deliver) => deps.engine.subscribe(options, deliver),
    };
  }

  async hasOutput(queue: AnyTrackedQueue): Promise<boolean> {
    return this.deps.canMigrate(queue.name) && (await new LoggedOutput(this.deps, queue).exists());
  }

  /** Frees what this process keeps for a queue that has moved to the job store. */
  async leave(queue: AnyQueue): Promise<void> {
    const channels = channelsOf(queue).map(({ channel }) => channel);
    await Promise.all([this.tracked.forget(queue.name), this.deps.delays.stop(channels)]);
  }

  schedule(schedule: ScheduleDefinition): ScheduleRunner {
    return new Schedule(this.deps, schedule, this.sourceOf(schedule.ticks));
  }

  /** A broker keeps the unfinished jobs of a plain topic that has a dead-letter channel, which only a worker would create. */
  #markAsQueue(name: string): void {
    this.#sentTo.add(name);
    if (this.deps.canMigrate(name)) this.deps.channels.create([deadLetterSpec(workersGroup(name))]).catch(() => {});
  }
}

/**
 * A worker that owns partitions may have taken the queue from the job store after a job with a kind, a stored schedule
 * or a seal was sent. Its handler would misread that job, so the job waits, and health reports it.
 */
function holdIfMisread(delivery: Delivery, { blockers }: { readonly blockers: Blockers }): Promise<void> | undefined {
  const kind = kindInHeaders(delivery.headers);
  if (kind === '' && !isInternalRecord(delivery.headers)) return undefined;
  const position = positionOf(delivery);
  const cause = needsJobStore(
    `job ${position}`,
    kind === '' ? 'a stored schedule or a seal' : `its kind ${JSON.stringify(kind)}`,
  );
  blockers.set(position, cause.message, delivery);
  return Promise.reject(new RedeliverAfter(HELD_JOB_RETRY_MS, { cause }));
}
