import type { ReactNode } from 'react';
import type {
  QueueDetails,
  QueueStats,
  ScheduleStats,
  WorkerView,
} from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi, withParams } from '../api/index.js';
import { HistoryCard } from '../history/history-card.js';
import { MailWarning, Search } from '../ui/icons.js';
import {
  Badge,
  ButtonLink,
  Card,
  type Column,
  DataTable,
  EmptyState,
  Loaded,
  Notice,
  Page,
  Stat,
  Stats,
  Time,
  formatCount,
  formatDuration,
  formatRate,
  plural,
  useEverySecond,
  usePathParams,
} from '../ui/index.js';
import { Backlog } from './backlog.js';
import { drainText } from './drain-text.js';
import { JobBrowser } from './job-browser.js';
import { LimitHoldButton } from './limit-hold.js';
import { LimitsNotice } from './limits-notice.js';
import { QUEUES_LINK, deadLettersHref } from './links.js';
import {
  PauseButton,
  QueueStatus,
  RunScheduleButton,
  ageOf,
  isSchedule,
  recurrenceOf,
  titleOf,
} from './queue-controls.js';
import { QueueLimitsButton } from './queue-limits.js';
import { Sets } from './sets.js';
import { StoredSchedules } from './stored-schedules.js';
import { Tenants } from './tenants.js';
import { WaitNotice, isBlocked } from './wait-notice.js';
import { WorkerNotices } from './worker-notices.js';
import './queues.css';

/** A short wait is normal, and a notice that comes and goes would move the page. */
const NOTABLE_WAIT_MS = 10_000;

const WORKER_COLUMNS: readonly Column<WorkerView>[] = [
  { id: 'service', header: 'Service', truncate: true, value: ({ service }) => service },
  { id: 'host', header: 'Host', truncate: true, value: ({ host }) => host },
  {
    id: 'instance',
    header: 'Process',
    truncate: true,
    cell: ({ instance }) => <span className="mono muted">{instance}</span>,
  },
  {
    id: 'state',
    header: 'State',
    width: '30%',
    cell: ({ state, reason }) => (
      <>
        <Badge dot tone={state === 'running' ? 'success' : state === 'failed' ? 'danger' : 'warning'}>
          {state.charAt(0).toUpperCase() + state.slice(1)}
        </Badge>
        {reason && <div className="muted small wrap">{reason}</div>}
      </>
    ),
  },
  {
    id: 'running',
    header: 'Running',
    numeric: true,
    value: ({ running }) => running,
    cell: ({ running, concurrency }) => (concurrency === undefined ? running : `${running} of ${concurrency}`),
  },
  {
    id: 'rate',
    header: 'Attempts',
    numeric: true,
    value: (row) => row.perSecond,
    cell: (row) => formatRate(row.perSecond),
  },
];

export function QueuePage(): ReactNode {
  const { name } = usePathParams<'name'>();
  const query = useApi<QueueDetails>(path`/queues/${name}`);
  const stats = query.data?.stats;
  return (
    <Page
      title={stats ? titleOf(stats) : name}
      parents={[QUEUES_LINK]}
      badge={stats && <QueueStatus stats={stats} />}
      description={stats && describe(stats)}
      actions={
        stats && (
          <>
            <ButtonLink icon={Search} href={withParams('/messages', { channel: name })}>
              Search messages
            </ButtonLink>
            {isSchedule(stats) ? <RunScheduleButton stats={stats} /> : <QueueLimitsButton stats={stats} />}
            <LimitHoldButton workers={query.data?.workers ?? []} />
            <PauseButton stats={stats} />
          </>
        )
      }
    >
      <Loaded query={query}>{(details) => <Details {...details} />}</Loaded>
    </Page>
  );
}

function describe(stats: QueueStats | ScheduleStats): string {
  if (isSchedule(stats))
    return stats.when === undefined ? 'A schedule.' : `A schedule that runs ${recurrenceOf(stats)}.`;
  const sharing = { leases: ' Its workers lease single jobs.', partitions: ' Its workers own partitions.', none: '' };
  return `${stats.isTracked ? 'A tracked queue.' : 'An untracked queue.'}${sharing[stats.sharing ?? 'none']}`;
}

function Details({ stats, workers, waitReasons, postponedMs = 0 }: QueueDetails): ReactNode {
  useEverySecond();
  const waitedMs = Date.now() - (stats.oldestWaiting?.sinceMs ?? stats.oldestAtMs ?? Infinity);
  return (
    <>
      <UnknownNotice stats={stats} />
      {stats.deadLetters !== undefined && stats.deadLetters > 0 && (
        <Notice
          tone="warning"
          title={`${plural(stats.deadLetters, 'dead letter')} to review`}
          action={
            <ButtonLink small icon={MailWarning} href={deadLettersHref(stats.group)}>
              Review
            </ButtonLink>
          }
        >
          Redrive them once the cause is fixed, or discard them.
        </Notice>
      )}
      {(isBlocked(waitReasons) || Math.max(waitedMs, postponedMs) > NOTABLE_WAIT_MS) && (
        <WaitNotice title="Why the oldest waiting job has not started" reasons={waitReasons} />
      )}
      <WorkerNotices workers={workers} />
      <LimitsNotice stats={stats} />
      {isSchedule(stats) ? <ScheduleFigures stats={stats} /> : <QueueFigures stats={stats} />}
      <div className="queue-history">
        <HistoryCard path={path`/queues/${stats.name}/history`} of="queue" deadLetters={stats.deadLetters} />
      </div>
      {stats.isTracked && <JobBrowser key={stats.name} queue={stats.name} isStored={stats.isStored === true} />}
      {!stats.isTracked && !isSchedule(stats) && stats.groupError === undefined && (
        <Backlog queue={stats.name} isStored={stats.isStored === true} />
      )}
      {stats.isStored && !isSchedule(stats) && stats.groupError === undefined && (
        <>
          <Tenants queue={stats.name} isTracked={stats.isTracked} />
          {stats.isTracked && <Sets queue={stats.name} />}
          <StoredSchedules queue={stats.name} />
        </>
      )}
      <Card title="Workers" flush>
        <DataTable
          label="Workers"
          rows={workers}
          columns={WORKER_COLUMNS}
          rowKey={({ instance }) => instance}
          empty={
            stats.workers === 0 ? (
              <EmptyState title="No worker is running">Jobs wait until a service with a worker starts.</EmptyState>
            ) : (
              <EmptyState
                title={
                  stats.workers === undefined ? 'No worker is known' : `${plural(stats.workers, 'worker')} connected`
                }
              >
                Details appear here for processes that announce themselves.
              </EmptyState>
            )
          }
        />
      </Card>
    </>
  );
}

function UnknownNotice({ stats }: { readonly stats: QueueStats }): ReactNode {
  const reasons = [
    stats.groupError && `The backlog and the workers: ${stats.groupError}`,
    stats.pausesError && `Pauses and limits: ${stats.pausesError}`,
    stats.deadLetters === undefined && 'Dead letters: a partition is offline or does not respond',
  ].filter((reason) => typeof reason === 'string');
  if (reasons.length === 0) return null;
  return (
    <Notice tone="warning" title="Some of this is unknown">
      {reasons.map((reason) => (
        <div key={reason}>{reason}</div>
      ))}
    </Notice>
  );
}

function QueueFigures({ stats }: { readonly stats: QueueStats }): ReactNode {
  const { unfinished, delayed, nextDueAtMs, addedPerSecond, finishedPerSecond, workers } = stats;
  const next = nextDueAtMs !== undefined && (
    <>
      Next due <Time ms={nextDueAtMs} />
    </>
  );
  return (
    <Stats>
      <Stat label="Unfinished" value={formatCount(unfinished)} hint="Waiting, running or retrying" />
      <Stat label="Delayed" value={formatCount(delayed)} hint={delayed === undefined ? 'Could not be counted' : next} />
      <Stat label="Oldest job" value={formatDuration(ageOf(stats))} />
      <Stat
        label="Time to drain"
        value={drainText(stats)}
        hint={
          addedPerSecond !== undefined &&
          `${formatRate(addedPerSecond)} added, ${formatRate(finishedPerSecond)} finished`
        }
      />
      <Stat label="Workers" value={formatCount(workers)} tone={workers === 0 ? 'danger' : undefined} />
    </Stats>
  );
}

function ScheduleFigures({ stats }: { readonly stats: ScheduleStats }): ReactNode {
  return (
    <Stats>
      <Stat label="Last tick" value={<Time ms={stats.lastAtMs} />} />
      <Stat label="Next run" value={<Time ms={stats.nextDueAtMs} />} />
      <Stat label="Unfinished ticks" value={formatCount(stats.unfinished)} />
      <Stat label="Workers" value={formatCount(stats.workers)} tone={stats.workers === 0 ? 'danger' : undefined} />
    </Stats>
  );
}
