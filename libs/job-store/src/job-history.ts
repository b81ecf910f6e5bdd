import { fromUtf8, utf8 } from '@trunkline/kernel';
import { JOB_LIMITS } from './limits.js';
import type { FailedAttempt, JobError, JobHistory } from './types.js';

const FINISHED_STATES: readonly unknown[] = ['completed', 'failed', 'cancelled'];
/** The same range as the decimal headers. */
const NUMBER_END = 1e15;
const STARTS_END = 2 ** 31;

/** Encodes the value of the header `tl-job-history`. Like a store, it cuts errors and progress to `JOB_LIMITS`. */
export function jobHistoryHeader(history: JobHistory): Uint8Array {
  const bounded = withinLimits(history);
  if (!isHistory(bounded)) {
    throw new RangeError(`the times and counts of a job's history must be non-negative: ${JSON.stringify(history)}`);
  }
  const header = utf8(JSON.stringify(bounded));
  return header.length <= JOB_LIMITS.historyBytesMax ? header : utf8(JSON.stringify({ ...bounded, stack: undefined }));
}

/** Returns undefined unless the untrusted bytes are the JSON of a history. */
export function parseJobHistory(header: Uint8Array): JobHistory | undefined {
  let value: unknown;
  try {
    value = JSON.parse(fromUtf8(header));
  } catch {
    return undefined;
  }
  return isHistory(value) ? withinLimits(value) : undefined;
}

export function truncated({ code, text }: JobError): JobError {
  return { code: code.slice(0, JOB_LIMITS.errorCodeLengthMax), text: text.slice(0, JOB_LIMITS.errorLengthMax) };
}

/** A copy with only the known fields, and with integer times. */
function withinLimits(history: JobHistory): JobHistory {
  const { state, starts, startedAtMs, finishedAtMs, progress, error, failedAttempts } = history;
  const attempts = failedAttempts?.slice(-JOB_LIMITS.failedAttemptsMax).map((each) => ({
    attempt: each.attempt,
    startedAtMs: Math.floor(each.startedAtMs),
    failedAtMs: Math.floor(each.failedAtMs),
    error: truncated(each.error),
  }));
  return {
    state,
    enqueuedAtMs: Math.floor(history.enqueuedAtMs),
    starts,
    startedAtMs: startedAtMs && Math.floor(startedAtMs),
    finishedAtMs: finishedAtMs && Math.floor(finishedAtMs),
    progress: (progress?.length ?? 0) > JOB_LIMITS.progressLengthMax ? undefined : progress,
    error: error && truncated(error),
    stack: history.stack?.slice(0, JOB_LIMITS.stackLengthMax) || undefined,
    maxAttempts: history.maxAttempts && Math.min(history.maxAttempts, JOB_LIMITS.attemptsMax),
    failedAttempts: attempts?.length === 0 ? undefined : attempts,
  };
}

function isHistory(value: unknown): value is JobHistory {
  const { state, enqueuedAtMs, starts = 0, startedAtMs = 0, finishedAtMs = 0, ...notes } = fieldsOf<JobHistory>(value);
  const { progress = '', error, stack = '', maxAttempts = 0, failedAttempts = [] } = notes;
  return (
    (state === undefined || FINISHED_STATES.includes(state)) &&
    [enqueuedAtMs, startedAtMs, finishedAtMs].every(isTime) &&
    isCount(starts) &&
    isCount(maxAttempts) &&
    typeof progress === 'string' &&
    typeof stack === 'string' &&
    (error === undefined || isError(error)) &&
    Array.isArray(failedAttempts) &&
    failedAttempts.every(isFailedAttempt)
  );
}

function isFailedAttempt(value: unknown): boolean {
  const { attempt, startedAtMs, failedAtMs, error } = fieldsOf<FailedAttempt>(value);
  return isCount(attempt) && isTime(startedAtMs) && isTime(failedAtMs) && isError(error);
}

function isError(value: unknown): boolean {
  const { code, text } = fieldsOf<JobError>(value);
  return typeof code === 'string' && typeof text === 'string';
}

function isTime(value: unknown): boolean {
  return typeof value === 'number' && value >= 0 && value < NUMBER_END;
}

function isCount(value: unknown): boolean {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < STARTS_END;
}

function fieldsOf<T>(value: unknown): { readonly [Name in keyof T]?: unknown } {
  return typeof value === 'object' && value !== null ? value : {};
}
