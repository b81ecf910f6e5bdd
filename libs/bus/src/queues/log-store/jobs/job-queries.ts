import { TrunklineError } from '../../../core/errors/error.js';
import { listedStates, totalOf } from '../../tracked/job-filters.js';
import type { JobListQuery, JobPage, JobState, JobStatus } from '../../tracked/job-types.js';
import type { JobEntry, JobTable } from './job-table.js';

export function stateOf({ state, dueAtMs }: JobEntry, nowMs: number): JobState {
  return state === 'waiting' && dueAtMs > nowMs ? 'delayed' : state;
}

/** The notes of the job's current error. */
export function failureOf({ error, attempt, failure }: JobEntry): JobEntry['failure'] {
  return error !== null && failure?.attempt === attempt ? failure : undefined;
}

/** Shares no object with the table, which the caller must not be able to change. */
export function statusOf(id: string, entry: JobEntry, nowMs: number): JobStatus {
  const { attempt, progress, error, enqueuedAtMs, dueAtMs, startedAtMs, finishedAtMs } = entry;
  const maxAttempts = entry.failure?.maxAttempts ?? entry.maxAttempts;
  const retryAtMs = entry.state === 'retrying' ? failureOf(entry)?.retryAtMs : undefined;
  const times = {
    enqueuedAtMs,
    ...(dueAtMs > 0 && { dueAtMs }),
    ...(startedAtMs > 0 && { startedAtMs }),
    ...(retryAtMs !== undefined && { retryAtMs }),
    ...(finishedAtMs > 0 && { finishedAtMs }),
  };
  return {
    id,
    state: stateOf(entry, nowMs),
    attempt,
    ...(maxAttempts !== undefined && { maxAttempts }),
    ...(progress !== null && { progress: JSON.parse(JSON.stringify(progress)) as typeof progress }),
    ...(error !== null && { error: { ...error } }),
    times,
  };
}

export function countJobs(table: JobTable, nowMs: number): Record<JobState, number> {
  const counts = { delayed: 0, waiting: 0, running: 0, retrying: 0, completed: 0, failed: 0, cancelled: 0 };
  for (const jobs of [table.unfinished, table.finished])
    for (const entry of jobs.values()) counts[stateOf(entry, nowMs)] += 1;
  return counts;
}

/** Pages are ordered by id, so a cursor stays valid while jobs change, and in any process. */
export function listJobs(table: JobTable, options: JobListQuery, nowMs: number): JobPage {
  const { limit = 100, offset = 0, cursor = '' } = options;
  const [states, end] = [listedStates(options), offset + limit];
  let ids: string[] = [];
  let bound: string | undefined;
  for (const jobs of [table.unfinished, table.finished]) {
    jobs.forEach((entry, id) => {
      if (id <= cursor || (bound !== undefined && id > bound)) return;
      if (!states.includes(stateOf(entry, nowMs)) || ids.push(id) <= 2 * (end + 1)) return;
      ids = ids.sort().slice(0, end + 1);
      bound = ids.at(-1);
    });
  }
  const page = ids.sort().slice(offset, end);
  const jobs = page.map((id) => statusOf(id, table.get(id)!, nowMs));
  return { jobs, ...(ids.length > end && { cursor: page.at(-1)! }), ...requestedTotal(table, options, nowMs) };
}

function requestedTotal(table: JobTable, options: JobListQuery, nowMs: number): Pick<JobPage, 'total'> {
  return options.total === true ? { total: totalOf(countJobs(table, nowMs), options) } : {};
}

type Enqueued = readonly [enqueuedAtMs: number, id: string];

function newestFirst([aMs, aId]: Enqueued, [bMs, bId]: Enqueued): number {
  return bMs - aMs || Number(aId > bId) - Number(aId < bId);
}

/** Pages are ordered by the time of enqueueing, by default newest first. A cursor is `<time> <id>` of the last job of a page. */
export function listJobsByAge(table: JobTable, options: JobListQuery, nowMs: number): JobPage {
  const { order, limit = 100, offset = 0, cursor = '' } = options;
  const [states, end] = [listedStates(options), offset + limit];
  const [, afterMs, afterId = ''] = /^(\S+) (.*)$/s.exec(cursor) ?? [];
  const compare = order === 'oldest' ? (a: Enqueued, b: Enqueued) => newestFirst(b, a) : newestFirst;
  const startMs = order === 'oldest' ? -Infinity : Infinity;
  const after: Enqueued = [cursor === '' ? startMs : Number(afterMs), afterId];
  if (Number.isNaN(after[0])) throw new TrunklineError('MISUSE', 'cursor must be the cursor of a previous page');
  let found: Enqueued[] = [];
  for (const jobs of [table.unfinished, table.finished]) {
    jobs.forEach((entry, id) => {
      const job: Enqueued = [entry.enqueuedAtMs, id];
      if (!states.includes(stateOf(entry, nowMs)) || compare(job, after) <= 0) return;
      if (found.push(job) > 2 * (end + 1)) found = found.sort(compare).slice(0, end + 1);
    });
  }
  const page = found.sort(compare).slice(offset, end);
  const jobs = page.map(([, id]) => statusOf(id, table.get(id)!, nowMs));
  return {
    jobs,
    ...(found.length > end && { cursor: page.at(-1)!.join(' ') }),
    ...requestedTotal(table, options, nowMs),
  };
}
