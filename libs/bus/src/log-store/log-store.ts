import type { DeliverySource } from '../consume/delivery-source.js';
import { channelsOf } from '../core/channels.js';
import { isTracked } from '../core/contract.js';
import type { ChannelSpec } from '../core/engine.js';
import type { Backlog } from '../core/metrics.js';
import type { EnqueueOptions, TrackedEnqueueOptions } from '../core/send-options.js';
import type { AnyTrackedQueue, EnqueuedJob, QueueJobs } from '../queues/job-types.js';
import type { AnyQueue, JobOperations, QueueStore, ScheduleDefinition, ScheduleRunner } from '../queues/queue-store.js';
import { readBacklog } from './backlog.js';
import type { Delays } from './delays/delays.js';
import { delayIfEarly } from './delays/early-jobs.js';
import { TrackedQueues, type TrackingDependencies } from './jobs/tracked-queues.js';
import { Schedule } from './schedules/schedules.js';

export interface LogStoreDependencies extends TrackingDependencies {
  readonly delays: Delays;
}

/** The queues of one bus that are built from plain logs, because the engine's job store does not own them. */
export class LogStore implements QueueStore {
  readonly tracked: TrackedQueues;

  constructor(private readonly deps: LogStoreDependencies) {
    this.tracked = new TrackedQueues(deps);
  }

  channelsOf(queue: AnyQueue): readonly ChannelSpec[] {
    return channelsOf(queue);
  }

  enqueue(queue: AnyQueue, payload: unknown, options: EnqueueOptions): Promise<unknown> {
    return this.deps.sender.send(queue, payload, options);
  }

  enqueueTracked(queue: AnyTrackedQueue, payload: unknown, options: TrackedEnqueueOptions): Promise<EnqueuedJob> {
    return this.tracked.enqueue(queue, payload, options);
  }

  job(queue: AnyTrackedQueue, id: string): JobOperations {
    return this.tracked.job(queue, id);
  }

  jobs(queue: AnyTrackedQueue): QueueJobs {
    return this.tracked.jobs(queue);
  }

  backlog(queue: AnyQueue): Promise<Backlog> {
    return readBacklog(this.deps, queue);
  }

  sourceOf(queue: AnyQueue): DeliverySource {
    const { deps } = this;
    const channels = channelsOf(queue);
    const tracker = isTracked(queue) ? this.tracked.createTracker(queue) : undefined;
    return {
      channels,
      tracker,
      // Also with native delays: a sender that used the engine's job store has left its delayed jobs in the queue.
      divert: (delivery, consumer) => delayIfEarly(deps, delivery, consumer),
      prepare: () => {
        deps.delays.forward(channels.map(({ channel }) => channel));
        return tracker?.prepare();
      },
      subscribe: (options, deliver) => deps.engine.subscribe(options, deliver),
    };
  }

  /** Frees what this process keeps for a queue that has moved to the job store. */
  async leave(queue: AnyQueue): Promise<void> {
    const channels = channelsOf(queue).map(({ channel }) => channel);
    await Promise.all([this.tracked.forget(queue.name), this.deps.delays.stop(channels)]);
  }

  schedule(schedule: ScheduleDefinition): ScheduleRunner {
    return new Schedule(this.deps, schedule, this.sourceOf(schedule.ticks));
  }
}
