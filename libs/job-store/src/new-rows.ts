import { JOB_STATES } from './job-states.js';
import { JOB_LIMITS } from './limits.js';
import { hashKey } from './table/hashes.js';
import type { JobTable } from './table/job-table.js';
import { NONE } from './table/rows.js';
import type { JobHistory, NewJob } from './types.js';

/** Creates the row of a record, without an id or a state. */
export function allocateRow(table: JobTable, job: NewJob): number {
  const { rows, kinds, tenants, sets } = table;
  const { priority = JOB_LIMITS.priorityLevels, dueAtMs = 0, history } = job;
  const slot = rows.allocate();
  const tenant = tenants.acquire(job.tenant ?? '');
  const key = job.key === null ? 0 : hashKey(job.key, priority, tenant.salt);
  rows.offset[slot] = job.offset;
  rows.setPayload(slot, job.offset);
  rows.bytes[slot] = job.bytes;
  rows.enqueuedAtMs[slot] = history?.enqueuedAtMs ?? job.timestampMs;
  rows.priority[slot] = priority;
  if (job.maxAttempts !== undefined) rows.maxAttempts[slot] = job.maxAttempts;
  rows.setOptional(slot, dueAtMs, key, kinds.acquire(job.kind ?? ''));
  if (job.key !== null && priority !== JOB_LIMITS.priorityLevels) {
    rows.baseKey[slot] = hashKey(job.key, JOB_LIMITS.priorityLevels, tenant.salt);
  }
  rows.setOwners(slot, tenant.number, sets.names.acquire(job.set ?? ''));
  if (job.expiresAtMs !== undefined && history?.state === undefined) table.expiries.set(slot, job.expiresAtMs);
  if (history !== undefined) importHistory(table, slot, history);
  return slot;
}

/**
 * Finishes an imported job, and returns whether it needs its record. The listener is not notified, because no caller can be
 * waiting for an id that had no unfinished job.
 */
export function importOutcome(
  table: JobTable,
  slot: number,
  { state, finishedAtMs = 0 }: JobHistory,
  result: NewJob['result'],
  nowMs: number,
): boolean {
  const { rows } = table;
  const details = rows.detailsOf(slot);
  details.finishedAtMs = Math.min(finishedAtMs, nowMs);
  if (state === 'completed') details.result = result;
  table.charge(details);
  rows.order[slot] = rows.rank[slot] = ++table.counters.sequence;
  table.enter(slot, JOB_STATES.indexOf(state!));
  if (details.result !== rows.payloadOf(slot)) return state === 'failed';
  rows.setPayload(slot, NONE);
  return true;
}

function importHistory(table: JobTable, slot: number, history: JobHistory): void {
  const { state, starts = 0, startedAtMs = 0, progress, failedAttempts } = history;
  const error = state === undefined || state === 'failed' ? history.error : undefined;
  const stack = state === 'failed' && error !== undefined ? history.stack : undefined;
  if (history.maxAttempts) table.rows.maxAttempts[slot] = history.maxAttempts;
  if (starts + startedAtMs === 0 && (progress ?? error ?? failedAttempts) === undefined) return;
  table.charge(
    Object.assign(table.rows.detailsOf(slot), { starts, startedAtMs, progress, error, stack, failedAttempts }),
  );
}
