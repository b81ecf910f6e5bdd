import { truncated } from './job-history.js';
import { JOB_LIMITS } from './limits.js';
import type { JobTable } from './table/job-table.js';
import { type Details, RUNNING, UNTIL_RESUMED } from './table/rows.js';
import type { FailureDetails, JobSettlement } from './types.js';

// What a job remembers of its attempts.

type RetrySettlement = Extract<JobSettlement<unknown, unknown>, { readonly kind: 'retry' }>;

export function countStart(table: JobTable, slot: number, nowMs: number): Details {
  table.leave(slot);
  table.enter(slot, RUNNING);
  const details = table.rows.detailsOf(slot);
  details.starts += 1;
  details.startedAtMs = nowMs;
  details.progress = details.error = undefined;
  table.charge(details);
  return details;
}

/** Reverts the start that was counted when a job was leased, because the worker has not started the job after all. */
export function uncountStart(details: Details): void {
  if (--details.starts === 0) details.startedAtMs = 0;
}

/** A job that has never started needs details only for the failed attempts that it was imported with. */
export function resetUnstarted(table: JobTable, slot: number, details: Details): void {
  if (details.failedAttempts === undefined) return table.dropDetails(slot);
  details.progress = undefined;
  table.charge(details);
}

export function recordRetry(
  table: JobTable,
  slot: number,
  { attempt, failures, error, delayMs }: RetrySettlement,
  nowMs: number,
): void {
  const details = table.rows.detailsOf(slot);
  // `SlowTenant` uses no attempt, and slows the tenant for the same delay after the job has started.
  const heldUntilMs = table.tenants.at(table.rows.tenant[slot]!).settings?.heldUntilMs ?? 0;
  const isSlowdown = failures?.count === details.failureCount && details.startedAtMs + delayMs <= heldUntilMs;
  details.availableAtMs = isSlowdown ? UNTIL_RESUMED : 0;
  details.retries = attempt - 1;
  details.failureCount = failures?.count ?? 0;
  details.firstFailedMs = failures?.firstMs ?? 0;
  details.crashes = 0;
  if (error !== undefined && table.rows.idAt[slot] !== 0) {
    details.error = truncated(error);
    const failed = { attempt: details.starts, startedAtMs: details.startedAtMs, failedAtMs: nowMs };
    const attempts = [...(details.failedAttempts ?? []), { ...failed, error: details.error }];
    details.failedAttempts = attempts.slice(-JOB_LIMITS.failedAttemptsMax);
    table.charge(details);
  }
}

/** Call it once the job has the error that the details belong to. */
export function recordFailureDetails(
  table: JobTable,
  slot: number,
  { stack, maxAttempts }: FailureDetails<string | number>,
): void {
  const details = table.rows.detailsOf(slot);
  if (details.error === undefined || table.rows.idAt[slot] === 0) return;
  if (maxAttempts) table.rows.maxAttempts[slot] = Math.min(maxAttempts, JOB_LIMITS.attemptsMax);
  details.stack = typeof stack === 'string' ? stack.slice(0, JOB_LIMITS.stackLengthMax) : stack;
  table.charge(details);
}
