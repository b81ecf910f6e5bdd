import type { ReactNode } from 'react';
import { useLocation } from 'wouter';
import type {
  JobDetails,
  JobErrorView,
  JobMessageLookup,
  JobStateName,
  JobView,
} from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import { flowHref } from '../messages/links.js';
import { Payload, bytesText } from '../messages/payload.js';
import { Workflow } from '../ui/icons.js';
import {
  Badge,
  ButtonLink,
  Card,
  CodeBlock,
  type Column,
  DataTable,
  EmptyState,
  Facts,
  JsonView,
  Loaded,
  Notice,
  Page,
  Stat,
  Stats,
  Time,
  formatCount,
  formatDateTime,
  formatDuration,
  useFilters,
  usePathParams,
} from '../ui/index.js';
import { CorrectJobButton } from './correct-job.js';
import { JobActions, JobState, attemptsText, durationOf } from './job-controls.js';
import { JobNameLink } from './job-filters.js';
import { JobOutput } from './job-output.js';
import { QUEUES_LINK, queueHref } from './links.js';
import { WaitNotice } from './wait-notice.js';
import './queues.css';

interface AttemptRow {
  readonly attempt: number;
  readonly state: JobStateName;
  readonly startedAtMs: number | undefined;
  readonly durationMs: number | undefined;
  readonly error: JobErrorView | undefined;
}

const ATTEMPT_COLUMNS: readonly Column<AttemptRow>[] = [
  { id: 'attempt', header: 'Attempt', width: 80, cell: ({ attempt }) => attempt },
  { id: 'outcome', header: 'Outcome', width: 130, cell: ({ state }) => <JobState state={state} /> },
  {
    id: 'started',
    header: 'Started',
    width: 180,
    cell: ({ startedAtMs }) => <span className="nowrap">{formatDateTime(startedAtMs)}</span>,
  },
  {
    id: 'duration',
    header: 'Duration',
    width: 100,
    numeric: true,
    cell: ({ durationMs }) => formatDuration(durationMs),
  },
  { id: 'error', header: 'Error', cell: ({ error }) => <span className="wrap">{error?.text ?? '–'}</span> },
];

export function JobPage(): ReactNode {
  const params = usePathParams<'name' | 'id'>();
  const [{ id }] = useFilters({ id: params.id });
  const { name } = params;
  const [, navigate] = useLocation();
  const query = useApi<JobDetails>(path`/queues/${name}/job`, { params: { id }, refreshMs: 1_500 });
  const job = query.data?.job;
  // The message is looked up again when the job changes: a start reveals its position, and a retry may correct it.
  const version = job && `${job.times.enqueuedAtMs}-${job.attempt}-${job.state}`;
  const lookup = useApi<JobMessageLookup>(path`/queues/${name}/job-message`, {
    params: { id, version },
    enabled: job !== undefined,
    refreshMs: false,
    keepPrevious: true,
  });
  const message = lookup.data?.message;
  return (
    <Page
      title={id}
      parents={[QUEUES_LINK, { label: name, href: queueHref(name) }]}
      badge={job && <JobState state={job.state} />}
      actions={
        job && (
          <>
            {message?.id !== undefined && (
              <ButtonLink icon={Workflow} href={flowHref(message)}>
                Show flow
              </ButtonLink>
            )}
            {job.state === 'failed' && <CorrectJobButton queue={name} id={id} />}
            <JobActions
              queue={name}
              job={job}
              isStored={query.data?.isStored === true}
              onRemoved={() => navigate(queueHref(name))}
            />
          </>
        )
      }
    >
      <Loaded query={query}>
        {(details) => (
          <>
            {details.job.error && (
              <Notice tone={details.job.state === 'failed' ? 'danger' : 'warning'} title={details.job.error.code}>
                <span className="wrap">{details.job.error.text}</span>
              </Notice>
            )}
            <WaitNotice title="Why this job waits" reasons={details.job.waitReasons} />
            <Names queue={name} job={details.job} />
            <Times job={details.job} />
            <div className="columns">
              <Card title="Payload">
                <Loaded query={lookup}>{(found) => <JobMessage {...found} isStored={details.isStored} />}</Loaded>
              </Card>
              <Outcome {...details} />
            </div>
            {details.job.stack !== undefined && (
              <Card title="Stack trace">
                <CodeBlock text={details.job.stack} />
              </Card>
            )}
            {details.isStored && <JobOutput key={id} queue={name} job={details.job} />}
            <Attempts {...details} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Names({ queue, job }: { readonly queue: string; readonly job: JobView }): ReactNode {
  const { kind, priority, tenant, set } = job;
  if ((kind ?? priority ?? tenant ?? set) === undefined) return undefined;
  return (
    <Card>
      <Facts
        items={[
          ['Kind', kind && <JobNameLink key="kind" queue={queue} field="kind" name={kind} />],
          ['Priority', priority],
          ['Tenant', tenant && <JobNameLink key="tenant" queue={queue} field="tenant" name={tenant} />],
          ['Set', set && <JobNameLink key="set" queue={queue} field="set" name={set} />],
        ]}
      />
    </Card>
  );
}

function Times({ job }: { readonly job: JobView }): ReactNode {
  const { enqueuedAtMs, dueAtMs, retryAtMs, startedAtMs, finishedAtMs } = job.times;
  const stat = (label: string, ms: number | undefined): ReactNode => (
    <Stat label={label} value={<Time ms={ms} />} hint={ms !== undefined && formatDateTime(ms)} />
  );
  return (
    <Stats>
      {stat('Enqueued', enqueuedAtMs)}
      {dueAtMs !== undefined && stat('Due', dueAtMs)}
      {stat('Started', startedAtMs)}
      {retryAtMs === undefined ? stat('Finished', finishedAtMs) : stat('Next retry', retryAtMs)}
      <Stat
        label="Attempt"
        value={attemptsText(job)}
        hint={job.attempt > (job.maxAttempts ?? Infinity) && `The limit is ${job.maxAttempts} failures`}
      />
      <Stat
        label="Duration"
        value={formatDuration(durationOf(job))}
        hint={job.attempt > 1 && 'Of the latest attempt'}
      />
    </Stats>
  );
}

function JobMessage({ message, isInQueue, isStored }: JobMessageLookup & Pick<JobDetails, 'isStored'>): ReactNode {
  if (message === undefined) {
    return (
      <EmptyState title="The payload is not available">
        {isStored
          ? 'The job store keeps the payload of a completed or cancelled job only if its queue has keepPayloads: true.'
          : 'The message has expired, or is too deep in the backlog to search for.'}
      </EmptyState>
    );
  }
  const { channel, partition, offset, key, id } = message;
  return (
    <div className="stack">
      <Payload payload={message.payload} />
      <Facts
        items={[
          ['Key', key && <span className="mono wrap">{bytesText(key)}</span>],
          ['Message id', id && <span className="mono wrap">{id}</span>],
          ['Position', isInQueue && `${channel}, partition ${partition}, offset ${formatCount(offset)}`],
        ]}
      />
    </div>
  );
}

function Outcome({ job: { state, progress }, result }: JobDetails): ReactNode {
  const noResult = state === 'completed' ? 'The job returned no result.' : 'Only a completed job has a result.';
  return (
    <div className="stack">
      <Card title="Progress">
        {progress === undefined && <p className="muted">The job has not reported any progress.</p>}
        {typeof progress === 'string' && <CodeBlock text={progress} />}
        {progress !== undefined && typeof progress !== 'string' && <JsonView value={progress} />}
      </Card>
      <Card title="Result">{result ? <Payload payload={result} /> : <p className="muted">{noResult}</p>}</Card>
    </div>
  );
}

function Attempts({ job, failedAttempts }: JobDetails): ReactNode {
  const rows: AttemptRow[] = failedAttempts.map(({ attempt, startedAtMs, failedAtMs, error }) => {
    return { attempt, state: 'failed', startedAtMs, durationMs: failedAtMs - startedAtMs, error };
  });
  if (job.attempt > (rows.at(-1)?.attempt ?? 0)) {
    const { attempt, state, error } = job;
    rows.push({ attempt, state, error, startedAtMs: job.times.startedAtMs, durationMs: durationOf(job) });
  }
  const missing = job.attempt - rows.length;
  const note = <Badge title="They were interrupted, or their records were compacted.">{missing} without details</Badge>;
  return (
    <Card title="Attempts" actions={missing > 0 && note} flush>
      <DataTable
        label="Attempts"
        rows={rows.reverse()}
        columns={ATTEMPT_COLUMNS}
        rowKey={({ attempt }) => String(attempt)}
        empty={<EmptyState title="The job has not started" />}
      />
    </Card>
  );
}
