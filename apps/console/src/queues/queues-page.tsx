import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { QueueList, QueueStats, ScheduleStats } from '../../../../libs/console/src/queues/api-types.js';
import { useApi } from '../api/index.js';
import { ListChecks } from '../ui/icons.js';
import {
  Badge,
  Card,
  type Column,
  DataTable,
  EmptyState,
  Loaded,
  Notice,
  Page,
  SearchInput,
  Stat,
  Stats,
  Time,
  formatCount,
  formatDuration,
  formatRate,
  useEverySecond,
  useFilters,
} from '../ui/index.js';
import { drainText } from './drain-text.js';
import { deadLettersHref, queueHref } from './links.js';
import { PauseButton, QueueStatus, RunScheduleButton, ageOf, recurrenceOf } from './queue-controls.js';
import './queues.css';

const STATUS: Column<QueueStats> = { id: 'status', header: 'Status', cell: (stats) => <QueueStatus stats={stats} /> };
const WORKERS: Column<QueueStats> = {
  id: 'workers',
  header: 'Workers',
  numeric: true,
  value: ({ workers }) => workers,
  cell: ({ workers }) => formatCount(workers),
};
const DEAD_LETTERS: Column<QueueStats> = {
  id: 'dead',
  header: 'Dead',
  numeric: true,
  value: ({ deadLetters }) => deadLetters,
  cell: ({ deadLetters, group }) =>
    deadLetters === 0 || deadLetters === undefined ? (
      <span className="muted">{formatCount(deadLetters)}</span>
    ) : (
      <Link className="toned tone-danger" href={deadLettersHref(group)}>
        {formatCount(deadLetters)}
      </Link>
    ),
};

const QUEUE_COLUMNS: readonly Column<QueueStats>[] = [
  {
    id: 'name',
    header: 'Queue',
    truncate: true,
    value: ({ name }) => name,
    cell: ({ name, isTracked }) => (
      <>
        <Link href={queueHref(name)}>{name}</Link> {isTracked && <Badge>tracked</Badge>}
      </>
    ),
  },
  STATUS,
  {
    id: 'unfinished',
    header: 'Unfinished',
    numeric: true,
    value: (row) => row.unfinished,
    cell: (row) => formatCount(row.unfinished),
  },
  {
    id: 'delayed',
    header: 'Delayed',
    numeric: true,
    value: (row) => row.delayed,
    cell: (row) => formatCount(row.delayed),
  },
  { id: 'oldest', header: 'Oldest', numeric: true, value: ageOf, cell: (row) => formatDuration(ageOf(row)) },
  {
    id: 'rate',
    header: 'Finished',
    numeric: true,
    value: (row) => row.finishedPerSecond,
    cell: (row) => formatRate(row.finishedPerSecond),
  },
  { id: 'drain', header: 'Time to drain', numeric: true, value: (row) => row.drainMs, cell: drainText },
  WORKERS,
  DEAD_LETTERS,
  {
    id: 'actions',
    header: <span className="visually-hidden">Actions</span>,
    numeric: true,
    cell: (stats) => <PauseButton small stats={stats} />,
  },
];

const SCHEDULE_COLUMNS: readonly Column<ScheduleStats>[] = [
  {
    id: 'name',
    header: 'Schedule',
    truncate: true,
    value: ({ title }) => title,
    cell: ({ name, title }) => <Link href={queueHref(name)}>{title}</Link>,
  },
  STATUS,
  { id: 'when', header: 'Runs', cell: (row) => <span className="nowrap">{recurrenceOf(row) ?? '–'}</span> },
  { id: 'last', header: 'Last tick', value: (row) => row.lastAtMs, cell: (row) => <Time ms={row.lastAtMs} /> },
  { id: 'next', header: 'Next run', value: (row) => row.nextDueAtMs, cell: (row) => <Time ms={row.nextDueAtMs} /> },
  WORKERS,
  DEAD_LETTERS,
  {
    id: 'actions',
    header: <span className="visually-hidden">Actions</span>,
    numeric: true,
    cell: (stats) => (
      <div className="row-actions">
        <RunScheduleButton small stats={stats} />
        <PauseButton small stats={stats} />
      </div>
    ),
  },
];

export function QueuesPage(): ReactNode {
  useEverySecond();
  const query = useApi<QueueList>('/queues');
  const [{ q }, setFilters] = useFilters({ q: '' });
  const matching = <Row extends QueueStats>(rows: readonly Row[]): Row[] =>
    rows.filter(({ name }) => name.toLowerCase().includes(q.trim().toLowerCase()));
  const isIncomplete = query.data?.warnings !== undefined;
  const noMatch = <EmptyState title={isIncomplete ? 'None could be listed' : 'No name matches the filter'} />;
  return (
    <Page
      title="Queues and schedules"
      description="Backlogs, workers and recurring runs."
      actions={<SearchInput label="Filter by name" value={q} onChange={(value) => setFilters({ q: value })} />}
    >
      <Loaded query={query}>
        {({ queues, schedules, warnings = [] }) => (
          <>
            {warnings.map((warning) => (
              <Notice key={warning} tone="warning" title="The list is incomplete">
                {warning}
              </Notice>
            ))}
            <Totals queues={queues} />
            <Card title="Queues" description="Unfinished jobs are waiting, running or about to be retried." flush>
              <DataTable
                label="Queues"
                rows={matching(queues)}
                columns={QUEUE_COLUMNS}
                rowKey={({ name }) => name}
                rowHref={({ name }) => queueHref(name)}
                empty={
                  queues.length > 0 || isIncomplete ? (
                    noMatch
                  ) : (
                    <EmptyState icon={ListChecks} title="No queues yet">
                      A queue appears here once a service has a worker for it or enqueues a job.
                    </EmptyState>
                  )
                }
              />
            </Card>
            <Card title="Schedules" flush>
              <DataTable
                label="Schedules"
                rows={matching(schedules)}
                columns={SCHEDULE_COLUMNS}
                rowKey={({ name }) => name}
                rowHref={({ name }) => queueHref(name)}
                empty={
                  schedules.length > 0 || isIncomplete ? (
                    noMatch
                  ) : (
                    <EmptyState title="No schedules">Register a recurring handler with bus.schedule().</EmptyState>
                  )
                }
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Totals({ queues }: Pick<QueueList, 'queues'>): ReactNode {
  if (queues.length === 0) return null;
  // A part of a total is still worth showing with a hint, unless it is zero.
  const total = (field: (stats: QueueStats) => number | undefined): number | undefined => {
    const known = queues.reduce((sum, stats) => sum + (field(stats) ?? 0), 0);
    return known === 0 && queues.some((stats) => field(stats) === undefined) ? undefined : known;
  };
  const [oldest] = queues.filter((each) => each.oldestAtMs !== undefined).sort((a, b) => a.oldestAtMs! - b.oldestAtMs!);
  const dead = total(({ deadLetters }) => deadLetters);
  const isPartial = queues.some(({ delayed }) => delayed === undefined);
  return (
    <Stats>
      <Stat
        label="Unfinished jobs"
        value={formatCount(total(({ unfinished }) => unfinished))}
        hint={queues.some(({ unfinished }) => unfinished === undefined) && 'Some queues are unknown'}
      />
      <Stat
        label="Delayed jobs"
        value={formatCount(total(({ delayed }) => delayed))}
        hint={isPartial && 'Some queues could not be counted'}
      />
      <Stat label="Oldest job" value={formatDuration(oldest && ageOf(oldest))} hint={oldest?.name} />
      <Stat
        label="Dead letters"
        value={formatCount(dead)}
        tone={dead ? 'danger' : undefined}
        hint={queues.some(({ deadLetters }) => deadLetters === undefined) && 'Some queues are unknown'}
      />
    </Stats>
  );
}
