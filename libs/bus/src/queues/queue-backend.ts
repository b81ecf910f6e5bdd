import type { JobChange } from '@trunkline/job-store';
import type { DeliverySource } from '../pipeline/consume/delivery-source.js';
import type { HandlerConsumer } from '../pipeline/consume/handler-consumer.js';
import type { Queue } from '../core/contracts/contract.js';
import type { ChannelSpec, OutgoingMessage } from '../core/engine.js';
import type { ScheduleHandler, ScheduledRun } from '../core/options/handler-options.js';
import type { EngineQueue } from '../core/port/job-store.js';
import type { Message } from '../core/messages/message.js';
import type { Backlog } from '../core/monitoring/metrics.js';
import type { QueueMoves } from '../core/port/queue-moves.js';
import type { EnqueueOptions, TrackedEnqueueOptions } from '../core/options/send-options.js';
import type { PreparedMessage } from '../pipeline/send/message-builder.js';
import type { CallOrder } from './tracked/call-order.js';
import type { AnyTrackedQueue, EnqueuedJob, JobStatus, JobStatusOptions, QueueJobs } from './tracked/job-types.js';
import type { UnreadJobs } from './tracked/unread-jobs.js';
import type { PendingMembers } from './pending-members.js';
import type { Recurrence } from './schedules/recurrence.js';

export type AnyQueue = Queue<unknown, never>;

/**
 * Everything that the bus does with a queue. The log-based store builds it from plain logs, and the server-side store
 * on the engine's `jobs` capability. The methods are called only while the engine is connected.
 */
export interface QueueBackend {
  /** Whether it was log-based when this process first used it, and this process would move it to the job store. */
  readonly canMove?: boolean;
  /** Called before a worker starts. It moves a log-based queue that no worker has read to the job store. */
  moveIfUnread?(): Promise<void>;
  /** The channels that hold the queue's jobs. */
  channelsOf(queue: AnyQueue): readonly ChannelSpec[];
  /** Throws or rejects. */
  enqueue(queue: AnyQueue, payload: unknown, options: EnqueueOptions): Promise<unknown>;
  enqueueTracked(queue: AnyTrackedQueue, payload: unknown, options: TrackedEnqueueOptions): Promise<EnqueuedJob>;
  job(queue: AnyTrackedQueue, id: string): JobOperations;
  jobs(queue: AnyTrackedQueue): JobsOperations;
  backlog(queue: AnyQueue): Promise<Backlog>;
  /** `features` names what the worker uses of the job store. */
  sourceOf(queue: AnyQueue, kinds?: HandledKinds, features?: () => readonly string[]): DeliverySource;
  schedule(schedule: ScheduleDefinition): ScheduleRunner;
}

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
  /** Sends a job that was built earlier, perhaps for the log-based store. `queue` is its contract, if that is known. */
  send(prepared: PreparedMessage, queue: AnyQueue | undefined): Promise<void>;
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

/** A queue of the log-based store that follows its move to the server-side store. */
export interface MovingBackend extends QueueBackend {
  readonly queue: AnyQueue;
  /** Defined once this process has seen the move. */
  readonly moved: JobStoreBackend | undefined;
  /** Whether an attempt to move it is in progress. */
  isHeld(): Promise<boolean>;
  /** Like `moved`, but up to date, and after a move that is in progress. */
  settled(): Promise<JobStoreBackend | undefined>;
  /** Resolves when no call waits for a move. */
  idle(): Promise<void>;
}

export interface MovingStores {
  /** `open` looks the queue up on the server-side store. */
  create(moves: QueueMoves, queue: AnyQueue, open: () => Promise<JobStoreBackend | undefined>): MovingBackend;
  /** For a plain channel without a known contract. It waits for a move that is in progress. */
  hasMoved(moves: QueueMoves, channel: string): Promise<boolean>;
}

/** What sets, tenants, stored schedules and watches need of a queue of the server-side store. */
export interface FeatureContext {
  /** Has the time of the queue's server once `sync` has resolved. */
  readonly clock: { nowMs(): number; sync(): Promise<void> | undefined };
  readonly stored: EngineQueue;
  readonly order: CallOrder;
  readonly members: PendingMembers;
  readonly unread: UnreadJobs;
}

/** The operations of `QueueJobs` that every store has. */
export type JobsOperations = Pick<QueueJobs, 'counts' | 'list' | 'purge' | 'clean'>;

/** The operations behind a `JobHandle`. */
export interface JobOperations {
  status(options?: JobStatusOptions): Promise<JobStatus | undefined>;
  /** Waits until the job has finished or the signal is aborted. */
  result(signal: AbortSignal): Promise<unknown>;
  change(change: JobChange): Promise<boolean>;
  /** Like the change `retry`, with another payload. */
  retryWith(payload: unknown): Promise<boolean>;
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
  /** Another runner takes over. */
  stop?(): void;
}
