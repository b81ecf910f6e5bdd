import type {
  FinishedJobChange,
  JobChange,
  JobCleaning,
  JobDemand,
  JobInfo,
  JobLease,
  JobOutput,
  JobPurge,
  JobQuery,
  JobRenewal,
  JobRetention,
  JobScope,
  JobSetInfo,
  JobSettlement,
  JobSighting,
  JobStats,
  JobUpdates,
  KeyTimes,
  LeasedState,
  MultiStateQuery,
  NameQuery,
  OutputAdmission,
  StatePurge,
  TenantChange,
  TenantDefaults,
  TenantInfo,
} from '@trunkline/jobs';
import type { ChannelSpec } from './channels.js';
import type { Delivery } from './messages.js';
import type { QueueMoves } from './queue-moves.js';
import type { Deliver, Subscription, SubscriptionOptions } from './subscriptions.js';

/**
 * The capability of an engine whose server owns each job of a queue, from its record to its end.
 *
 * There is no operation that adds a job. A job is a record in the queue's channel, with its options in headers
 * (`JOB_HEADER`), so it is sent with `publish`, by a transaction, or by any other producer. Every operation sees the
 * records whose `publish` had resolved when it was called. While the store is full, `publish` rejects.
 *
 * The bus sends to partition 0, where ids are unique and priorities exact. Records in other partitions run too.
 */
export interface JobStore {
  /**
   * Creates the channel as a queue of the store if it does not exist, with one partition unless the spec names more.
   * Resolves with undefined if the channel exists and does not belong to the store. It acts like `find` if
   * `moves.takesQueues` is false, or while there are `moves.earlierClients`.
   */
  open(spec: ChannelSpec): Promise<EngineQueue | undefined>;
  /** Like `open`, but never creates anything. */
  find(channel: string): Promise<EngineQueue | undefined>;
  /**
   * Turns a queue into a plain channel, for workers that own partitions, and resolves with true if it is one now. That
   * is possible only until a job has been leased, changed, replaced or skipped, because the records then no longer tell
   * the whole state. The operations of its `EngineQueue` afterwards reject with `UNSUPPORTED`.
   */
  disown(channel: string): Promise<boolean>;
  /**
   * Like `disown`, for a queue that has been used. The group `<channel>.workers` continues after the finished jobs, whose
   * states are discarded. Resolves with undefined if the channel is plain now, and otherwise with what prevents that.
   * Stored schedules and seals count as `jobs`. It may be called again after a failure.
   */
  disownDrained?(channel: string): Promise<'workers' | 'jobs' | undefined>;
  /**
   * For a worker with `from: 'latest'`: cancels the waiting jobs of a queue that `disown` would accept and that has no
   * workers. Neither has an effect afterwards. Concurrent calls wait for the cancellations. Resolves with the number that
   * this call has cancelled, or with undefined if the server cannot do it.
   */
  skipBacklog?(channel: string): Promise<number | undefined>;
  /** Without it, a plain channel stays on the log-based store. */
  readonly moves?: QueueMoves;
  /**
   * For wrappers, not for engines. The bus runs a store's jobs without `Engine.subscribe`, and starts each worker through
   * this instead.
   */
  readonly intercept?: (worker: StartingWorker) => Promise<Subscription>;
}

export interface StartingWorker {
  readonly queue: EngineQueue;
  /** The kinds of job that it claims. */
  readonly kinds: readonly string[];
  readonly options: SubscriptionOptions;
  readonly deliver: Deliver;
  /** Starts it. */
  readonly subscribe: (options: SubscriptionOptions, deliver: Deliver) => Promise<Subscription>;
}

/** The record of a job. */
export type JobRecord = Pick<
  Delivery,
  'channel' | 'partition' | 'offset' | 'key' | 'value' | 'headers' | 'timestampMs'
>;

export interface StoredJob extends JobInfo {
  /** On request. A completed or cancelled job has its record only with `keepsPayloads`. */
  readonly record?: JobRecord;
  /** On request: the bytes of its `complete` settlement. */
  readonly result?: Uint8Array;
  /** The stack trace of its `error`: from `lookup`, and from `list` on request. */
  readonly stack?: string;
}

export interface QueueStats extends JobStats {
  /** The workers that have joined, in all processes. */
  readonly workers: number;
}

/** One queue of a store. It holds no state of jobs, and needs no closing. */
export interface EngineQueue {
  /** Adds a worker of the group `<channel>.workers`. */
  join(options: JobWorkerOptions): Promise<JobWorker>;
  /** Calls `listener` when any process disowns the queue. Without it, only a rejected operation shows that. */
  onDisowned?(listener: () => void): void;
  lookup(id: string, options?: { readonly withRecord?: boolean }): Promise<StoredJob | undefined>;
  /**
   * Waits until the job with this id has finished, and resolves with it and its result. It follows a job that replaces
   * it, and outlasts outages. Resolves with undefined if the id is unknown. Rejects with the signal's reason, or with
   * `CLOSED`. Any number of waits share a constant number of connections.
   */
  finished(id: string, signal: AbortSignal): Promise<StoredJob | undefined>;
  list(query: JobQuery): Promise<{ readonly jobs: readonly StoredJob[]; readonly hasMore: boolean }>;
  /** The record of a listed job, unless the store has freed it. */
  record(offset: number): Promise<JobRecord | undefined>;
  stats(): Promise<QueueStats>;
  /** @internal Checks for crashed workers, in a store that otherwise leaves this to the other workers. Never rejects. */
  detectCrashes?(): Promise<void>;
  /** The server's time in milliseconds since the epoch. Without it, each process relies on its own clock. */
  time?(): Promise<number | undefined>;
  /** Resolves with false if the job is not in a state that the change applies to. */
  change(id: string, change: JobChange): Promise<boolean>;
  /**
   * Cancels the waiting and retrying jobs, and the delayed ones if requested. Resolves with their number. A leased job
   * with an id is cancelled later if its worker reports that it has not started.
   */
  purge(options: JobPurge): Promise<number>;
  /** Removes finished jobs, and resolves with their number. */
  clean(cleaning: JobCleaning): Promise<number>;
  /** Without it, the features that need it reject with `UNSUPPORTED`. */
  readonly admin?: StoredAdmin;
  readonly tenants: StoredTenants;
  readonly sets: StoredSets;
  /** Absent if the store itself orders a key across partitions. */
  readonly keys?: StoredKeys;
  /**
   * Waits until the job differs from `seen` or has more output, and reports it. It resolves at once without `seen`, and
   * if the job has finished. Output starts after `seen.outputs` if the offsets are equal, and otherwise at the first item.
   * Whatever the retention, the seen job or its replacement stays readable during a wait, and for two thirds of
   * `JOB_LIMITS.watchHoldMs` after any report but the last. Otherwise it behaves like `finished`.
   */
  watch(id: string, seen: JobSighting | undefined, signal: AbortSignal): Promise<JobReport | undefined>;
  /**
   * Waits for updates after a cursor. Without one, it resolves at once with the current cursor. Like `finished`, it
   * outlasts outages and shares connections.
   */
  updates(after: string | undefined, signal: AbortSignal): Promise<JobUpdates>;
}

/**
 * The operations for repairs. They are no options of `EngineQueue`, because a store that ignored one would change the
 * wrong jobs. A store that has them also applies `JobRetention.keepsPayloads` and `JobOptions.corrects`, and ends a
 * backoff on `runNow`. If its server turns out to lack them, they reject with `MissingJobAdmin`.
 */
export interface StoredAdmin {
  /** Resolves with false if the change does not apply to the job's state, or if the condition does not hold. */
  change(id: string, change: FinishedJobChange, condition?: JobCondition): Promise<boolean>;
  list(query: MultiStateQuery): ReturnType<EngineQueue['list']>;
  /** It may scan all jobs, unless the scope is empty. */
  counts(scope: JobScope): Promise<JobStats['counts']>;
  clean(cleaning: JobCleaning & JobScope): Promise<number>;
  purge?(purge: StatePurge): Promise<number>;
}

export interface JobCondition {
  /** The id's job must be `failed`, and have this record. */
  readonly ifFailedAt?: Pick<JobRecord, 'partition' | 'offset'> | undefined;
}

export interface JobReport {
  /** With its result. */
  readonly job: StoredJob;
  readonly outputs: readonly JobOutput[];
  /** All the items of the job, including those that this report has no room for. */
  readonly outputCount: number;
}

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly hasMore: boolean;
}

/** Where the keys without a tenant have jobs. */
export interface StoredKeys {
  /** As far as it is known without a request. */
  partitionCount(): number;
  /** Where `publish` puts a record with this key and no partition. */
  partitionOf(key: Uint8Array): number;
  /** One result for each key, or none if the server cannot report them. */
  times(partition: number, keys: readonly Uint8Array[]): Promise<readonly KeyTimes[]>;
}

/** The named tenants of partition 0. */
export interface StoredTenants {
  get(name: string): Promise<TenantInfo | undefined>;
  list(query: NameQuery): Promise<Page<TenantInfo>>;
  /** Resolves with false if that would exceed `JOB_LIMITS.tenantSettingsMax`. */
  change(name: string, change: TenantChange): Promise<boolean>;
  /** Replaces the defaults. Setting the same ones again defers their removal by `JOB_LIMITS.tenantDefaultsHoldMs`. */
  setDefaults(defaults: TenantDefaults): Promise<void>;
}

/** The sets of partition 0. */
export interface StoredSets {
  get(name: string): Promise<JobSetInfo | undefined>;
  list(query: NameQuery): Promise<Page<JobSetInfo>>;
  /** Cancels the unfinished members, also running ones, and resolves with their number. It creates an unknown set. */
  cancel(name: string): Promise<number>;
}

export interface JobWorkerOptions {
  /** Cancels a pending `join`, like the signal of a subscription. */
  readonly signal?: AbortSignal | undefined;
  /** How long the worker's process may block and keep its jobs. Default: the engine's. */
  readonly leaseMs?: number | undefined;
  /** Replaces the queue's. */
  readonly retention?: JobRetention | undefined;
  /** The job of this lease was cancelled or replaced. The worker must still settle it. It may be reported again. */
  readonly onRevoked: (partition: number, token: number) => void;
}

export interface ClaimedJob extends JobLease {
  readonly record: JobRecord;
}

/** Tokens are unique within a partition. */
export interface LeaseReference {
  readonly partition: number;
  readonly token: number;
}

/**
 * A worker's connection to a queue. At most one `claim`, one `settle` and one `renew` are in flight. The caller repeats
 * a rejected call, and decides alone when to claim and renew.
 */
export interface JobWorker {
  /** How long a claim or a renewal lasts. */
  readonly leaseMs: number;
  /**
   * How long the store keeps the leases of a worker that has disconnected. The caller aborts a job's signal if it cannot
   * renew the lease within this time. Default: `leaseMs`.
   */
  readonly graceMs?: number;
  /** @deprecated Use {@link graceMs}, which also covers jobs without a key. */
  readonly keyedLeaseMs?: number;
  /** Its calls need no I/O, so the caller neither prefetches jobs nor batches calls. Default: false. */
  readonly isLocal?: boolean;
  /** For health: a problem that does not stop the worker, such as jobs that the server has lost. */
  readonly notice?: string | undefined;
  /**
   * Waits, without polling, until it has leased at least one job or the signal is aborted; the result may then be empty.
   * A key's jobs are adjacent and in order. `sinceMs` is a time on the engine's monotonic clock, shortly before the leases
   * were granted. It rejects while the server is unreachable, and the leases of a lost response are given back.
   */
  claim(
    demand: JobDemand,
    signal: AbortSignal,
  ): Promise<{ readonly jobs: readonly ClaimedJob[]; readonly sinceMs: number }>;
  /** Applies settlements in order, skips those whose lease has ended, and resolves once they are durable. */
  settle(settlements: readonly (JobSettlement & LeaseReference)[]): Promise<void>;
  /** For stall reports without `hasSuccessor`, `blocking` lists the leases for which another job of their key waits. */
  renew(
    leases: readonly LeaseReference[],
  ): Promise<Record<keyof JobRenewal, readonly LeaseReference[]> & { readonly blocking?: readonly LeaseReference[] }>;
  /** Stores JSON. It has no effect after the lease has ended. */
  progress(lease: LeaseReference, progress: string): Promise<void>;
  /**
   * Stores JSON for the job's later leases, until it is completed or cancelled. Resolves once that is durable, or with
   * false if the lease has ended or is revoked.
   */
  checkpoint(lease: LeaseReference, checkpoint: string): Promise<boolean>;
  /**
   * Appends to a tracked job's output, and resolves once that is durable. `index` is the number of items that this lease
   * has stored before, so a repeated call adds nothing. At most one call for each lease is in flight, with at most
   * `JOB_LIMITS.pageSizeMax` items and twice `JOB_LIMITS.outputItemBytesMax` bytes.
   */
  emit(lease: LeaseReference, index: number, items: readonly Uint8Array[]): Promise<OutputAdmission>;
  /**
   * Sets the state of a leased job that has not started. It keeps its lease, and a purge cancels it while it is
   * `waiting`. Resolves with false if the lease has ended or is revoked.
   */
  mark(lease: LeaseReference, state: LeasedState): Promise<boolean>;
  /**
   * Gives an id to a leased job that has none. Resolves with false if an unfinished job has the id, or if the lease has
   * ended.
   */
  adopt(lease: LeaseReference, id: string): Promise<boolean>;
  /** For stall reports, if it is known without a request: whether a claim of these kinds would get a job. */
  hasAvailable?(kinds: JobDemand['kinds']): boolean;
  /** For stall reports, if it is known without a request: whether a job with its key waits for this one. */
  hasSuccessor?(lease: LeaseReference): boolean;
  /** Leaves the group. Leases that were not settled expire. */
  close(): Promise<void>;
}
