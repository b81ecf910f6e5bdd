import type { JobStatus } from '@trunkline/bus';
import { type TableView, escapeControls, formatFields, quoted } from '../core/table.js';
import { formatTime } from '../core/time.js';
import type { ShownPayload } from './stored-message.js';

export type FilterOptions = { readonly [Name in (typeof FILTERS)[number]]?: string | undefined };

const FILTERS = ['kind', 'tenant', 'set'] as const;
const OPTIONAL_COLUMNS = ['kind', 'priority', 'tenant', 'set'] as const;

export function jobsTable(jobs: readonly JobStatus[]): TableView {
  const used = OPTIONAL_COLUMNS.filter((column) => jobs.some((job) => job[column] !== undefined));
  const hasRetries = jobs.some(({ times }) => times.retryAtMs !== undefined);
  return {
    head: ['id', 'state', ...used, 'attempt', 'enqueued', ...(hasRetries ? ['next retry'] : []), 'error'],
    rows: jobs.map((job) => [
      job.id,
      job.state,
      ...used.map((column) => job[column]),
      job.attempt,
      formatTime(job.times.enqueuedAtMs),
      ...(hasRetries ? [time(job.times.retryAtMs)] : []),
      job.error?.code,
    ]),
    empty: 'no jobs',
  };
}

export function formatJob(job: JobStatus, shown?: ShownPayload): string {
  const { id, state, kind, priority, tenant, set, attempt, progress, error, times } = job;
  const fields = formatFields({
    id,
    state,
    kind,
    priority,
    tenant,
    set,
    attempt,
    'attempt limit': job.maxAttempts,
    progress: progress === undefined ? undefined : JSON.stringify(progress),
    error: error && `${error.code}: ${error.text}`,
    enqueued: time(times.enqueuedAtMs),
    due: time(times.dueAtMs),
    started: time(times.startedAtMs),
    'next retry': time(times.retryAtMs),
    finished: time(times.finishedAtMs),
    'payload version': shown?.payloadVersion,
    payload: shown?.payload,
  });
  return job.stack === undefined ? fields : `${fields}\n\n${escapeControls(job.stack, true)}`;
}

export function jobCount(count: number): string {
  return `${count} ${count === 1 ? 'job' : 'jobs'}`;
}

/** Such as ` with the tenant "shop"`. Empty without a filter. */
export function filterText(filter: FilterOptions): string {
  const parts = FILTERS.flatMap((name) => (filter[name] === undefined ? [] : `the ${name} ${quoted(filter[name])}`));
  return parts.length === 0 ? '' : ` with ${parts.join(' and ')}`;
}

function time(atMs: number | undefined): string | undefined {
  return atMs === undefined ? undefined : formatTime(atMs);
}
