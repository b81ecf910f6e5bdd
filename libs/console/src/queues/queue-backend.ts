import type { Delivery, JobChange, OutgoingMessage } from '@trunkline/bus/engine';
import type { StoredMessage } from '../payloads/decoder.js';
import type {
  JobDetails,
  JobList,
  JobMessageLookup,
  JobStateName,
  JobView,
  QueuedMessages,
  TenantView,
} from './api-types.js';
import type { JobNames } from './job-names.js';

export interface JobPageQuery extends JobNames {
  /** Default: all. */
  readonly states?: readonly JobStateName[] | undefined;
  readonly limit: number;
  readonly cursor?: string | undefined;
  readonly offset?: number | undefined;
}

export interface JobSelector extends JobNames {
  readonly states: readonly JobStateName[];
}

export interface Cleaning extends JobNames {
  readonly state: 'completed' | 'failed' | 'cancelled';
  readonly olderThanMs: number;
}

export type FoundJob = Pick<JobDetails, 'job' | 'failedAttempts'>;

export interface FoundRecord {
  readonly id: string;
  /** Undefined if it is no longer stored. */
  readonly record: StoredMessage | undefined;
}

export type JobAction = JobChange | 'remove';

/** The jobs of one queue or schedule, on the log-based store or on the engine's job store. */
export interface QueueBackend {
  /** Whether `runNow` applies to a retrying job. */
  readonly canEndBackoff: boolean;
  backlog(signal: AbortSignal): Promise<QueuedMessages>;
  list(query: JobPageQuery): Promise<JobList>;
  /** All matching jobs, oldest first. A job without an id has the empty one. */
  pages(selector: JobSelector): AsyncIterable<readonly JobView[]>;
  /** Those of these jobs that exist, oldest first. */
  statuses(ids: readonly string[]): Promise<readonly JobView[]>;
  /** The jobs that wait for a started job with one of these ids to finish, each under that id. */
  successors(ids: ReadonlySet<string>, signal: AbortSignal): Promise<readonly JobView[]>;
  job(id: string): Promise<FoundJob | undefined>;
  /** The encoded result of a completed job, if it has one. */
  result(id: string, signal: AbortSignal): Promise<Pick<Delivery, 'value' | 'headers'> | undefined>;
  message(id: string, signal: AbortSignal): Promise<JobMessageLookup>;
  /** The message of each of these jobs, in any order. */
  records(ids: readonly string[], signal: AbortSignal): AsyncIterable<FoundRecord>;
  tenant(name: string): Promise<TenantView | undefined>;
  /** Resolves with false if the job is unknown, or its state does not allow the change. */
  change(id: string, change: JobAction): Promise<boolean>;
  /** Retries a failed job with another encoded payload. */
  retryWith(id: string, value: Uint8Array): Promise<boolean>;
  /** Resolves with the number of removed jobs. */
  clean(cleaning: Cleaning): Promise<number>;
  /** The record that makes a schedule run this tick. */
  routeTick(tick: OutgoingMessage): OutgoingMessage;
}
