import { TrunklineError } from '../../core/error.js';
import type { JobListOptions, JobPage, JobState, JobStatus } from '../../queues/job-types.js';
import type { JobEntry, JobTable } from './job-table.js';

export function stateOf({ state, dueAtMs }: JobEntry, nowMs: number): JobState {
  return state === 'waiting' && dueAtMs > nowMs ? 'delayed' : state;
}

/** Shares no object with the table, which the caller must not be able to change. */
export function statusOf(id: string, entry: JobEntry, nowMs: number): JobStatus {
  const { attempt, progress, error, enqueuedAtMs, dueAtMs, startedAtMs, finishedAtMs } = entry;
  const times = {
    enqueuedAtMs,
    ...(dueAtMs > 0 && { dueAtMs }),
    ...(startedAtMs > 0 && { startedAtMs }),
    ...(finishedAtMs > 0 && { finishedAtMs }),
  };
  return {
    id,
    state: stateOf(entry, nowMs),
    attempt,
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
export function listJobs(table: JobTable, { state, limit = 100, cursor = '' }: JobListOptions, nowMs: number): JobPage {
  let ids: string[] = [];
  let bound: string | undefined;
  for (const jobs of [table.unfinished, table.finished]) {
    jobs.forEach((entry, id) => {
      if (id <= cursor || (bound !== undefined && id > bound)) return;
      if (state !== undefined && stateOf(entry, nowMs) !== state) return;
      if (ids.push(id) <= 2 * (limit + 1)) return;
      ids = ids.sort().slice(0, limit + 1);
      bound = ids.at(-1);
    });
  }
  const page = ids.sort().slice(0, limit);
  const jobs = page.map((id) => statusOf(id, table.get(id)!, nowMs));
  return ids.length > limit ? { jobs, cursor: page.at(-1)! } : { jobs };
}

type Enqueued = readonly [enqueuedAtMs: number, id: string];

function newestFirst([aMs, aId]: Enqueued, [bMs, bId]: Enqueued): number {
  return bMs - aMs || Number(aId > bId) - Number(aId < bId);
}

/** Pages are ordered by the time of enqueueing, by default newest first. A cursor is `<time> <id>` of the last job of a page. */
export function listJobsByAge(
  table: JobTable,
  { state, order, limit = 100, cursor = '' }: JobListOptions,
  nowMs: number,
): JobPage {
  const [, afterMs, afterId = ''] = /^(\S+) (.*)$/s.exec(cursor) ?? [];
  const compare = order === 'oldest' ? (a: Enqueued, b: Enqueued) => newestFirst(b, a) : newestFirst;
  const startMs = order === 'oldest' ? -Infinity : Infinity;
  const after: Enqueued = [cursor === '' ? startMs : Number(afterMs), afterId];
  if (Number.isNaN(after[0])) throw new TrunklineError('MISUSE', 'cursor must be the cursor of a previous page');
  let found: Enqueued[] = [];
  for (const jobs of [table.unfinished, table.finished]) {
    jobs.forEach((entry, id) => {
      const job: Enqueued = [entry.enqueuedAtMs, id];
      if ((state !== undefined && stateOf(entry, nowMs) !== state) || compare(job, after) <= 0) return;
      if (found.push(job) > 2 * (limit + 1)) found = found.sort(compare).slice(0, limit + 1);
    });
  }
  const page = found.sort(compare).slice(0, limit);
  const jobs = page.map(([, id]) => statusOf(id, table.get(id)!, nowMs));
  return found.length > limit ? { jobs, cursor: page.at(-1)!.join(' ') } : { jobs };
}
