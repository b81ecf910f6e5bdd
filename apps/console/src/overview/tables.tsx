import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { QueueSummary, TopicSummary } from '../../../../libs/console/src/overview/api-types.js';
import { path, withParams } from '../api/index.js';
import { Badge, type Column, DataTable, formatDuration, formatRate } from '../ui/index.js';
import { Amount, NAME_WIDTH, RATE_WIDTH, RateCell } from './cells.js';

const PAGE_SIZE = 10;

const topicHref = ({ name }: TopicSummary): string => withParams('/messages', { channel: name });
const queueHref = ({ name }: QueueSummary): string => path`/queues/${name}`;

const TOPIC_COLUMNS: readonly Column<TopicSummary>[] = [
  {
    id: 'name',
    header: 'Topic',
    truncate: true,
    width: NAME_WIDTH,
    value: ({ name }) => name,
    cell: (topic) => (
      <span className="marked-name">
        <Link className="truncate" href={topicHref(topic)} title={topic.name}>
          {topic.name}
        </Link>
        {topic.isInternal && <Badge>internal</Badge>}
        {topic.isUnread && (
          <Badge title="It has no consumer group and no announced subscriber. Reads without a group, such as history(), are not visible.">
            no subscribers
          </Badge>
        )}
      </span>
    ),
  },
  {
    id: 'rate',
    header: 'Published',
    width: RATE_WIDTH,
    numeric: true,
    value: ({ perSecond }) => perSecond,
    cell: (row) => <RateCell {...row} />,
  },
  { id: 'partitions', header: 'Partitions', numeric: true, value: ({ partitions }) => partitions },
  {
    id: 'readers',
    header: 'Readers',
    numeric: true,

    value: ({ readers }) => readers,
    cell: ({ readers }) => <Amount value={readers} />,
  },
  {
    id: 'lag',
    header: 'Largest lag',
    numeric: true,

    value: ({ lag }) => lag,
    cell: ({ lag }) => <Amount value={lag} />,
  },
];

const QUEUE_COLUMNS: readonly Column<QueueSummary>[] = [
  {
    id: 'name',
    header: 'Queue',
    width: NAME_WIDTH,
    truncate: true,
    value: ({ name }) => name,
    cell: (queue) => (
      <span className="marked-name">
        <Link className="truncate" href={queueHref(queue)} title={queue.name}>
          {queue.name}
        </Link>
        {queue.isPaused && <Badge tone="warning">paused</Badge>}
      </span>
    ),
  },
  {
    id: 'added',
    header: 'Added',
    width: RATE_WIDTH,
    numeric: true,
    value: ({ addedPerSecond }) => addedPerSecond,
    cell: ({ addedPerSecond, trend }) => <RateCell perSecond={addedPerSecond} trend={trend} />,
  },
  {
    id: 'attempts',
    header: 'Attempts',
    numeric: true,
    value: ({ attempts }) => attempts?.perSecond,
    cell: ({ attempts }) => <Amount value={attempts?.perSecond} format={formatRate} />,
  },
  {
    id: 'failures',
    header: 'Failures',
    numeric: true,
    value: ({ attempts }) => attempts?.failedPerSecond,
    cell: ({ attempts }) => <Amount value={attempts?.failedPerSecond} format={formatRate} tone="danger" />,
  },
  {
    id: 'waiting',
    header: 'Waiting',
    numeric: true,
    value: ({ waiting }) => waiting,
    cell: ({ waiting }) => <Amount value={waiting} />,
  },
  {
    id: 'oldest',
    header: 'Oldest wait',
    numeric: true,
    value: ({ oldestWaitingMs }) => oldestWaitingMs,
    cell: ({ oldestWaitingMs }) => <Amount value={oldestWaitingMs} format={formatDuration} />,
  },
  {
    id: 'workers',
    header: 'Workers',
    numeric: true,
    value: ({ workers }) => workers,
    cell: ({ workers }) => (workers === 0 ? <Badge tone="danger">none</Badge> : <Amount value={workers} />),
  },
];

interface TableProps<Row> {
  readonly rows: readonly Row[];
  readonly empty: ReactNode;
}

export function TopicTable(props: TableProps<TopicSummary>): ReactNode {
  return (
    <DataTable
      label="Topics"
      columns={TOPIC_COLUMNS}
      rowKey={({ name }) => name}
      rowHref={topicHref}
      pageSize={PAGE_SIZE}
      {...props}
    />
  );
}

export function QueueTable(props: TableProps<QueueSummary>): ReactNode {
  return (
    <DataTable
      label="Queues"
      columns={QUEUE_COLUMNS}
      rowKey={({ name }) => name}
      rowHref={queueHref}
      pageSize={PAGE_SIZE}
      {...props}
    />
  );
}
