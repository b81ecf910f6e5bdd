import type { JobChange } from '@trunkline/jobs';
import type { DeliverySource } from '../consume/delivery-source.js';
import type { HandlerConsumer } from '../consume/handler-consumer.js';
import type { Queue } from '../core/contract.js';
import type { ChannelSpec } from '../core/engine.js';
import type { ScheduleHandler, ScheduledRun } from '../core/handler-options.js';
import type { Message } from '../core/message.js';
import type { Backlog } from '../core/metrics.js';
import type { EnqueueOptions, TrackedEnqueueOptions } from '../core/send-options.js';
import type { PreparedMessage } from '../send/message-builder.js';
import type { AnyTrackedQueue, EnqueuedJob, JobStatus, QueueJobs } from './job-types.js';
import type { Recurrence } from './recurrence.js';

export type AnyQueue = Queue<unknown, never>;

/**
 * Everything that the bus does with a queue. The log-based store builds it from plain logs, and the server-side store
 * on the engine's `jobs` capability. The methods are called only while the engine is connected.
 */
export interface QueueStore {
  /** The channels that hold the queue's jobs. */
  channelsOf(queue: AnyQueue): readonly ChannelSpec[];
  /** Throws or rejects. */
  enqueue(queue: AnyQueue, payload: unknown, options: EnqueueOptions): Promise<unknown>;
  enqueueTracked(queue: AnyTrackedQueue, payload: unknown, options: TrackedEnqueueOptions): Promise<EnqueuedJob>;
  job(queue: AnyTrackedQueue, id: string): JobOperations;
  jobs(queue: AnyTrackedQueue): QueueJobs;
  backlog(queue: AnyQueue): Promise<Backlog>;
  sourceOf(queue: AnyQueue): DeliverySource;
  schedule(schedule: ScheduleDefinition): ScheduleRunner;
}

/** A queue of the server-side store. */
export interface ServerQueueStore extends QueueStore {
  /** Sends a job that was built earlier, perhaps for the log-based store. `queue` is its contract, if that is known. */
  send(prepared: PreparedMessage, queue: AnyQueue | undefined): Promise<void>;
  /** The number of its workers in all processes. */
  workers(): Promise<number>;
  /** Whether it has or recently had a job of this kind. */
  hasKind(kind: string): Promise<boolean>;
  /** Resolves when no send is pending. */
  idle(): Promise<void>;
}

/** The operations behind a `JobHandle`. */
export interface JobOperations {
  status(): Promise<JobStatus | undefined>;
  /** Waits until the job has finished or the signal is aborted. */
  result(signal: AbortSignal): Promise<unknown>;
  change(change: JobChange): Promise<boolean>;
}

export interface ScheduleDefinition {
  readonly name: string;
  /** The contract of its ticks, named `<service>.<name>.schedule`. */
  readonly ticks: Queue<ScheduledRun>;
  readonly recurrence: Recurrence;
  readonly handler: ScheduleHandler;
  readonly consumer: HandlerConsumer;
}

/** Keeps a schedule's ticks coming, and decides which of them run. */
export interface ScheduleRunner {
  readonly source: DeliverySource;
  /** Resolves with whether the handler ran. */
  tick(run: ScheduledRun, message: Message): Promise<boolean>;
}
