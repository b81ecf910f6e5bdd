import { JOB_LIMITS } from '@trunkline/job-store';
import { Reject, RetryLater, TrunklineError } from '../../core/errors/error.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import type { JobError } from './job-types.js';

export const OUTAGE_RETRY_MS = 1_000;

export const EXPIRED: JobError = { code: 'EXPIRED', text: 'the job did not start before its expiresAt' };

export function jobError(reason: unknown): JobError {
  const code =
    reason instanceof TrunklineError ? reason.code : reason instanceof Reject ? 'REJECTED' : 'HANDLER_FAILED';
  return { code, text: errorMessage(reason).slice(0, JOB_LIMITS.errorLengthMax) };
}

/** An outage uses no attempt, and shows in health. */
export function stateOutage(queue: string, reason: unknown): RetryLater {
  const detail = `the state of the jobs of ${queue} is unavailable: ${errorMessage(reason)}`;
  return new RetryLater(OUTAGE_RETRY_MS, detail, {
    cause: new TrunklineError('STORE_UNAVAILABLE', detail, { cause: reason }),
  });
}

/** How errors name a job. */
export function jobName(queue: string, id: string): string {
  return `${queue}: job "${id}"`;
}

export function jobCancelled(queue: string, id: string): TrunklineError {
  return new TrunklineError('JOB_CANCELLED', `${jobName(queue, id)} was cancelled`);
}

export function jobFailed(queue: string, id: string, error: JobError): TrunklineError {
  return new TrunklineError('JOB_FAILED', `${jobName(queue, id)} failed: ${error.text}`, { details: { ...error } });
}

export function jobNotFound(queue: string, id: string, keepMs: number, keepCount: number): TrunklineError {
  const retention = `finished jobs are kept for ${keepMs} ms (keepFinishedMs), and at most ${keepCount} (keepFinishedCount)`;
  const detail = `${jobName(queue, id)} was never enqueued, or its result has expired: ${retention}`;
  return new TrunklineError('JOB_NOT_FOUND', detail);
}
