import { JOB_STATES } from './job-states.js';
import { STEPS_MAX } from './limits.js';
import { scopeTest } from './queries.js';
import type { JobTable } from './table/job-table.js';
import { NONE, isFinished } from './table/rows.js';
import type { Transitions } from './transitions.js';
import type { JobCleaning, JobRetention } from './types.js';

export function setRetention(table: JobTable, retention: JobRetention): void {
  const { keepFinishedMs, keepFinishedCount, failed, keepsPayloads = false } = retention;
  const { counters, changes, failedRetention } = table;
  table.keepsPayloads = keepsPayloads;
  const previous = failedRetention.get('');
  if (previous?.keepMs !== failed?.keepMs || previous?.keepCount !== failed?.keepCount) {
    failedRetention.set('', failed && { keepMs: failed.keepMs, keepCount: failed.keepCount });
  }
  if (counters.keepFinishedMs === keepFinishedMs && counters.keepFinishedCount === keepFinishedCount) return;
  Object.assign(counters, { keepFinishedMs, keepFinishedCount });
  changes.countersChanged();
}

/** When the next finished job must be forgotten. */
export function forgetAtMs(table: JobTable): number {
  return Math.min(oldestExpiresAtMs(table), failedExpiresAtMs(table));
}

export function applyRetention(transitions: Transitions, nowMs: number): void {
  const { table } = transitions;
  for (let step = 0; step < STEPS_MAX; step++) {
    if (oldestExpiresAtMs(table) <= nowMs) transitions.forget(oldest(table));
    else if (failedExpiresAtMs(table) <= nowMs) transitions.forget(table.failed.first);
    else return;
  }
}

/** Which finished jobs to forget before their time, oldest first. */
export interface Eviction {
  /** Failed jobs, or else completed and cancelled ones. */
  readonly isOfFailed: boolean;
  /** It ends once it has freed this much. */
  readonly bytes: number;
  /** This many of the latest stay for `sparedMs`, so that their senders can still read the outcome. */
  readonly sparedCount: number;
  readonly sparedMs: number;
}

export function evictJobs(transitions: Transitions, eviction: Eviction, nowMs: number): number {
  const { table } = transitions;
  const heap = eviction.isOfFailed ? table.failed : table.finished;
  const targetBytes = table.sizeBytes - eviction.bytes;
  let count = 0;
  for (; count < STEPS_MAX && heap.size > 0 && table.sizeBytes > targetBytes; count++) {
    const isRecent = table.rows.details.peek(heap.first)!.finishedAtMs + eviction.sparedMs > nowMs;
    if (isRecent && heap.size <= eviction.sparedCount) break;
    transitions.forget(heap.first);
  }
  return count;
}

export function cleanJobs(transitions: Transitions, cleaning: JobCleaning, nowMs: number, countMax: number): number {
  const { rows } = transitions.table;
  const state = JOB_STATES.indexOf(cleaning.state);
  const isOld = (slot: number): boolean => (rows.details.peek(slot)?.finishedAtMs ?? 0) + cleaning.olderThanMs <= nowMs;
  const isInScope = scopeTest(transitions.table, cleaning);
  const matches = (slot: number): boolean =>
    rows.state[slot] === state && rows.idAt[slot] !== 0 && isInScope(slot) && isOld(slot);
  const slots = isFinished(state) ? rows.select(matches, countMax) : [];
  for (const slot of slots) transitions.forget(slot);
  return slots.length;
}

/** The oldest job that the general limits apply to, or `NONE`. */
function oldest({ finished, failed, failedRetention, rows }: JobTable): number {
  if (failed.size === 0 || failedRetention.get('') !== undefined) return finished.first;
  return finished.size === 0 || rows.rank[failed.first]! < rows.rank[finished.first]! ? failed.first : finished.first;
}

function oldestExpiresAtMs(table: JobTable): number {
  const { finished, failed, failedRetention, counters, rows } = table;
  const slot = oldest(table);
  if (slot === NONE) return Infinity;
  const count = finished.size + (failedRetention.get('') === undefined ? failed.size : 0);
  return count > counters.keepFinishedCount ? -Infinity : rows.detailsOf(slot).finishedAtMs + counters.keepFinishedMs;
}

function failedExpiresAtMs({ failed, failedRetention, rows }: JobTable): number {
  const limits = failed.size === 0 ? undefined : failedRetention.get('');
  if (limits === undefined) return Infinity;
  return failed.size > limits.keepCount ? -Infinity : rows.detailsOf(failed.first).finishedAtMs + limits.keepMs;
}
