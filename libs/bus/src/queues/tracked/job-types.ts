import type { Received } from '../../core/contracts/received.js';
import type { JobError, JobState, PurgeableState } from '@trunkline/job-store';
import type { Queue, TrackedQueue } from '../../core/contracts/contract.js';
import type { JobKind } from '../../core/contracts/job-kinds.js';
import type { Message } from '../../core/messages/message.js';
import type { JobSetStatus, NamePage, NamePageOptions, TenantStatus } from '../feature-types.js';
import type { JobEvent, JobProgress, JobWatchOptions, QueueEvent, WatchOptions } from './watch-types.js';

export { JOB_STATES, type JobError, type JobState } from '@trunkline/job-store';

/** Any tracked queue, with unknown payload and result types. */
export type AnyTrackedQueue = TrackedQueue<unknown, never, unknown, never>;

/** A queue that is not known to be tracked. */
export type UntrackedQueue<T, In = T> = Queue<T, In> & { readonly tracked?: false };

/** The result of `enqueue` on a tracked queue. */
export interface EnqueuedJob {
  /** The job's id, for `bus.job(queue, id)`. */
  readonly id: string;
  /**
   * False if an unfinished job had the id and was kept, if `dedupeMs` dropped the job, or if its set is cancelled. With
   * an id or `dedupeMs`, it is undefined if that is not known: in a transaction, on the log-based store, or if the engine
   * failed after it had stored the record. In a database transaction of the `outbox` option, reading it then throws.
   */
  readonly created?: boolean | undefined;
}

export type { JobProgress };

/** In milliseconds since the epoch, each by the clock of the process that caused it. */
export interface JobTimes {
  readonly enqueuedAtMs: number;
  /** When a delayed job becomes available. */
  readonly dueAtMs?: number;
  /** When the latest attempt started. */
  readonly startedAtMs?: number;
  /** When the backoff of a `retrying` job ends. */
  readonly retryAtMs?: number;
  readonly finishedAtMs?: number;
}

export interface JobStatus<T = unknown> {
  readonly id: string;
  /** Absent for a job without a kind. */
  readonly kind?: string;
  readonly tenant?: string;
  readonly set?: string;
  /** Absent at the lowest level, and on the log-based store. */
  readonly priority?: number;
  readonly state: JobState;
  /** How often the job has started. */
  readonly attempt: number;
  /** The job's own `retry.attempts`, or else its contract's. After a failure, it is the limit that the worker applied. */
  readonly maxAttempts?: number;
  /** The last progress that the latest attempt reported. */
  readonly progress?: JobProgress;
  /** Present while the job is `retrying` or `failed`. */
  readonly error?: JobError;
  /** The stack trace of `error` and its causes, truncated to 4,000 characters. */
  readonly stack?: string;
  readonly times: JobTimes;
  /**
   * On request. A `completed` or `cancelled` job has it only with `keepPayloads`. A job with a `kind` has the payload of
   * that kind.
   */
  readonly payload?: T;
  /** Why a requested payload could not be decoded. */
  readonly payloadError?: JobError;
}

export interface JobStatusOptions {
  /** Also reads and decodes payloads. Except for failed jobs, it needs the job store or `keepPayloads`. Default: false. */
  readonly payload?: boolean;
}

export interface JobResultOptions {
  /** The longest wait: 1 ms to one day. Default: 30,000. */
  readonly timeoutMs?: number;
  /** Stops waiting. It does not cancel the job. */
  readonly signal?: AbortSignal;
}

export interface JobRetryOptions<In = unknown> {
  /** Replaces the job's payload. Default: the payload stays. */
  readonly payload?: In;
}

/** Refers to whichever job has an id. Each operation sees all that completed before it, in any process. */
export interface JobHandle<Result = void, T = unknown, Output = unknown, In = unknown> {
  readonly id: string;
  /** Undefined if the id is unknown, or its job finished and is no longer kept. */
  status(options?: JobStatusOptions): Promise<JobStatus<T> | undefined>;
  /**
   * Waits until the job has finished, and resolves with its handler's return value.
   *
   * @throws {TrunklineError} `JOB_FAILED`, `JOB_CANCELLED`, `JOB_NOT_FOUND`, `TIMED_OUT` or `ABORTED`.
   */
  result(options?: JobResultOptions): Promise<Result>;
  /** A job that is not running never starts, and a running one has its signal aborted. False if none is unfinished. */
  cancel(): Promise<boolean>;
  /**
   * Makes a `delayed` job available now, after the waiting jobs with its key, or ends the backoff of a `retrying` one.
   * False in any other state, and for a `retrying` job on the log-based store.
   */
  runNow(): Promise<boolean>;
  /**
   * Enqueues a `failed` job again with all its attempts, after the waiting jobs with its key. False in any other state.
   * With a new payload too, it keeps its id, kind, key, tenant, set, priority, checkpoint and output.
   * It closes the job's dead letter. A job that a discard has removed runs from that letter, without checkpoint and output.
   *
   * @throws {TrunklineError} `INVALID_PAYLOAD` if the codec rejects the payload. The job then stays `failed`.
   */
  retry(options?: JobRetryOptions<In>): Promise<boolean>;
  /**
   * Removes a finished job, with its result, output and large payloads, and discards its dead letter. False if the id has
   * no finished job.
   */
  remove(): Promise<boolean>;
  /**
   * Yields all the job's output, and its latest state and progress, and ends with its final state. Leaving early does not
   * cancel the job. It needs the job store.
   *
   * @throws {TrunklineError} `JOB_NOT_FOUND`, `ABORTED`, `CLOSED`, or `MISUSE` for an invalid cursor.
   */
  watch(options?: JobWatchOptions): AsyncIterableIterator<JobEvent<Output>>;
}

/** Selects the jobs that match all of its fields. */
export interface JobFilter {
  /** A kind, or its name. It needs the job store. Default: all jobs. */
  readonly kind?: JobKind<unknown, never> | string | undefined;
  /** Only this tenant's jobs. It needs the job store. Default: all jobs. */
  readonly tenant?: string | undefined;
  /** Only the members of this set. It needs the job store. Default: all jobs. */
  readonly set?: string | undefined;
}

export interface JobListQuery extends JobStatusOptions, JobFilter {
  /** One state, or several. Default: all states. */
  readonly state?: JobState | readonly JobState[];
  /** `oldest` and `newest` follow the order of enqueueing. Default: `id`. */
  readonly order?: 'id' | 'oldest' | 'newest';
  /** The size of a page: 1 to 1,000. Default: 100. */
  readonly limit?: number;
  /** The `cursor` of the previous page. */
  readonly cursor?: string | undefined;
  /** Skips 0 to 1,000,000 jobs, after `cursor` if that is given. Its cost grows with their number. Default: 0. */
  readonly offset?: number | undefined;
  /** Also counts the jobs of all pages. Default: false. */
  readonly total?: boolean;
}

/** A query for one state or all. */
export interface JobListOptions extends JobListQuery {
  readonly state?: JobState;
}

export interface JobPage<T = unknown> {
  readonly jobs: readonly JobStatus<T>[];
  /** Absent on the last page. */
  readonly cursor?: string;
  /** On request: the number of jobs that match the states and the filter. */
  readonly total?: number;
}

/** Selects the finished jobs to remove. */
export interface JobCleanOptions extends JobFilter {
  /** `completed`, `failed` or `cancelled`. */
  readonly state: 'completed' | 'failed' | 'cancelled';
  /** Only jobs that finished at least this long ago. Default: 0. */
  readonly olderThanMs?: number;
  /** Also discards the dead letters of failed jobs, so that no redrive runs them. Default: false. */
  readonly discardDeadLetters?: boolean;
}

export interface JobPurgeOptions {
  /** One state, or several. Fewer than all need the job store. Default: `delayed`, `waiting` and `retrying`. */
  readonly state?: PurgeableState | readonly PurgeableState[];
}

/** The jobs of a tracked queue. `counts` and `list` take time in proportion to their number. */
export interface QueueJobs<T = unknown> {
  /** The number of jobs in each state. */
  counts(filter?: JobFilter): Promise<Readonly<Record<JobState, number>>>;
  list(options?: JobListQuery): Promise<JobPage<T>>;
  /** Retries the `failed` jobs, each as `job.retry()` does, and resolves with their number. */
  retry(filter?: JobFilter): Promise<number>;
  /** Cancels the jobs that wait to run, by default also the delayed ones, and resolves with their number. */
  purge(options?: JobPurgeOptions): Promise<number>;
  /**
   * Removes finished jobs with their large payloads, and resolves with their number. By default, a redrive can still run
   * the failed ones, so their payloads stay.
   */
  clean(options: JobCleanOptions): Promise<number>;
  /** It needs the job store. */
  sets(options?: NamePageOptions): Promise<NamePage<JobSetStatus>>;
  /** The tenants that have unfinished jobs or settings. It needs the job store. */
  tenants(options?: NamePageOptions): Promise<NamePage<TenantStatus>>;
  /** Yields the states and progress of all jobs, from the start of the iteration on. It needs the job store. */
  watch(options?: WatchOptions): AsyncIterableIterator<QueueEvent>;
}

/** The message of a tracked job. */
export interface JobMessage<Output = never, Checkpoint = unknown> extends Message {
  /** The job's id. */
  readonly jobId: string;
  /**
   * Reports progress, and resolves once it is stored. It never rejects, because the job can continue. A value that is
   * not JSON, such as `NaN`, or that has over 1,024 characters as JSON, is ignored with a warning.
   */
  readonly progress: (value: JobProgress) => Promise<void>;
  /** What the earlier attempts saved last. A `Date` in it has become a string. */
  readonly checkpoint:
    ([Checkpoint] extends [Received<Checkpoint, never>] ? Checkpoint : Received<Checkpoint>) | undefined;
  /**
   * Stores up to 64 KiB of JSON for later attempts, after the earlier items of `emit`. It needs the job store.
   *
   * @throws {TrunklineError} As `emit` does, and `MISUSE` for a value that `json()` rejects.
   */
  saveCheckpoint(this: void, checkpoint: Checkpoint | Received<Checkpoint, Date | string>): Promise<void>;
  /**
   * Appends an item to the job's output, and resolves once it is stored. Calls keep their order, and the job completes
   * only after all of them. If one fails, the later ones and the attempt fail too.
   *
   * @throws {TrunklineError} `ABORTED` or `JOB_CANCELLED` once the lease is lost; `MESSAGE_TOO_LARGE` over a limit.
   */
  readonly emit: ((item: Output) => Promise<void>) & EmitAdvice<Output>;
}

type MissingItemType = "emit needs JobMessage<Item>, where Item is the type of the queue's output codec";

/** An overload that no call matches. Its `this` puts the remedy into the compiler's error, which would only say `never`. */
type EmitAdvice<Output> = [Output] extends [never]
  ? (this: MissingItemType, ...items: never[]) => Promise<void>
  : unknown;

export type JobHandler<T, Result = void, Output = never, Checkpoint = unknown> = (
  payload: T,
  message: JobMessage<Output, Checkpoint>,
) => Promise<Result> | Result;

/** What a batch handler returns: one result for each job, in order, if the queue has `result`. */
export type BatchResults<Result> = [Result] extends [void] ? void : readonly Result[];

export type JobBatchHandler<T, Result = void, Output = never, Checkpoint = unknown> = (
  payloads: T[],
  messages: JobMessage<Output, Checkpoint>[],
) => Promise<BatchResults<Result>> | BatchResults<Result>;
