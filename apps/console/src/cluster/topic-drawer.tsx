import type { ReactNode } from 'react';
import type { PartitionState, TopicDetails } from '../../../../libs/console/src/cluster/api-types.js';
import { useApi, withParams } from '../api/index.js';
import { Search } from '../ui/icons.js';
import {
  Badge,
  ButtonLink,
  Card,
  type Column,
  DataTable,
  Drawer,
  EmptyState,
  Loaded,
  formatCount,
  useFilters,
} from '../ui/index.js';
import { GROUP_COLUMNS } from './groups.js';

const INDEX: Column<PartitionState> = { id: 'partition', header: 'Partition', value: ({ partition }) => partition };
const OFFSETS: readonly Column<PartitionState>[] = [
  {
    id: 'start',
    header: 'First offset',
    numeric: true,
    value: ({ start }) => start,
    cell: ({ start }) => formatCount(start),
  },
  { id: 'end', header: 'End offset', numeric: true, value: ({ end }) => end, cell: ({ end }) => formatCount(end) },
];
const COLUMNS = [INDEX, ...OFFSETS];
const REPLICATED_COLUMNS: readonly Column<PartitionState>[] = [
  INDEX,
  { id: 'leader', header: 'Leader', cell: ({ leader }) => leader ?? <Badge tone="danger">None</Badge> },
  { id: 'replicas', header: 'Replicas', cell: ({ replicas = [] }) => replicas.join(', ') },
  {
    id: 'isr',
    header: 'In sync',
    cell: ({ replicas = [], isr = [] }) =>
      isr.length < replicas.length ? <Badge tone="warning">{isr.join(', ') || 'None'}</Badge> : isr.join(', '),
  },
  ...OFFSETS,
];

interface TopicDrawerProps {
  readonly name: string;
  readonly onClose: () => void;
}

export function TopicDrawer({ name, onClose }: TopicDrawerProps): ReactNode {
  const query = useApi<TopicDetails>('/cluster/topic', { params: { name } });
  const [, setFilters] = useFilters({ topic: '', group: '' });
  const footer = (
    <ButtonLink icon={Search} href={withParams('/messages', { channel: name })}>
      Search messages
    </ButtonLink>
  );
  return (
    <Drawer wide title={name} footer={footer} onClose={onClose}>
      <Loaded query={query}>
        {({ partitions, groups, groupsError }) => (
          <>
            <Card title="Partitions" flush>
              <DataTable
                label="Partitions"
                rows={partitions}
                columns={partitions[0]?.replicas === undefined ? COLUMNS : REPLICATED_COLUMNS}
                rowKey={({ partition }) => String(partition)}
                pageSize={12}
              />
            </Card>
            <Card title="Groups" flush>
              <DataTable
                label="Groups of the topic"
                rows={groups}
                columns={GROUP_COLUMNS}
                rowKey={(group) => group.name}
                onRowClick={(group) => setFilters({ topic: '', group: group.name }, { push: true })}
                empty={
                  groupsError === undefined ? (
                    <EmptyState title="No group has offsets here" />
                  ) : (
                    <EmptyState title="The groups cannot be listed">{groupsError}</EmptyState>
                  )
                }
              />
            </Card>
          </>
        )}
      </Loaded>
    </Drawer>
  );
}
