import type { ReactNode } from 'react';
import type { Listing, TopicSummary } from '../../../../libs/console/src/cluster/api-types.js';
import { useApi } from '../api/index.js';
import {
  Badge,
  Card,
  Checkbox,
  type Column,
  DataTable,
  EmptyState,
  Loaded,
  SearchInput,
  Toolbar,
  formatCount,
  useFilters,
} from '../ui/index.js';
import { ListingNote } from './groups.js';

const COLUMNS: readonly Column<TopicSummary>[] = [
  {
    id: 'name',
    header: 'Name',
    truncate: true,
    width: '50%',
    value: ({ name }) => name,
    cell: ({ name, isInternal }) => (
      <>
        <span className="toned tone-accent">{name}</span> {isInternal && <Badge>internal</Badge>}
      </>
    ),
  },
  {
    id: 'messages',
    header: 'Messages',
    numeric: true,
    width: 120,
    value: (row) => row.messages,
    cell: (row) => formatCount(row.messages),
  },
  { id: 'groups', header: 'Groups', numeric: true, width: 100, value: ({ groups }) => groups },
  { id: 'partitions', header: 'Partitions', numeric: true, width: 100, value: ({ partitions }) => partitions },
];

const REPLICATED_COLUMNS: readonly Column<TopicSummary>[] = [
  ...COLUMNS,
  { id: 'replicas', header: 'Replicas', numeric: true, width: 100, value: (row) => row.replicationFactor },
  { id: 'health', header: 'Replication', width: 180, cell: healthOf },
];

function healthOf({ offline, underReplicated, replicationFactor }: TopicSummary): ReactNode {
  if (replicationFactor === undefined) return <Badge>Not on the brokers</Badge>;
  if (offline > 0)
    return (
      <Badge dot tone="danger">
        {offline} offline
      </Badge>
    );
  if (underReplicated > 0)
    return (
      <Badge dot tone="warning">
        {underReplicated} under-replicated
      </Badge>
    );
  return (
    <Badge dot tone="success">
      In sync
    </Badge>
  );
}

export function Topics({ hasBrokers }: { readonly hasBrokers: boolean }): ReactNode {
  const [{ topic, ...params }, setFilters] = useFilters({ q: '', internal: '', degraded: '', topic: '' });
  const query = useApi<Listing<TopicSummary>>('/cluster/topics', { params, keepPrevious: true });
  const toggle = (label: string, name: 'internal' | 'degraded'): ReactNode => (
    <Checkbox label={label} value={params[name] !== ''} onChange={(isOn) => setFilters({ [name]: isOn ? '1' : '' })} />
  );
  const isAllInSync = params.degraded !== '' && params.q === '';
  return (
    <>
      <Toolbar>
        <SearchInput label="Filter by name" value={params.q} onChange={(q) => setFilters({ q })} />
        {toggle('Include internal', 'internal')}
        {hasBrokers && toggle('Only with replication problems', 'degraded')}
        <ListingNote listing={query.data} />
      </Toolbar>
      <Card flush>
        <Loaded query={query}>
          {({ items }) => (
            <DataTable
              label="Topics"
              rows={items}
              columns={hasBrokers ? REPLICATED_COLUMNS : COLUMNS}
              rowKey={({ name }) => name}
              selectedKey={topic}
              onRowClick={({ name }) => setFilters({ topic: name })}
              empty={<EmptyState title={isAllInSync ? 'All replicas are in sync' : 'Nothing matches the filters'} />}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
