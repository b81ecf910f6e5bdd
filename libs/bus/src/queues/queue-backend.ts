import type { JobChange } from '@trunkline/job-store';
import type { DeliverySource } from '../pipeline/consume/delivery-source.js';
import type { HandlerConsumer } from '../pipeline/consume/handler-consumer.js';
import type { Queue } from '../core/contracts/contract.js';
import type { ChannelSpec, OutgoingMessage } from '../core/engine.js';
import type { ScheduleHandler, ScheduledRun } from '../core/options/handler-options.js';
import type { EngineQueue } from '../core/port/job-store.js';
import type { Message } from '../core/messages/message.js';
import type { Backlog } from '../core/monitoring/metrics.js';
import type { TrackedEnqueueOptions } from '../core/options/send-options.js';
import type { PreparedMessage } from '../pipeline/send/message-builder.js';
import type { CallOrder, InOrder } from './tracked/call-order.js';
import type { AnyTrackedQueue, JobStatus, JobStatusOptions, QueueJobs } from './tracked/job-types.js';
import type { UnreadJobs } from './tracked/unread-jobs.js';
import type { Output } from '../pipeline/send/pending-send.js';
import type { PendingMembers } from './pending-members.js';
import type { Recurrence } from './schedules/recurrence.js';

export type AnyQueue = Queue<unknown, never>;

/**
 * Everything that the bus does with a queue. The log-based store builds it from plain logs, and the server-side store
 * on the engine's `jobs` capability. The methods are called only while the engine is connected.
 */
export interface QueueBackend {
  /** The channels that hold the queue's jobs. */
  channelsOf(queue: AnyQueue): readonly ChannelSpec[];
  /** Only the server-side store has it. */
  readonly open?: FeatureContext;
  /** Throws `UNSUPPORTED` for a job that this store cannot take. */
  checkSend?(queue: AnyQueue, options: TrackedEnqueueOptions): void;
  orderOf(queue: AnyTrackedQueue): CallOrder;
  /** `id` is that of a tracked job. Resolves with a boolean if it knows whether the job was added. Throws or rejects. */
  send(job: PreparedMessage, queue: AnyQueue, options: TrackedEnqueueOptions, id?: string): Promise<unknown>;
  job(queue: AnyTrackedQueue, id: string): JobOperations;
  jobs(queue: AnyTrackedQueue): JobsOperations;
  backlog(queue: AnyQueue): Promise<Backlog>;
  sourceOf(queue: AnyQueue, kinds?: HandledKinds): DeliverySource;
  schedule(schedule: ScheduleDefinition): ScheduleRunner;
  /** Only the log-based store has this: whether jobs of the queue have stored output or checkpoints there. */
  hasOutput?(queue: AnyTrackedQueue): Promise<boolean>;
}

export type ScheduleStore = Pick<QueueBackend, 'schedule'>;

/** The kinds of job that a worker has handlers for. The empty name stands for the jobs without a kind. */
export interface HandledKinds {
  readonly names: readonly string[];
  /** The kinds that their circuit breakers have stopped. */
  readonly paused: ReadonlySet<string>;
  contractOf(kind: string): AnyQueue | undefined;
  /** Set by the worker's subscription, which must claim again when `names` or `paused` changes. */
  onChange: (() => void) | undefined;
}

/** A queue of the server-side store. */
export interface JobStoreBackend extends QueueBackend {
  readonly open: FeatureContext;
  /**
   * Without `options`, the job was built earlier, perhaps for the log-based store. `queue` is then undefined unless this
   * process knows the contract.
   */
  send(
    job: PreparedMessage,
    queue: AnyQueue | undefined,
    options?: TrackedEnqueueOptions,
    id?: string,
  ): Promise<unknown>;
  /** Sends a tick that was built for the channel of the schedule `name`. This is the queue of its service's schedules. */
  sendTick(name: string, tick: OutgoingMessage): Promise<void>;
  /** Counts its workers in all processes, and its leased jobs. Those of one kind are counted up to a page. */
  activity(kind?: string): Promise<{ readonly workers: number; readonly leased: number }>;
  /** Whether it has or recently had a job of this kind. */
  hasKind(kind: string): Promise<boolean>;
  /** Sets how many finished jobs it keeps, if this process has a worker's rights. */
  applyRetention(queue: AnyTrackedQueue): Promise<void>;
  /** Resolves when no send is pending. */
  idle(): Promise<void>;
}

/** What sets, tenants, stored schedules and watches need of a queue of the server-side store. */
export interface FeatureContext {
  /** Has the time of the queue's server once `sync` has resolved. */
  readonly clock: { nowMs(): number; sync(): Promise<void> | undefined };
  readonly stored: EngineQueue;
  readonly order: CallOrder;
  readonly members: PendingMembers;
  readonly unread: UnreadJobs;
  /** Deletes the large payload of an enqueue that adds no job. Undefined for a bus without `claims`. */
  readonly dropped:
    | { outputFor(id: string | undefined, options: TrackedEnqueueOptions, send: Output, inOrder: InOrder): Output }
    | undefined;
}

/** The operations of `QueueJobs` that every store has. */
export type JobsOperations = Pick<QueueJobs, 'counts' | 'list' | 'purge' | 'clean'>;

/** The operations behind a `JobHandle`. */
export interface JobOperations {
  status(options?: JobStatusOptions): Promise<JobStatus | undefined>;
  /** Waits until the job has finished or the signal is aborted. */
  result(signal: AbortSignal): Promise<unknown>;
  change(change: JobChange): Promise<boolean>;
  /** Like the change `retry`, with the payload that `payload` returns. */
  retryWith(payload: () => unknown): Promise<boolean>;
  remove(): Promise<boolean>;
}

export interface ScheduleDefinition {
  readonly name: string;
  /** The contract of its ticks, named `<service>.<name>.schedule`. */
  readonly ticks: Queue<ScheduledRun>;
  readonly recurrence: Recurrence;
  readonly handler: ScheduleHandler;
  readonly consumer: HandlerConsumer;
  /** After a move: the times up to this one have been dealt with, and a later one that has passed gets its late run. */
  readonly resumesAfterMs?: number;
}

/** Keeps a schedule's ticks coming, and decides which of them run. */
export interface ScheduleRunner {
  readonly source: DeliverySource;
  /** Resolves with whether the handler ran. */
  tick(run: ScheduledRun, message: Message): Promise<boolean>;
}
