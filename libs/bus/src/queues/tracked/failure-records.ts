import type { JobCleaning, JobScope } from '@trunkline/job-store';
import type { Delivery } from '../../core/engine.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import type { ErasedTenant } from '../feature-types.js';
import type { Correction } from './job-correction.js';

/** Changes the failed jobs of one queue together with their dead letters. */
export interface FailedJobActions {
  /** Runs `apply`, which changes the job in its store. Resolves with its result. */
  change(id: string, change: 'retry' | 'remove', apply: () => Promise<boolean>): Promise<boolean>;
  /** Like `change`, but a job that a discard has removed is enqueued again from its dead letter. */
  retry(id: string, apply: () => Promise<boolean>, correctionFor?: (kind: string) => Correction): Promise<boolean>;
  /** Resolves with whether each job was retried. It skips those whose dead letters were discarded. */
  retryEach(ids: readonly string[]): Promise<boolean[]>;
  /** Retries each matching job once, and resolves with their number. */
  retryAll(filter: JobScope): Promise<number>;
  /** Discards the dead letters of the matching failed jobs, and lets `apply` remove those jobs from their store. */
  clean(
    cleaning: JobScope & { readonly olderThanMs?: number | undefined },
    apply: (olderThanMs: number) => Promise<number>,
  ): Promise<number>;
}

/**
 * Decides whether a failure hook runs for a dead letter or an expiry notice. `pending` means that the store has not
 * recorded the failure yet, and `obsolete` that the hook must skip it.
 */
export interface FailureCheck {
  check(record: Delivery): Promise<'failed' | 'pending' | 'obsolete'>;
}

/** Keeps the two records of a failure in agreement: the job's state and its dead letter. */
export interface FailureRecords {
  failedJobs(queue: string): FailedJobActions;
  /** Runs `clean`, which removes the selected jobs, and then deletes their large payloads. */
  cleanWithPayloads(queue: string, cleaning: JobCleaning, clean: () => Promise<number>): Promise<number>;
  eraseTenant(queue: string, stored: EngineQueue, tenant: string): Promise<ErasedTenant>;
  /** Permanently discards the dead letters of the tenant's message at `origin`, as `channel/partition/offset`. */
  discardLettersOf(queue: string, tenant: string, origin: string): Promise<number>;
  /** Creates the channel of the markers in the background, because that takes a broker longer than the retry itself. */
  prepareRetries(queue: string): void;
  /** For a hook that starts now. */
  checkFor(queue: string, isTracked: boolean): FailureCheck;
  /** Lets the running batches close their dead letters. Later ones reject with `CLOSED`. */
  drain(): Promise<void>;
  close(): void;
}
