import { type ReactNode, useMemo, useState } from 'react';
import { Link, useLocation } from 'wouter';
import type { JobList, JobStateName, JobView } from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import {
  Card,
  type Column,
  DataTable,
  EmptyState,
  Loaded,
  SearchInput,
  Tabs,
  Time,
  formatDuration,
  useFilters,
} from '../ui/index.js';
import { CleanButton, JOB_STATES, JobActions, JobState, durationOf } from './job-controls.js';
import { JobFilters, JobNameLink, NAME_FIELDS, NAME_LABELS } from './job-filters.js';
import { jobHref } from './links.js';
import { Pager } from './pager.js';

/** The names share one column, so that the actions stay visible. */
function namesOf(queue: string, job: JobView): ReactNode {
  return NAME_FIELDS.map((field) => {
    const name = job[field];
    if (name === undefined) return undefined;
    return (
      <div key={field} className="job-name-line small">
        <span className="muted">{NAME_LABELS[field]}</span> <JobNameLink queue={queue} field={field} name={name} />
      </div>
    );
  });
}

/** Names and priorities get a column if one of `jobs` has them. */
function columnsOf(queue: string, jobs: readonly JobView[] = []): Column<JobView>[] {
  const optional: Column<JobView>[] = [];
  if (jobs.some((job) => NAME_FIELDS.some((field) => job[field] !== undefined)))
    optional.push({ id: 'names', header: 'Belongs to', truncate: true, cell: (job) => namesOf(queue, job) });
  if (jobs.some(({ priority }) => priority !== undefined))
    optional.push({ id: 'priority', header: 'Priority', numeric: true, value: ({ priority }) => priority });
  return [
    {
      id: 'id',
      header: 'Job',
      truncate: true,
      value: ({ id }) => id,
      cell: ({ id }) => (
        <Link className="mono" href={jobHref(queue, id)}>
          {id}
        </Link>
      ),
    },
    { id: 'state', header: 'State', value: ({ state }) => state, cell: ({ state }) => <JobState state={state} /> },
    ...optional,
    { id: 'details', header: 'Details', truncate: true, cell: detailsOf },
    { id: 'attempt', header: 'Attempts', numeric: true, value: ({ attempt }) => attempt },
    {
      id: 'duration',
      header: 'Duration',
      numeric: true,
      value: durationOf,
      cell: (job) => formatDuration(durationOf(job)),
    },
    {
      id: 'enqueued',
      header: 'Enqueued',
      numeric: true,
      value: ({ times }) => times.enqueuedAtMs,
      cell: ({ times }) => <Time ms={times.enqueuedAtMs} />,
    },
    {
      id: 'actions',
      header: <span className="visually-hidden">Actions</span>,
      numeric: true,
      cell: (job) => <JobActions small queue={queue} job={job} />,
    },
  ];
}

function detailsOf({ state, error, progress, times }: JobView): ReactNode {
  if (error !== undefined) return <span className="toned tone-danger">{error.text}</span>;
  if (state === 'delayed')
    return (
      <span className="muted">
        Due <Time ms={times.dueAtMs} />
      </span>
    );
  if (state !== 'running' || progress === undefined) return null;
  return <span className="mono muted">{typeof progress === 'string' ? progress : JSON.stringify(progress)}</span>;
}

/** The jobs of a tracked queue, by state. */
export function JobBrowser({ queue, isStored }: { readonly queue: string; readonly isStored: boolean }): ReactNode {
  const [filters, setFilters] = useFilters({ state: '', cursor: '', kind: '', tenant: '', set: '' });
  const { state, cursor, ...names } = filters;
  const query = useApi<JobList>(path`/queues/${queue}/jobs`, { params: filters, keepPrevious: true });
  const jobs = query.data?.jobs;
  const columns = useMemo(() => columnsOf(queue, jobs), [queue, jobs]);
  const isFiltered = Object.values(names).some((name) => name !== '');
  // Counts and cleaning cover the whole queue.
  const counts = isFiltered ? undefined : query.data?.counts;
  const actions = (
    <>
      {isStored && !isFiltered && <CleanButton queue={queue} state={state} />}
      <JobLookup queue={queue} />
    </>
  );
  const tabs = [
    { id: '', label: 'All', count: counts && Object.values(counts).reduce((sum, count) => sum + count, 0) },
    ...Object.entries(JOB_STATES).map(([id, { label }]) => ({ id, label, count: counts?.[id as JobStateName] })),
  ];
  return (
    <Card title="Jobs" actions={actions} flush>
      {isStored && (
        <JobFilters
          key={JSON.stringify(names)}
          names={names}
          onChange={(next) => setFilters({ ...next, cursor: '' })}
        />
      )}
      <div className="card-tabs">
        <Tabs label="Job state" tabs={tabs} value={state} onChange={(id) => setFilters({ state: id, cursor: '' })} />
      </div>
      <Loaded query={query}>
        {(page) => (
          <>
            <DataTable
              label="Jobs"
              rows={page.jobs}
              columns={columns}
              rowKey={({ id }) => id}
              rowHref={({ id }) => jobHref(queue, id)}
              pageSize={Math.max(1, page.jobs.length)}
              initialSort={{ id: 'enqueued', desc: true }}
              empty={
                <EmptyState title={state === '' ? 'No jobs' : `No ${state} jobs`}>
                  {isFiltered && 'Filters match whole names.'}
                </EmptyState>
              }
            />
            <Pager
              labels={['Newest', 'Older']}
              cursor={cursor}
              next={page.cursor}
              onChange={(next) => setFilters({ cursor: next }, { push: next !== '' })}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function JobLookup({ queue }: { readonly queue: string }): ReactNode {
  const [id, setId] = useState('');
  const [, navigate] = useLocation();
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (id !== '') navigate(jobHref(queue, id));
      }}
    >
      <SearchInput label="Open a job by id" value={id} onChange={setId} />
    </form>
  );
}
