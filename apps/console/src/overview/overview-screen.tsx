import type { ReactNode } from 'react';
import type { Overview, OverviewTotals } from '../../../../libs/console/src/overview/api-types.js';
import { useLive } from '../api/index.js';
import { CallTable } from '../calls/call-table.js';
import { HistoryCard } from '../history/history-card.js';
import {
  Badge,
  Card,
  Checkbox,
  Loaded,
  Page,
  SearchInput,
  Stat,
  Stats,
  formatCount,
  formatRate,
  plural,
  useFilters,
} from '../ui/index.js';
import { Problems } from './problems.js';
import { QueueTable, TopicTable } from './tables.js';
import { UncheckedNotice } from './unchecked-notice.js';
import './overview.css';

export function OverviewScreen(): ReactNode {
  const live = useLive<Overview>('/overview/live');
  const isStale = live.error !== null;
  const badge = live.data && !isStale && (
    <Badge tone="info" dot>
      Live
    </Badge>
  );
  return (
    <Page title="Overview" description="What needs attention, and what is moving through the bus." badge={badge}>
      <Loaded query={live}>
        {(overview) => (
          <>
            <div
              className="stack overview-status"
              aria-busy={overview.unchecked.some(({ reason }) => reason === undefined)}
            >
              <Problems overview={overview} isStale={isStale} />
              <UncheckedNotice unchecked={overview.unchecked} />
            </div>
            <Totals totals={overview.totals} />
            {overview.queues.length > 0 && (
              <HistoryCard
                title="History of all jobs"
                path="/history"
                of="queue"
                deadLetters={overview.totals.deadLetters}
              />
            )}
            <Contracts overview={overview} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Totals({ totals }: { readonly totals: OverviewTotals }): ReactNode {
  const { services, instances, eventsPerSecond, jobsPerSecond, callsPerSecond, waitingJobs, deadLetters } = totals;
  return (
    <Stats>
      <Stat
        label="Services"
        value={formatCount(services)}
        hint={instances !== undefined && plural(instances, 'instance')}
      />
      <Stat label="Events" value={formatRate(eventsPerSecond)} hint="published" />
      <Stat label="Jobs" value={formatRate(jobsPerSecond)} hint={`added, ${formatCount(waitingJobs)} waiting`} />
      <Stat label="Requests" value={formatRate(callsPerSecond)} hint="to all calls" />
      <Stat
        label="Dead letters"
        value={formatCount(deadLetters)}
        hint="open"
        tone={deadLetters ? 'danger' : undefined}
      />
    </Stats>
  );
}

function Contracts({ overview: { topics, queues, calls, unchecked } }: { readonly overview: Overview }): ReactNode {
  const [{ q, internal }, setFilters] = useFilters({ q: '', internal: '' });
  const text = q.trim().toLowerCase();
  const matches = ({ name }: { readonly name: string }): boolean => name.toLowerCase().includes(text);
  const internalCount = topics.filter(({ isInternal }) => isInternal).length;
  const shown = {
    topics: topics.filter((topic) => matches(topic) && (internal !== '' || !topic.isInternal)),
    queues: queues.filter(matches),
    calls: calls.filter(matches),
  };
  const empty = (kind: string, hint: string): ReactNode => {
    const none = unchecked.length > 0 ? `No ${kind} found so far.` : `No ${kind} yet. ${hint}`;
    return <p className="card-body muted">{text === '' ? none : `No ${kind} match the filter.`}</p>;
  };
  const count = (rows: readonly unknown[]): ReactNode => rows.length > 0 && <Badge>{formatCount(rows.length)}</Badge>;
  return (
    <>
      <div className="toolbar overview-toolbar">
        <SearchInput label="Filter by name" value={q} onChange={(value) => setFilters({ q: value })} />
        <Checkbox
          label={`Show internal topics (${formatCount(internalCount)})`}
          value={internal !== ''}
          onChange={(isShown) => setFilters({ internal: isShown ? '1' : '' })}
        />
      </div>
      <Card title="Topics" actions={count(shown.topics)} flush>
        <TopicTable
          rows={shown.topics}
          empty={empty('topics', 'One appears when a service publishes or subscribes.')}
        />
      </Card>
      <Card title="Queues" actions={count(shown.queues)} flush>
        <QueueTable
          rows={shown.queues}
          empty={empty('queues', 'One appears when a service enqueues a job or starts a worker.')}
        />
      </Card>
      <Card title="Calls" actions={count(shown.calls)} flush>
        <CallTable
          rows={shown.calls}
          pageSize={10}
          empty={empty('calls', 'One appears when a service sends a request or starts a responder.')}
        />
      </Card>
    </>
  );
}
