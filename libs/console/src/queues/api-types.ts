import type { MessageSummary, MessageView, PayloadView } from '../payloads/api-types.js';

export interface QueueLimits {
  readonly concurrency?: number;
  readonly globalConcurrency?: number;
  readonly rate?: { readonly count: number; readonly perMs: number; readonly global?: boolean };
  readonly tenantConcurrency?: number;
  readonly tenantRate?: { readonly count: number; readonly perMs: number };
}

/** The first of a queue's waiting jobs to be enqueued. */
export interface OldestWaiting {
  readonly sinceMs: number;
  /** Empty for a job without a kind. */
  readonly kind: string;
  readonly tenant: TenantView | undefined;
  /** The waiting and retrying jobs of all paused tenants. Present only if this job's own tenant is paused. */
  readonly pausedJobs?: number;
}

/** Why a job has not started. */
export interface WaitReason {
  readonly code:
    | 'queue-paused'
    | 'tenant-paused'
    | 'no-workers'
    | 'no-worker-for-kind'
    | 'workers-stopped'
    | 'delay'
    | 'predecessor'
    | 'backoff'
    | 'key'
    | 'tenant-slowed'
    | 'tenant-concurrency'
    | 'tenant-rate'
    | 'global-concurrency'
    | 'rate'
    | 'workers-busy'
    | 'unknown';
  /** One or two sentences. */
  readonly text: string;
}

export interface QueueStats {
  readonly name: string;
  /** The group of its workers, which also names its dead letters. */
  readonly group: string;
  readonly isTracked: boolean;
  /** Present if the job store owns it. */
  readonly isStored?: true;
  /** Why the queue's jobs or workers could not be read. The backlog, its rates and the workers are then absent. */
  readonly groupError?: string | undefined;
  /** Why `isPaused` and `limits` are unknown. */
  readonly pausesError?: string | undefined;
  /** Jobs that are waiting, running or retrying. Delayed ones are not included. */
  readonly unfinished?: number | undefined;
  /** How many of them are running. On the log-based store, this is what the workers have announced. */
  readonly running?: number | undefined;
  /** When the oldest unfinished job became available, in milliseconds since the epoch. */
  readonly oldestAtMs?: number | undefined;
  /** Only in the job store. */
  readonly oldestWaiting?: OldestWaiting | undefined;
  /** As in `bus.backlog`: it leaves out the jobs that no worker could start. Only for a queue of the job store. */
  readonly oldestWaitingMs?: number | undefined;
  /** Absent if there are too many to count, or they cannot be read. */
  readonly delayed?: number | undefined;
  readonly nextDueAtMs?: number | undefined;
  /** The number of worker processes. */
  readonly workers?: number | undefined;
  /** Absent if that is unknown. */
  readonly isPaused?: boolean | undefined;
  /** Absent unless limits are stored for its workers. */
  readonly limits?: QueueLimits | undefined;
  /** Absent until a worker has started. */
  readonly sharing?: 'leases' | 'partitions' | undefined;
  /** Dead letters that were neither redriven nor discarded. Absent if that is unknown. */
  readonly deadLetters?: number | undefined;
  /** Over the last minute. Absent until the queue was measured twice. */
  readonly addedPerSecond?: number | undefined;
  readonly finishedPerSecond?: number | undefined;
  /** The time until no job is unfinished at these rates. Absent unless the backlog is shrinking. */
  readonly drainMs?: number | undefined;
}

/** A schedule is a queue of ticks. */
export interface ScheduleStats extends QueueStats {
  /** `<service>.<name>`. `name` is the queue's, which ends in `.schedule`. */
  readonly title: string;
  /** When its last tick was delivered. */
  readonly lastAtMs?: number | undefined;
  /** Its recurrence, if a running process has announced it. */
  readonly when?: string | undefined;
}

export interface QueueList {
  readonly queues: readonly QueueStats[];
  readonly schedules: readonly ScheduleStats[];
  /** What the list lacks while a topic that all queues share is offline. */
  readonly warnings?: readonly string[];
}

export interface WorkerView {
  readonly service: string;
  readonly instance: string;
  readonly host?: string | undefined;
  readonly state: string;
  readonly reason?: string | undefined;
  /** Such as the kinds that wait for a handler. */
  readonly notice?: string | undefined;
  /** The name of its `rate.limit`. */
  readonly limitName?: string | undefined;
  readonly breaker?: 'closed' | 'open' | 'half-open' | undefined;
  readonly running: number;
  readonly concurrency?: number | undefined;
  readonly perSecond?: number | undefined;
}

export interface HoldView {
  /** Absent if nothing delays the limit's next run. */
  readonly untilMs?: number | undefined;
}

export interface EndedHold {
  readonly wasHeld: boolean;
}

export interface QueueDetails {
  readonly stats: QueueStats | ScheduleStats;
  /** The workers that announce themselves. */
  readonly workers: readonly WorkerView[];
  /** Why its oldest waiting job has not started. Empty if no job waits. */
  readonly waitReasons: readonly WaitReason[];
  /** How long the oldest job has waited that a worker gave back to the store to wait for a rate limit. */
  readonly postponedMs?: number | undefined;
}

export type JobStateName = 'delayed' | 'waiting' | 'running' | 'retrying' | 'completed' | 'failed' | 'cancelled';

export interface JobErrorView {
  readonly code: string;
  readonly text: string;
}

export interface JobView {
  readonly id: string;
  readonly kind?: string;
  /** Absent at the lowest level. */
  readonly priority?: number;
  readonly tenant?: string;
  readonly set?: string;
  readonly state: JobStateName;
  readonly attempt: number;
  /** Absent unless the job or a worker reports it. */
  readonly maxAttempts?: number | undefined;
  readonly progress?: unknown;
  readonly error?: JobErrorView;
  readonly stack?: string | undefined;
  /** In lists: the beginning of its payload, if that is still stored. */
  readonly preview?: string | undefined;
  /** Present while it is delayed, waiting or retrying. Those that need an operator come first. */
  readonly waitReasons?: readonly WaitReason[];
  readonly times: {
    readonly enqueuedAtMs: number;
    readonly dueAtMs?: number;
    readonly retryAtMs?: number;
    readonly startedAtMs?: number;
    readonly finishedAtMs?: number;
  };
}

export interface JobList {
  /** Of the whole queue, whatever the filters. */
  readonly counts: Readonly<Record<JobStateName, number>>;
  /** Of the selected kind, tenant and set. */
  readonly matching?: JobList['counts'] | undefined;
  /** The jobs on all pages. */
  readonly total?: number | undefined;
  /** The most recently enqueued first. */
  readonly jobs: readonly JobView[];
  /** Absent on the last page. */
  readonly cursor?: string;
}

export interface JobDetails {
  readonly job: JobView;
  /** Only a job of the job store can have output. */
  readonly isStored: boolean;
  /** The attempts that were followed by a retry, as far as the state log still has them. */
  readonly failedAttempts: readonly {
    readonly attempt: number;
    readonly startedAtMs: number;
    readonly failedAtMs: number;
    readonly error: JobErrorView;
  }[];
  readonly result?: PayloadView | undefined;
}

/** The message of a job. */
export interface JobMessageLookup {
  /** Absent if it has expired, or was not found within the budget of a search. */
  readonly message?: MessageView | undefined;
  /** False for the copy that the state log keeps, which has no position in the queue. */
  readonly isInQueue: boolean;
}

/** The first messages of a queue from its oldest unfinished job on. Some may have finished. */
export interface QueuedMessages {
  readonly messages: readonly MessageSummary[];
  readonly hasMore: boolean;
}

/** A page of tenants, sets or stored schedules, by name. */
export interface NamedPage<Item> {
  readonly items: readonly Item[];
  readonly hasMore: boolean;
  /** The `after` of the next page, if a search stopped before this one was full. Default: the last item's name. */
  readonly next?: string | undefined;
}

export interface TenantView {
  readonly name: string;
  readonly counts: Readonly<Record<'delayed' | 'waiting' | 'running' | 'retrying', number>>;
  readonly settings: {
    readonly weight?: number | undefined;
    readonly concurrency?: number | undefined;
    readonly rate?: { readonly count: number; readonly perMs: number } | undefined;
    readonly isPaused?: boolean | undefined;
    /** Present while it is slowed. */
    readonly heldUntilMs?: number | undefined;
  };
}

export interface SetView {
  readonly name: string;
  readonly state: 'open' | 'sealed' | 'ended';
  readonly isCancelled: boolean;
  readonly counts: Readonly<Record<JobStateName, number>>;
}

export interface StoredScheduleView {
  /** Its id. */
  readonly name: string;
  /** Absent if its record cannot be read. */
  readonly recurrence?: string | undefined;
  readonly nextRunAtMs: number;
  readonly kind?: string | undefined;
  readonly tenant?: string | undefined;
  /** Only in the response for one schedule. */
  readonly payload?: PayloadView | undefined;
  /** On request. */
  readonly draft?: PayloadDraft | undefined;
}

/** Consecutive items of a job's output. */
export interface JobOutputPage {
  /** The index of the first item. */
  readonly from: number;
  readonly total: number;
  readonly items: readonly { readonly attempt: number; readonly payload: PayloadView }[];
}

/** A complete payload as text that can be edited and sent back, or why there is none. */
export type PayloadDraft =
  | { readonly input: 'json' | 'text' | 'base64'; readonly text: string; readonly hasSchema: boolean }
  | { readonly unsupported: string };

export interface EditResult {
  /** What could not be checked. */
  readonly notes: readonly string[];
}

export interface RetryResult {
  readonly retried: number;
  /** The selected ids that have no failed job. */
  readonly skipped?: readonly string[];
}
