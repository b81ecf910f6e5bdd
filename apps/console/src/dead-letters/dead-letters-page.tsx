import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { DeadLetterCount } from '../../../../libs/console/src/dead-letters/api-types.js';
import { useApi, withParams } from '../api/index.js';
import { deadLettersHref } from '../queues/links.js';
import { CircleCheck } from '../ui/icons.js';
import {
  Badge,
  Card,
  type Column,
  DataTable,
  EmptyState,
  Loaded,
  Page,
  SearchInput,
  Time,
  formatCount,
  useFilters,
} from '../ui/index.js';
import { ERROR_COLUMNS } from './columns.js';
import { GroupLetters } from './group-letters.js';
import { ScanProgress } from './scan-progress.js';
import { useScan } from './use-scan.js';

const COLUMNS: readonly Column<DeadLetterCount>[] = [
  {
    id: 'group',
    header: 'Group',
    truncate: true,
    width: '55%',
    value: ({ group }) => group,
    cell: ({ group }) => <Link href={deadLettersHref(group)}>{group}</Link>,
  },
  {
    id: 'open',
    header: 'Open',
    numeric: true,
    width: 140,
    value: ({ open }) => open,
    cell: ({ open, isEstimate }) =>
      open === undefined ? (
        <Badge tone="warning" title="A partition is offline or does not respond">
          unknown
        </Badge>
      ) : (
        <Badge tone={open > 0 ? 'danger' : 'success'}>{`${isEstimate ? 'about ' : ''}${formatCount(open)}`}</Badge>
      ),
  },
  {
    id: 'resolved',
    header: 'Redriven or discarded',
    numeric: true,
    width: 200,
    value: resolvedOf,
    cell: (row) => formatCount(resolvedOf(row)),
  },
  {
    id: 'newest',
    header: 'Newest',
    numeric: true,
    width: 140,
    value: (row) => row.newestAtMs,
    cell: (row) => <Time ms={row.newestAtMs} />,
  },
];

function resolvedOf({ open, total }: DeadLetterCount): number | undefined {
  return open === undefined || total === undefined ? undefined : total - open;
}

export function DeadLettersPage(): ReactNode {
  const [{ group }] = useFilters({ group: '' });
  return group === '' ? <Groups /> : <GroupLetters key={group} group={group} />;
}

function Groups(): ReactNode {
  const query = useApi<readonly DeadLetterCount[]>('/dead-letters');
  const [{ q }, setFilters] = useFilters({ q: '' });
  const largest = query.data?.[0];
  return (
    <Page
      title="Dead letters"
      description="Messages whose handler gave up. They stay until they expire, so you can fix the cause and redrive them."
      actions={<SearchInput label="Filter by group" value={q} onChange={(value) => setFilters({ q: value })} />}
    >
      <Card flush>
        <Loaded query={query}>
          {(groups) => (
            <DataTable
              label="Groups with dead letters"
              rows={groups.filter(({ group }) => group.toLowerCase().includes(q.trim().toLowerCase()))}
              columns={COLUMNS}
              rowKey={({ group }) => group}
              rowHref={({ group }) => deadLettersHref(group)}
              empty={
                groups.length > 0 ? (
                  <EmptyState title="No group matches the filter" />
                ) : (
                  <EmptyState icon={CircleCheck} title="No dead letters">
                    A message appears here when its handler rejects it or has used all its attempts.
                  </EmptyState>
                )
              }
            />
          )}
        </Loaded>
      </Card>
      {largest?.open !== undefined && largest.open > 0 && <TopErrors key={largest.group} group={largest.group} />}
    </Page>
  );
}

/** The errors of the group with the most open dead letters. */
function TopErrors({ group }: { readonly group: string }): ReactNode {
  const scan = useScan({ group });
  return (
    <>
      <ScanProgress scan={scan} />
      {scan.data && (
        <Card title={`Most frequent errors of ${group}`} flush>
          <DataTable
            label="Most frequent errors"
            rows={scan.data.errors}
            columns={ERROR_COLUMNS}
            rowKey={({ id }) => id}
            rowHref={({ id }) => withParams(deadLettersHref(group), { error: id })}
            pageSize={8}
          />
        </Card>
      )}
    </>
  );
}
