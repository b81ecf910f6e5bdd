import type { JobStatus } from '@trunkline/bus';
import { type TableView, formatFields } from '../core/table.js';
import { formatTime } from '../core/time.js';

const OPTIONAL_COLUMNS = ['kind', 'priority', 'tenant', 'set'] as const;

export function jobsTable(jobs: readonly JobStatus[]): TableView {
  const used = OPTIONAL_COLUMNS.filter((column) => jobs.some((job) => job[column] !== undefined));
  return {
    head: ['id', 'state', ...used, 'attempt', 'enqueued', 'error'],
    rows: jobs.map((job) => [
      job.id,
      job.state,
      ...used.map((column) => job[column]),
      job.attempt,
      formatTime(job.times.enqueuedAtMs),
      job.error?.code,
    ]),
    empty: 'no jobs',
  };
}

export function formatJob(job: JobStatus): string {
  const { id, state, kind, priority, tenant, set, attempt, progress, error, times } = job;
  const time = (atMs: number | undefined): string | undefined => (atMs === undefined ? undefined : formatTime(atMs));
  return formatFields({
    id,
    state,
    kind,
    priority,
    tenant,
    set,
    attempt,
    progress: progress === undefined ? undefined : JSON.stringify(progress),
    error: error && `${error.code}: ${error.text}`,
    enqueued: time(times.enqueuedAtMs),
    due: time(times.dueAtMs),
    started: time(times.startedAtMs),
    finished: time(times.finishedAtMs),
  });
}
