import { Fragment, type ReactNode } from 'react';
import { Link } from 'wouter';
import type { JobView } from '../../../../libs/console/src/queues/api-types.js';
import { type Column, Time, formatDuration, useMasked } from '../ui/index.js';
import { JobActions, JobState, attemptsText, durationOf } from './job-controls.js';
import { JobNameLink, NAME_FIELDS, NAME_LABELS } from './job-filters.js';
import { jobHref } from './links.js';
import { isBlocked, reasonsText } from './wait-notice.js';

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
export function jobColumns(queue: string, isStored: boolean, jobs: readonly JobView[]): Column<JobView>[] {
  const optional: Column<JobView>[] = [];
  if (jobs.some((job) => NAME_FIELDS.some((field) => job[field] !== undefined)))
    optional.push({
      id: 'names',
      header: 'Belongs to',
      width: '10%',
      truncate: true,
      cell: (job) => namesOf(queue, job),
    });
  if (jobs.some(({ priority }) => priority !== undefined))
    optional.push({ id: 'priority', header: 'Priority', numeric: true, value: ({ priority }) => priority });
  return [
    {
      id: 'id',
      header: 'Job and payload',
      width: '48%',
      truncate: true,
      value: ({ id }) => id,
      cell: ({ id, preview }) => (
        <>
          <Link className="job-id mono" href={jobHref(queue, id)}>
            {id}
          </Link>
          <Preview json={preview ?? ''} />
        </>
      ),
    },
    { id: 'state', header: 'State', value: ({ state }) => state, cell: ({ state }) => <JobState state={state} /> },
    ...optional,
    { id: 'details', header: 'Details', width: '30%', truncate: true, cell: detailsOf },
    { id: 'attempt', header: 'Attempts', numeric: true, value: ({ attempt }) => attempt, cell: attemptsText },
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
      cell: (job) => <JobActions small queue={queue} job={job} isStored={isStored} />,
    },
  ];
}

function detailsOf({ state, error, progress, waitReasons = [] }: JobView): ReactNode {
  const line = (className: string, text: string): ReactNode => (
    <div className={`job-detail small ${className}`} title={text}>
      {text}
    </div>
  );
  const known = waitReasons.filter(({ code }) => code !== 'unknown');
  return (
    <>
      {error !== undefined && line('toned tone-danger', error.text)}
      {known.length > 0 && line(isBlocked(known) ? 'toned tone-warning' : 'muted', reasonsText(known))}
      {state === 'running' && progress !== undefined && (
        <Preview json={typeof progress === 'string' ? progress : JSON.stringify(progress)} />
      )}
    </>
  );
}

/** JSON has few spaces, and a number that is split over two lines is easily misread. */
function breakable(preview: string): ReactNode {
  return preview.split(/(?<=[,:])/).map((part, at) => (
    <Fragment key={at}>
      {part}
      <wbr />
    </Fragment>
  ));
}

function Preview({ json }: { readonly json: string }): ReactNode {
  const text = useMasked(json);
  return (
    <div className="job-detail mono muted small" title={text}>
      {text && breakable(text)}
    </div>
  );
}
