import { fromUtf8, utf8 } from '@trunkline/kernel';
import { parseJobHistory } from './job-history.js';
import { JOB_LIMITS } from './limits.js';
import type { JobOptions } from './types.js';

/** The headers in which a record carries the options of its job. Numbers are decimal strings. */
export const JOB_HEADER = {
  id: 'tl-job-id',
  /** `replace`, `after`, or absent. */
  ifExists: 'tl-if-exists',
  /** In milliseconds since the epoch. */
  dueAt: 'tl-not-before',
  expiresAt: 'tl-expires-at',
  /** Any value. With `copy`, Redis keeps a copy of the outcome instead of the job. */
  awaited: 'tl-awaited',
  priority: 'tl-priority',
  kind: 'tl-kind',
  tenant: 'tl-tenant',
  set: 'tl-set',
  /** Only for a sender that checks the record's admission. A redriven dead letter ignores it. */
  maxWaiting: 'tl-max-waiting',
  /** Marks a redriven dead letter, which never replaces or corrects a job and has no history. */
  redrives: 'tl-redrives',
  /** The JSON of a `JobHistory`. */
  history: 'tl-job-history',
  /** The offset of the failed job that this record corrects. */
  corrects: 'tl-corrects',
  /** The JSON of the job's retry settings. A store reads only `attempts`, and only as the first field. */
  retry: 'tl-retry',
} as const;

/**
 * No job has this offset. A watch that has seen it gets the id's job or, for a few seconds, the outcome of an awaited job
 * that retention has dropped.
 */
export const AWAITED_OFFSET = 2 ** 48;

const DIGITS_MAX = 15;
const ZERO = 0x30;
const ATTEMPTS_PREFIX = utf8('{"attempts":');
const FIELD_ENDS = utf8(',}');

/** Reads a job's options. Headers are untrusted: an unusable one is ignored, so that the job still runs. */
export function jobOptionsOf(headers: { get(name: string): Uint8Array | null | undefined }): JobOptions {
  const id = bounded(headers.get(JOB_HEADER.id), JOB_LIMITS.idBytesMax);
  const ifExists = id && bounded(headers.get(JOB_HEADER.ifExists), 'replace'.length);
  const priority = decimal(headers.get(JOB_HEADER.priority)) ?? 0;
  const kind = bounded(headers.get(JOB_HEADER.kind), JOB_LIMITS.kindBytesMax);
  const history = id && bounded(headers.get(JOB_HEADER.history), JOB_LIMITS.historyBytesMax);
  const tenant = bounded(headers.get(JOB_HEADER.tenant), JOB_LIMITS.tenantBytesMax);
  const set = bounded(headers.get(JOB_HEADER.set), JOB_LIMITS.setBytesMax);
  const limit = decimal(headers.get(JOB_HEADER.maxWaiting));
  const maxWaiting = limit === undefined || headers.get(JOB_HEADER.redrives) ? undefined : limit;
  const corrects = id && decimal(headers.get(JOB_HEADER.corrects));
  const policy = ifExists && !headers.get(JOB_HEADER.redrives) ? fromUtf8(ifExists) : undefined;
  return {
    id,
    replaces: policy === 'replace',
    follows: policy === 'after',
    corrects: corrects === undefined || headers.get(JOB_HEADER.redrives) ? undefined : corrects,
    maxAttempts: id && attemptsIn(headers.get(JOB_HEADER.retry)),
    maxWaiting,
    expiresAtMs: (id ?? maxWaiting) === undefined ? undefined : decimal(headers.get(JOB_HEADER.expiresAt)),
    isAwaited: id && headers.get(JOB_HEADER.awaited) ? true : undefined,
    tenant: tenant && fromUtf8(tenant),
    set: set && fromUtf8(set),
    isRedriven: set && headers.get(JOB_HEADER.redrives) ? true : undefined,
    dueAtMs: decimal(headers.get(JOB_HEADER.dueAt)),
    priority: priority >= 1 && priority <= JOB_LIMITS.priorityLevels ? priority : undefined,
    kind: kind && fromUtf8(kind),
    history:
      history && corrects === undefined && !headers.get(JOB_HEADER.redrives) ? parseJobHistory(history) : undefined,
  };
}

/** It runs for every record, so it does not parse the JSON. */
function attemptsIn(retry: Uint8Array | null | undefined): number | undefined {
  if (!retry || !ATTEMPTS_PREFIX.every((byte, at) => retry[at] === byte)) return undefined;
  const rest = retry.subarray(ATTEMPTS_PREFIX.length, ATTEMPTS_PREFIX.length + DIGITS_MAX + 1);
  const end = rest.findIndex((byte) => FIELD_ENDS.includes(byte));
  const attempts = decimal(rest.subarray(0, Math.max(0, end))) ?? 0;
  return attempts >= 1 && attempts <= JOB_LIMITS.attemptsMax ? attempts : undefined;
}

function bounded(value: Uint8Array | null | undefined, bytesMax: number): Uint8Array | undefined {
  return value && value.length > 0 && value.length <= bytesMax ? value : undefined;
}

function decimal(value: Uint8Array | null | undefined): number | undefined {
  const digits = bounded(value, DIGITS_MAX);
  if (digits === undefined) return undefined;
  let result = 0;
  for (const byte of digits) {
    if (byte < ZERO || byte > ZERO + 9) return undefined;
    result = 10 * result + (byte - ZERO);
  }
  return result;
}
