import { fromUtf8 } from '@trunkline/kernel';
import { JOB_STATES, type JobState } from './job-states.js';
import { JOB_LIMITS } from './limits.js';
import { type Notes, isInMemory } from './offload/notes.js';
import { hashKey } from './table/hashes.js';
import type { JobTable } from './table/job-table.js';
import { Details, FREE, NONE, PARKED, RETRYING, isFinished, reportedState } from './table/rows.js';
import type { JobInfo, JobScope, JobStats, KeyTimes, JobQuery } from './types.js';

/** A job, with what only the machine's host can resolve. */
export interface MachineJob extends JobInfo {
  /** The handle of its record. A completed or cancelled job has none, unless the queue keeps payloads. */
  readonly payload: number | undefined;
  readonly result: Uint8Array | number | undefined;
  /** The stack trace of its error, or a handle. */
  readonly stack?: string | number;
  /** Takes the place of its progress and errors if any of them is a handle. See `resolveNotes`. */
  readonly offloaded?: Notes;
}

export interface MachinePage {
  readonly jobs: readonly MachineJob[];
  readonly hasMore: boolean;
  /** See `JobQuery.skip`. Absent if no job was passed over. */
  readonly skipped?: number;
  /** For `JobQuery.withRecords`: the number of the first jobs whose records fit into the page. */
  readonly recordCount?: number;
}

const NO_DETAILS = new Details();

export function idOf({ ids }: JobTable, slot: number): string | undefined {
  const id = ids.get(slot);
  return id && fromUtf8(id);
}

export function describeJob(table: JobTable, slot: number): MachineJob {
  const { rows, kinds } = table;
  const details = rows.details.peek(slot) ?? NO_DETAILS;
  const notes = { progress: details.progress, error: details.error, failedAttempts: details.failedAttempts };
  const known = isInMemory(notes) ? notes : undefined;
  const job = {
    id: idOf(table, slot),
    offset: rows.offset[slot]!,
    state: JOB_STATES[reportedState(rows.state[slot]!)]!,
    priority: rows.priority[slot]! || JOB_LIMITS.priorityLevels,
    kind: kinds.nameOf(rows.kind[slot]!),
    starts: details.starts,
    enqueuedAtMs: rows.enqueuedAtMs[slot]!,
    dueAtMs: rows.state[slot] === PARKED ? 0 : rows.dueAtMs[slot]!,
    startedAtMs: details.startedAtMs,
    finishedAtMs: details.finishedAtMs,
    progress: known?.progress,
    error: known?.error,
    failedAttempts: known?.failedAttempts ?? [],
    payload: rows.payloadOf(slot) === NONE ? undefined : rows.payloadOf(slot),
    result: details.result,
  };
  if (rows.tenant[slot] !== 0) Object.assign(job, { tenant: table.tenants.at(rows.tenant[slot]!).name });
  if (rows.set[slot] !== 0) Object.assign(job, { set: table.sets.names.nameOf(rows.set[slot]!) });
  if (rows.state[slot] === RETRYING) Object.assign(job, { retryAtMs: rows.rank[slot] });
  if (rows.maxAttempts[slot] !== 0) Object.assign(job, { maxAttempts: rows.maxAttempts[slot] });
  if (details.stack !== undefined) Object.assign(job, { stack: details.stack });
  if (details.letter !== undefined) Object.assign(job, { letter: details.letter });
  if (known === undefined) Object.assign(job, { offloaded: notes });
  return job;
}

/** False for a job that stays only for its revoked lease. */
export function isVisible({ rows }: JobTable, slot: number): boolean {
  return rows.idAt[slot] !== 0 || !isFinished(rows.state[slot]!);
}

export function statsOf(table: JobTable, nowMs: number): JobStats {
  const { rows, ready, counts } = table;
  let oldestMs = nowMs;
  for (const slot of ready.firsts()) {
    const availableAtMs = rows.details.get(slot)?.availableAtMs ?? 0;
    oldestMs = Math.min(oldestMs, Math.max(rows.enqueuedAtMs[slot]!, rows.dueAtMs[slot]!, availableAtMs));
  }
  const stats = { counts: byState(counts), oldestWaitingMs: nowMs - oldestMs };
  return ready.internal.size === 0 ? stats : { ...stats, internalWaiting: ready.internal.size };
}

export function countJobs(table: JobTable, scope: JobScope): JobStats['counts'] {
  if ((scope.kind ?? scope.tenant ?? scope.set) === undefined) return byState(table.counts);
  const { rows } = table;
  const isInScope = scopeTest(table, scope);
  const counts = JOB_STATES.map(() => 0);
  for (let slot = 0; slot < rows.end; slot++) {
    if (rows.state[slot] === FREE || !isInScope(slot) || rows.isInternal(slot) || !isVisible(table, slot)) continue;
    counts[reportedState(rows.state[slot]!)]! += 1;
  }
  return byState(counts);
}

function byState(counts: readonly number[]): JobStats['counts'] {
  return Object.fromEntries(JOB_STATES.map((state, code) => [state, counts[code]!])) as Record<JobState, number>;
}

/** A name that the table does not know matches no job. */
export function scopeTest({ rows, kinds, tenants, sets }: JobTable, scope: JobScope): (slot: number) => boolean {
  const kind = scope.kind === undefined ? NONE : kinds.find(scope.kind);
  const tenant = scope.tenant === undefined ? NONE : tenants.find(scope.tenant)?.number;
  const set = scope.set === undefined ? NONE : sets.names.find(scope.set);
  return (slot) =>
    (kind === NONE || rows.kind[slot] === kind) &&
    (tenant === NONE || rows.tenant[slot] === tenant) &&
    (set === NONE || rows.set[slot] === set);
}

export function keyTimes({ rows, keys, tenants }: JobTable, key: Uint8Array): KeyTimes {
  const hash = hashKey(key, JOB_LIMITS.priorityLevels, tenants.at(0).salt);
  const timeOf = (slot: number): number => Math.max(1, rows.enqueuedAtMs[slot]!, rows.dueAtMs[slot]!);
  const firsts = keys.firstsOf(hash);
  if (firsts.length === 0) return { anyMs: 0, normalMs: 0 };
  const normal = keys.first(hash);
  return { anyMs: Math.min(...firsts.map(timeOf)), normalMs: normal === NONE ? 0 : timeOf(normal) };
}

/** The states that a query selects. */
export function statesOf({ state, states }: Pick<JobQuery, 'state' | 'states'>): readonly JobState[] {
  return JOB_STATES.filter((each) => states?.includes(each) ?? (state === undefined || state === each));
}
