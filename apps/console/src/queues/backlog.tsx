import type { ReactNode } from 'react';
import type { MessageSummary } from '../../../../libs/console/src/payloads/api-types.js';
import type { QueuedMessages } from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import { positionOf } from '../messages/links.js';
import { MessageDrawer } from '../messages/message-details.js';
import { bytesText } from '../messages/payload.js';
import { CircleCheck } from '../ui/icons.js';
import { Card, type Column, DataTable, EmptyState, Loaded, Time, useFilters, Masked } from '../ui/index.js';

const COLUMNS: readonly Column<MessageSummary>[] = [
  {
    id: 'time',
    header: 'Enqueued',
    width: 130,
    value: (row) => row.timestampMs,
    cell: (row) => <Time ms={row.timestampMs} />,
  },
  { id: 'key', header: 'Key', truncate: true, width: '25%', cell: ({ key }) => (key === null ? '–' : bytesText(key)) },
  {
    id: 'payload',
    header: 'Payload',
    truncate: true,
    cell: ({ preview }) => (
      <span className="mono muted">
        <Masked json={preview} />
      </span>
    ),
  },
];

/** What can be shown of the jobs of an untracked queue. */
export function Backlog({ queue, isStored }: { readonly queue: string; readonly isStored: boolean }): ReactNode {
  const query = useApi<QueuedMessages>(path`/queues/${queue}/messages`, { refreshMs: 5_000 });
  const [{ message }, setFilters] = useFilters({ message: '' });
  const listed = isStored ? 'unfinished jobs' : 'messages from the oldest unfinished job on; some may have finished';
  const description = `The ${query.data?.hasMore ? 'first ' : ''}${listed}. Define the queue with tracked: true to see the state of each job, and to cancel or retry it.`;
  return (
    <Card title="Backlog" description={description} flush>
      <Loaded query={query}>
        {({ messages }) => (
          <DataTable
            label="Backlog"
            rows={messages}
            columns={COLUMNS}
            rowKey={positionOf}
            selectedKey={message}
            pageSize={10}
            onRowClick={(row) => setFilters({ message: positionOf(row) })}
            empty={<EmptyState icon={CircleCheck} title="No unfinished jobs" />}
          />
        )}
      </Loaded>
      {message !== '' && <MessageDrawer position={message} onClose={() => setFilters({ message: '' })} />}
    </Card>
  );
}
