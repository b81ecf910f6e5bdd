import type { JobListOptions } from '@trunkline/bus';
import type { Delivery, JobChange, OutgoingMessage } from '@trunkline/bus/engine';
import type { JobDetails, JobList, JobMessageLookup, QueuedMessages } from './api-types.js';

export type JobFilter = JobListOptions & { readonly limit: number; readonly kind?: string | undefined };

export interface FoundJob extends Pick<JobDetails, 'job' | 'failedAttempts'> {
  /** Where the message of a failed job is stored, as `channel/partition/offset`. */
  readonly position: string | undefined;
}

/** The jobs of one queue or schedule, on the log-based store or on the engine's job store. */
export interface QueueBackend {
  backlog(signal: AbortSignal): Promise<QueuedMessages>;
  list(options: JobFilter): Promise<JobList>;
  job(id: string): Promise<FoundJob | undefined>;
  /** The encoded result of a completed job, if it has one. */
  result(id: string, signal: AbortSignal): Promise<Pick<Delivery, 'value' | 'headers'> | undefined>;
  message(id: string, signal: AbortSignal): Promise<JobMessageLookup>;
  /** Resolves with false if the job is unknown, or its state does not allow the change. */
  change(id: string, change: JobChange): Promise<boolean>;
  /** The record that makes a schedule run this tick. */
  routeTick(tick: OutgoingMessage): OutgoingMessage;
}
