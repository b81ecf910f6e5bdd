import type { JobError, JobState } from '@trunkline/job-store';
import type { Queue } from '../core/contracts/contract.js';
import type { EnqueueOptions, TrackedEnqueueOptions } from '../core/options/send-options.js';
import type { TenantRate } from '../core/options/tenant-limits.js';
import type { Recurrence } from './schedules/recurrence.js';

/** Selects a page of sets, tenants or schedules, which are ordered by the UTF-8 bytes of their names. */
export interface NamePageOptions {
  /** The size of a page: 1 to 1,000. Default: 100. */
  readonly limit?: number | undefined;
  /** The last name or id of the previous page. */
  readonly after?: string | undefined;
}

export interface NamePage<Item> {
  readonly items: readonly Item[];
  readonly hasMore: boolean;
}

export interface JobSetStatus {
  readonly name: string;
  /** A sealed set has `ended` once it has had no unfinished member. */
  readonly state: 'open' | 'sealed' | 'ended';
  readonly isCancelled: boolean;
  /** Finished members count even if they are no longer kept. */
  readonly counts: Readonly<Record<JobState, number>>;
}

/** The job that is enqueued when a set ends. `delayMs` counts from then. */
export interface FinalJob<In> extends EnqueueOptions, Pick<TrackedEnqueueOptions, 'id' | 'set'> {
  /** The queue or kind of the final job. */
  readonly queue: Queue<unknown, In>;
  /** The payload of the final job. */
  readonly payload: NoInfer<In>;
}

/** The jobs of a tracked queue that were enqueued with the same `set`. */
export interface JobSet {
  readonly name: string;
  /**
   * Enqueues one job as soon as no member is unfinished. Members may still add members. Resolves with false, and changes
   * nothing, if the set was sealed before, so each run needs a name of its own.
   */
  seal<In>(job: FinalJob<In>): Promise<boolean>;
  /** All are 0 for an unknown set. */
  counts(): Promise<Readonly<Record<JobState, number>>>;
  /** Undefined if the set is unknown. */
  status(): Promise<JobSetStatus | undefined>;
  /** Cancels the unfinished members, and resolves with their number. Later ones are cancelled too. The final job runs. */
  cancel(): Promise<number>;
}

/** The limits of one tenant. They replace the queue's `tenantConcurrency` and `tenantRate`. */
export interface TenantLimits {
  /** Its share of the workers while other tenants have jobs too: 1 to 1,000. Default: 1. */
  readonly weight?: number;
  /** For all processes together: 1 to 100,000. */
  readonly concurrency?: number;
  /** As `tenantRate`, for this tenant. Default: the queue's. */
  readonly rate?: TenantRate;
}

/** `null` removes a limit. One that is omitted or undefined stays as it is. */
export type TenantLimitChanges = { readonly [Name in keyof TenantLimits]?: TenantLimits[Name] | null | undefined };

export interface TenantStatus {
  readonly name: string;
  /** Its unfinished jobs. */
  readonly counts: Readonly<Record<'delayed' | 'waiting' | 'running' | 'retrying', number>>;
  readonly limits: TenantLimits;
  readonly isPaused: boolean;
  /** Present while it is slowed. In milliseconds since the epoch. */
  readonly slowedUntilMs?: number;
}

/** What one call of `erase` has deleted. */
export interface ErasedTenant {
  readonly schedules: number;
  /** The jobs in all states, and the final jobs that sets had not sent yet. */
  readonly jobs: number;
  /** The dead letters that were open, or that `job.retry()` could restore. */
  readonly deadLetters: number;
  /** The payloads and results in the claim store. A bus without `claims` deletes none. */
  readonly claims: number;
}

/** Controls one tenant of a queue, in all processes. Its settings are stored, and apply to jobs that already wait. */
export interface TenantHandle {
  readonly name: string;
  setLimits(changes: TenantLimitChanges): Promise<void>;
  /** Its jobs wait until `resume`. Running ones finish. */
  pause(): Promise<void>;
  /** Ends a pause, the wait after `slow` or `SlowTenant`, and the backoffs that `SlowTenant` gave its jobs. */
  resume(): Promise<void>;
  /** Its jobs wait for this long, up to 366 days. It never shortens an earlier wait. */
  slow(forMs: number): Promise<void>;
  /** Cancels its `delayed`, `waiting` and `retrying` jobs, and resolves with their number. */
  purge(): Promise<number>;
  /**
   * Deletes the tenant's stored schedules and its jobs in all states, with their results, output, checkpoints and large
   * payloads, and closes its dead letters. Running jobs are aborted, and their sends for the tenant reject with
   * `JOB_CANCELLED`. Its settings and dedupe ids stay, and later jobs run as usual. If the call rejects or the process
   * crashes, call it again.
   *
   * @throws {TrunklineError} `MISUSE` for an untracked queue; `ENGINE_REFUSED` without the rights of `manages`;
   *   `STORE_UNAVAILABLE` if a large payload cannot be deleted.
   */
  erase(): Promise<ErasedTenant>;
  /** Undefined if it has neither unfinished jobs nor settings. */
  status(): Promise<TenantStatus | undefined>;
}

/** A job that is enqueued at each time of a recurrence. */
export interface RecurringJob<In> extends Pick<EnqueueOptions, 'key' | 'headers' | 'priority' | 'retry' | 'tenant'> {
  /** From `every` or `cron`. */
  readonly recurrence: Recurrence;
  /** The payload of each run. */
  readonly payload: In;
  /** Skips a time while an earlier run is `waiting`, so that runs do not pile up. It needs a tracked queue. Default: false. */
  readonly skipIfWaiting?: boolean;
}

/** A stored schedule. `set` accepts it, with or without changes. */
export interface ScheduleStatus<T = unknown> extends Pick<EnqueueOptions, 'retry'> {
  readonly id: string;
  /** The headers of each run. */
  readonly headers?: Readonly<Record<string, string | Uint8Array>>;
  /** The `text` of its recurrence, which includes the time zone unless that is UTC. */
  readonly recurrence: string;
  /** In milliseconds since the epoch. It is in the past while no worker takes jobs. */
  readonly nextRunAtMs: number;
  readonly kind?: string;
  readonly tenant?: string;
  readonly key?: string;
  /** The exact key, if it is not valid UTF-8. `set` uses it unless `key` was changed. */
  readonly keyBytes?: Uint8Array;
  /** 1 is the highest. Absent for the queue's lowest. */
  readonly priority?: number;
  readonly skipIfWaiting?: boolean;
  readonly payload?: T;
  /** Why the payload could not be decoded. */
  readonly payloadError?: JobError;
}

/** A result of `get` or `list` with changes. `set` ignores its `id` and `nextRunAtMs`. */
export interface EditedSchedule<In>
  extends
    Omit<ScheduleStatus<In>, 'recurrence' | 'key' | 'headers' | 'priority' | 'tenant'>,
    Pick<EnqueueOptions, 'key' | 'headers' | 'priority' | 'tenant'> {
  /** From `every` or `cron`, or the `text` of one. */
  readonly recurrence: Recurrence | string;
}

/** A run that `runNow` has enqueued. */
export interface ManualRun {
  /** Present on a tracked queue. */
  readonly jobId?: string;
}

/** The stored schedules of a queue. Its kinds share their ids, which have 1 to 200 characters. */
export interface QueueSchedules<T = unknown, In = T> {
  /**
   * Creates or replaces a schedule. Setting an identical one changes nothing. The next time stays unless the recurrence
   * has changed.
   *
   * @example
   * const schedule = await schedules.get('shop-7');
   * if (schedule) await schedules.set('shop-7', { ...schedule, payload: { format: 'pdf' } });
   */
  set(id: string, job: RecurringJob<In> | EditedSchedule<In>): Promise<void>;
  /** Enqueues an additional run. The next time stays. Resolves with undefined if the id is unknown. */
  runNow(id: string): Promise<ManualRun | undefined>;
  get(id: string): Promise<ScheduleStatus<T> | undefined>;
  list(options?: NamePageOptions): Promise<NamePage<ScheduleStatus<T>>>;
  /** Runs that were already enqueued stay. Resolves with false if the id is unknown. */
  delete(id: string): Promise<boolean>;
}

/** What only some engines provide for a queue. `'output'` includes checkpoints and the `watch` of a job. */
export type QueueFeature = 'jobStore' | 'dedupeMs' | 'output';
