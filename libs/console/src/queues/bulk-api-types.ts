import type { JobStateName } from './api-types.js';

export type BulkAction = 'runNow' | 'cancel' | 'retry' | 'remove';

/** A job as a dry run saw it. */
export interface JobTarget {
  readonly id: string;
  readonly state: JobStateName;
  /** Differs for a later job with the same id, and for a later failure of this one. */
  readonly version: string;
}

export interface Share {
  readonly name: string;
  readonly count: number;
}

/** What an action would affect. */
export interface JobDryRun {
  /** In the order in which to apply the action. */
  readonly jobs: readonly JobTarget[];
  /** The jobs that were selected or that match, but have no id or are in a state that does not allow the action. */
  readonly excluded: number;
  /** The further jobs that a cancellation takes with it, because they wait to follow one of `jobs`. */
  readonly successors: number;
  /** More jobs match than one dry run takes. */
  readonly hasMore: boolean;
  /** The most frequent values among `jobs`. */
  readonly shares: Readonly<Record<'state' | 'kind' | 'tenant' | 'set' | 'error', readonly Share[]>>;
}

export interface BulkResult {
  readonly changed: number;
  /** The ids of the jobs that have changed since the dry run. */
  readonly skipped: readonly string[];
}
