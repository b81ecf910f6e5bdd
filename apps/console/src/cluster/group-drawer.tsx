import { type ReactNode, useState } from 'react';
import type { GroupMember, GroupPartition, GroupView } from '../../../../libs/console/src/cluster/api-types.js';
import { path, useApi } from '../api/index.js';
import { History, Play } from '../ui/icons.js';
import {
  ActionButton,
  Button,
  Card,
  type Column,
  DataTable,
  Drawer,
  EmptyState,
  Facts,
  Loaded,
  Notice,
  formatCount,
} from '../ui/index.js';
import { GroupState } from './groups.js';
import { ResetDialog } from './reset-dialog.js';

const MEMBER_COLUMNS: readonly Column<GroupMember>[] = [
  { id: 'client', header: 'Client', truncate: true, value: ({ clientId }) => clientId },
  { id: 'host', header: 'Host', value: ({ host }) => host },
  {
    id: 'member',
    header: 'Member id',
    truncate: true,
    cell: ({ memberId }) => (
      <span className="mono muted" title={memberId}>
        {memberId}
      </span>
    ),
  },
  {
    id: 'partitions',
    header: 'Partitions',
    numeric: true,
    value: ({ partitions }) => partitions.length,
    cell: ({ partitions }) => <span title={partitions.join(', ')}>{partitions.length}</span>,
  },
];

const PARTITION_COLUMNS: readonly Column<GroupPartition>[] = [
  { id: 'topic', header: 'Topic', truncate: true, value: ({ topic }) => topic },
  { id: 'partition', header: 'Partition', numeric: true, value: ({ partition }) => partition },
  {
    id: 'position',
    header: 'Position',
    numeric: true,
    value: (row) => row.position,
    cell: (row) => formatCount(row.position),
  },
  { id: 'end', header: 'End offset', numeric: true, value: ({ end }) => end, cell: ({ end }) => formatCount(end) },
  { id: 'lag', header: 'Lag', numeric: true, value: ({ lag }) => lag, cell: ({ lag }) => formatCount(lag) },
];

interface GroupDrawerProps {
  readonly name: string;
  readonly onClose: () => void;
}

export function GroupDrawer({ name, onClose }: GroupDrawerProps): ReactNode {
  const query = useApi<GroupView>('/cluster/group', { params: { name } });
  const [isResetting, setResetting] = useState(false);
  const topics = [...new Set(query.data?.partitions.map(({ topic }) => topic))];
  const [, queue] = /^(.+)\.workers$/.exec(name) ?? [];
  const resume = queue === undefined ? '/cluster/resume' : path`/queues/${queue}/resume`;
  const footer = (
    <>
      <Button icon={History} disabled={topics.length === 0} onClick={() => setResetting(true)}>
        Reset offsets…
      </Button>
      {query.data?.isPaused && (
        <ActionButton variant="primary" icon={Play} path={resume} body={{ group: name }} success={`Resumed ${name}`}>
          Resume
        </ActionButton>
      )}
    </>
  );
  return (
    <>
      <Drawer wide title={name} footer={footer} onClose={onClose}>
        <Loaded query={query}>{(group) => <Details group={group} />}</Loaded>
      </Drawer>
      {isResetting && <ResetDialog group={name} topics={topics} onClose={() => setResetting(false)} />}
    </>
  );
}

function Details({ group }: { readonly group: GroupView }): ReactNode {
  const { type, lag, memberCount, members, partitions, error } = group;
  const none = error === undefined ? 'The group has not stored any offsets' : 'Its offsets are unknown';
  return (
    <>
      {error !== undefined && (
        <Notice tone="danger" title="The group cannot be read in full">
          {error}
        </Notice>
      )}
      <Facts
        items={[
          ['State', <GroupState key="state" {...group} />],
          ['Type', type],
          ['Members', formatCount(memberCount)],
          ['Lag', formatCount(lag)],
        ]}
      />
      {members !== undefined && members.length > 0 && (
        <Card title="Members" flush>
          <DataTable
            label="Members"
            rows={members}
            columns={MEMBER_COLUMNS}
            rowKey={({ memberId }) => memberId}
            pageSize={8}
          />
        </Card>
      )}
      <Card title="Partitions" flush>
        <DataTable
          label="Partitions"
          rows={partitions}
          columns={PARTITION_COLUMNS}
          rowKey={({ topic, partition }) => `${topic}/${partition}`}
          pageSize={12}
          empty={<EmptyState title={type === 'job-store' ? 'The job store keeps no offsets for its workers' : none} />}
        />
      </Card>
    </>
  );
}
