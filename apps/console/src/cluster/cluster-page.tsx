import type { ReactNode } from 'react';
import type { BrokerState, ClusterSummary } from '../../../../libs/console/src/cluster/api-types.js';
import { useApi } from '../api/index.js';
import {
  Badge,
  Card,
  type Column,
  DataTable,
  Loaded,
  Notice,
  Page,
  Stat,
  Stats,
  Tabs,
  formatCount,
  plural,
  useFilters,
} from '../ui/index.js';
import { GroupDrawer } from './group-drawer.js';
import { Groups } from './groups.js';
import { TopicDrawer } from './topic-drawer.js';
import { Topics } from './topics.js';

const BROKER_COLUMNS: readonly Column<BrokerState>[] = [
  { id: 'node', header: 'Node', width: 80, value: ({ nodeId }) => nodeId },
  {
    id: 'status',
    header: 'Status',
    width: 110,
    cell: ({ address }) => (
      <Badge dot tone={address ? 'success' : 'danger'}>
        {address ? 'Up' : 'Down'}
      </Badge>
    ),
  },
  {
    id: 'address',
    header: 'Address',
    truncate: true,
    cell: ({ address }) => <span className="mono">{address ?? '–'}</span>,
  },
  { id: 'rack', header: 'Rack', truncate: true, value: ({ rack }) => rack },
  {
    id: 'leaders',
    header: 'Leaders',
    numeric: true,
    value: (row) => row.leaders,
    cell: (row) => formatCount(row.leaders),
  },
  {
    id: 'replicas',
    header: 'Replicas',
    numeric: true,
    value: (row) => row.replicas,
    cell: (row) => formatCount(row.replicas),
  },
];

export function ClusterPage(): ReactNode {
  const query = useApi<ClusterSummary>('/cluster');
  return (
    <Page title="Cluster" description={query.data && describe(query.data)}>
      <Loaded query={query}>{(summary) => <Cluster summary={summary} />}</Loaded>
    </Page>
  );
}

function describe({ hasBrokers, clusterId, engine }: ClusterSummary): string {
  if (!hasBrokers)
    return `Channels and groups of the ${engine} engine. Brokers and replicas need a Kafka-protocol cluster.`;
  return `Brokers, topics and consumer groups${clusterId === undefined ? '' : ` of cluster ${clusterId}`}.`;
}

function Cluster({ summary }: { readonly summary: ClusterSummary }): ReactNode {
  const { hasBrokers, brokers, underReplicated, offline, groupsError, isGroupListPartial = false } = summary;
  const [{ tab, group, topic }, setFilters] = useFilters({ tab: 'groups', group: '', topic: '', q: '' });
  const up = brokers.filter(({ address }) => address !== undefined).length;
  const topicsLabel = hasBrokers ? 'Topics' : 'Channels';
  const tabs = [
    { id: 'groups', label: 'Groups' },
    { id: 'topics', label: topicsLabel },
  ];
  return (
    <>
      <Stats>
        {hasBrokers && (
          <Stat
            label="Brokers up"
            value={`${up} of ${brokers.length}`}
            tone={up < brokers.length ? 'danger' : undefined}
          />
        )}
        <Stat label={topicsLabel} value={formatCount(summary.topics)} hint={plural(summary.partitions, 'partition')} />
        <Stat label="Groups" value={formatCount(groupsError === undefined ? summary.groups : undefined)} />
        {hasBrokers && (
          <Stat
            label="Under-replicated partitions"
            value={formatCount(underReplicated)}
            tone={underReplicated > 0 ? 'warning' : undefined}
          />
        )}
        {hasBrokers && (
          <Stat label="Offline partitions" value={formatCount(offline)} tone={offline > 0 ? 'danger' : undefined} />
        )}
      </Stats>
      {hasBrokers && (
        <Card title="Brokers" flush>
          <DataTable label="Brokers" rows={brokers} columns={BROKER_COLUMNS} rowKey={({ nodeId }) => String(nodeId)} />
        </Card>
      )}
      <Tabs label="Resources" tabs={tabs} value={tab} onChange={(id) => setFilters({ tab: id, q: '' })} />
      {tab === 'topics' && <Topics hasBrokers={hasBrokers} />}
      {tab !== 'topics' && groupsError !== undefined && (
        <Notice tone="danger" title={`${isGroupListPartial ? 'Some' : 'The'} groups cannot be listed`}>
          {groupsError}
        </Notice>
      )}
      {tab !== 'topics' && (groupsError === undefined || isGroupListPartial) && (
        <Groups isPartial={isGroupListPartial} />
      )}
      {topic !== '' && <TopicDrawer name={topic} onClose={() => setFilters({ topic: '' })} />}
      {group !== '' && <GroupDrawer name={group} onClose={() => setFilters({ group: '' })} />}
    </>
  );
}
