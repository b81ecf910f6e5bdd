import type { JobState } from './job-states.js';

/** What a watcher knows of a job. */
export interface JobSighting {
  /** The offset of the job's record. Another offset means that a new job has the id. */
  readonly offset: number;
  /** The number of output items that the watcher has. */
  readonly outputs: number;
  /** The rest is absent for a watcher that resumes from a cursor. */
  readonly state?: JobState | undefined;
  readonly starts?: number | undefined;
  readonly progress?: string | undefined;
}

/** An item of a job's output. Output is kept as long as its job. */
export interface JobOutput<Value = Uint8Array> {
  /** The job's `starts` when it was emitted. */
  readonly attempt: number;
  readonly value: Value;
}

/**
 * - `lost`: the lease has ended or is revoked.
 * - `full`: the items would exceed a limit, so none was stored.
 * - `untracked`: the job has no id.
 */
export type OutputAdmission = 'stored' | 'lost' | 'full' | 'untracked';

/** A tracked job has been added, has changed its state, or has reported progress. */
export interface JobUpdate {
  readonly id: string;
  readonly kind: string;
  readonly state: JobState;
  readonly starts: number;
  /** Present if this is a report of progress. */
  readonly progress?: string | undefined;
}

export interface JobUpdates {
  /** Oldest first, and at most `JOB_LIMITS.pageSizeMax`. */
  readonly updates: readonly JobUpdate[];
  /** Opaque. */
  readonly cursor: string;
  /** Updates after the requested cursor are missing: it was too old, or came from another leader. */
  readonly hasGap: boolean;
}
