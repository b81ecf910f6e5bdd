import { fromUtf8, utf8 } from '@trunkline/kernel';
import { JOB_STATES, type JobState } from './job-states.js';
import { INTERNAL_ID_PREFIX, JOB_LIMITS } from './limits.js';
import { hashKey } from './table/hashes.js';
import type { JobTable } from './table/job-table.js';
import { Details, FREE, NONE, PARKED, RETRYING, isFinished, reportedState } from './table/rows.js';
import type { JobInfo, JobQuery, JobScope, JobStats, KeyTimes, MultiStateQuery } from './types.js';

/** A job, with what only the machine's host can resolve. */
export interface MachineJob extends JobInfo {
  /** The handle of its record. A completed or cancelled job has none, unless the queue keeps payloads. */
  readonly payload: number | undefined;
  readonly result: Uint8Array | number | undefined;
  /** The stack trace of its error, or a handle. */
  readonly stack?: string | number;
}

export interface MachinePage {
  readonly jobs: readonly MachineJob[];
  readonly hasMore: boolean;
}

const NO_DETAILS = new Details();

export function idOf({ ids }: JobTable, slot: number): string | undefined {
  const id = ids.get(slot);
  return id && fromUtf8(id);
}

export function describeJob(table: JobTable, slot: number): MachineJob {
  const { rows, kinds } = table;
  const details = rows.details.get(slot) ?? NO_DETAILS;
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
    progress: details.progress,
    error: details.error,
    failedAttempts: details.failedAttempts ?? [],
    payload: rows.payloadOf(slot) === NONE ? undefined : rows.payloadOf(slot),
    result: details.result,
  };
  if (rows.tenant[slot] !== 0) Object.assign(job, { tenant: table.tenants.at(rows.tenant[slot]!).name });
  if (rows.set[slot] !== 0) Object.assign(job, { set: table.sets.names.nameOf(rows.set[slot]!) });
  if (rows.state[slot] === RETRYING) Object.assign(job, { retryAtMs: rows.rank[slot] });
  if (rows.maxAttempts[slot] !== 0) Object.assign(job, { maxAttempts: rows.maxAttempts[slot] });
  if (details.stack !== undefined) Object.assign(job, { stack: details.stack });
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
  return { counts: byState(counts), oldestWaitingMs: nowMs - oldestMs };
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
export function statesOf({ state, states }: Pick<MultiStateQuery, 'state' | 'states'>): readonly JobState[] {
  return JOB_STATES.filter((each) => states?.includes(each) ?? (state === undefined || state === each));
}

/** Scans the rows once, and keeps at most two pages of them. */
export function listJobs(table: JobTable, query: MultiStateQuery): MachinePage {
  const { rows } = table;
  const states = statesOf(query);
  const isListed = JOB_STATES.map((state) => states.includes(state));
  const isInScope = scopeTest(table, query);
  const isInternal = query.order === 'id' && query.prefix?.startsWith(INTERNAL_ID_PREFIX) === true;
  const { isAfterCursor, compare } = orderingOf(table, query);
  const wanted = query.limit + 1;
  let slots: number[] = [];
  let bound = NONE;
  for (let index = 0; index < rows.end; index++) {
    // Newer jobs tend to have higher slots, and most rows are rejected sooner if the best come first.
    const slot = query.order === 'newest' ? rows.end - 1 - index : index;
    if (rows.state[slot] === FREE || !isListed[reportedState(rows.state[slot]!)]) continue;
    if (!isInScope(slot) || rows.isInternal(slot) !== isInternal || !isAfterCursor(slot)) continue;
    if ((bound !== NONE && compare(slot, bound) > 0) || slots.push(slot) < 2 * wanted) continue;
    slots = slots.sort(compare).slice(0, wanted);
    bound = slots.at(-1)!;
  }
  const page = slots.sort(compare).slice(0, query.limit);
  return { jobs: page.map((slot) => describeJob(table, slot)), hasMore: slots.length > query.limit };
}

interface Ordering {
  readonly isAfterCursor: (slot: number) => boolean;
  readonly compare: (a: number, b: number) => number;
}

function orderingOf(table: JobTable, { order, after, prefix = '' }: JobQuery): Ordering {
  const { ids, rows } = table;
  if (order === 'id') {
    const cursor = utf8(String(after ?? ''));
    const start = utf8(prefix);
    let boundSlot = NONE;
    let boundId = cursor;
    return {
      isAfterCursor: (slot) => rows.idAt[slot] !== 0 && ids.compareTo(slot, cursor) > 0 && ids.startsWith(slot, start),
      compare(a, b) {
        if (b !== boundSlot) [boundSlot, boundId] = [b, ids.get(b)!];
        return ids.compareTo(a, boundId);
      },
    };
  }
  const sign = order === 'oldest' ? 1 : -1;
  const cursor = after === undefined ? -Infinity : sign * Number(after);
  return {
    isAfterCursor: (slot) => sign * rows.offset[slot]! > cursor && isVisible(table, slot),
    compare: (a, b) => sign * (rows.offset[a]! - rows.offset[b]!),
  };
}
