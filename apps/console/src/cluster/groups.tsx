import type { ReactNode } from 'react';
import type { GroupSummary, Listing } from '../../../../libs/console/src/cluster/api-types.js';
import { useApi } from '../api/index.js';
import {
  Badge,
  Card,
  type Column,
  DataTable,
  EmptyState,
  Loaded,
  SearchInput,
  Toolbar,
  formatCount,
  useFilters,
} from '../ui/index.js';

export function GroupState({ state, isPaused, memberCount, lag, error }: GroupSummary): ReactNode {
  if (error !== undefined)
    return (
      <Badge dot tone="danger" title={error}>
        Unreadable
      </Badge>
    );
  const idleTone = lag !== 0 ? 'warning' : 'neutral';
  const tone = memberCount === 0 ? idleTone : state === 'Stable' ? 'success' : 'info';
  return (
    <Badge dot tone={isPaused ? 'warning' : tone}>
      {isPaused ? 'Paused' : state}
    </Badge>
  );
}

export const GROUP_COLUMNS: readonly Column<GroupSummary>[] = [
  {
    id: 'name',
    header: 'Group',
    truncate: true,
    width: '55%',
    value: ({ name }) => name,
    cell: ({ name }) => <span className="toned tone-accent">{name}</span>,
  },
  { id: 'type', header: 'Type', width: 110, value: ({ type }) => type },
  { id: 'state', header: 'State', width: 120, value: ({ state }) => state, cell: (group) => <GroupState {...group} /> },
  { id: 'members', header: 'Members', numeric: true, width: 100, value: ({ memberCount }) => memberCount },
  {
    id: 'lag',
    header: 'Lag',
    numeric: true,
    width: 100,
    value: ({ lag }) => lag,
    cell: ({ lag }) => formatCount(lag),
  },
];

/** Says so if a listing is incomplete. */
export function ListingNote({ listing }: { readonly listing: Listing<unknown> | undefined }): ReactNode {
  if (listing === undefined || listing.items.length === listing.total) return null;
  return (
    <span className="muted small">
      Showing {listing.items.length} of {formatCount(listing.total)}. Filter by name to find the others.
    </span>
  );
}

export function Groups({ isPartial }: { readonly isPartial: boolean }): ReactNode {
  const none = isPartial ? 'None could be listed' : 'No group has read anything yet';
  const [{ q, group }, setFilters] = useFilters({ q: '', group: '' });
  const query = useApi<Listing<GroupSummary>>('/cluster/groups', { params: { q }, keepPrevious: true });
  return (
    <>
      <Toolbar>
        <SearchInput label="Filter groups" value={q} onChange={(value) => setFilters({ q: value })} />
        <ListingNote listing={query.data} />
      </Toolbar>
      <Card flush>
        <Loaded query={query}>
          {({ items }) => (
            <DataTable
              label="Groups"
              rows={items}
              columns={GROUP_COLUMNS}
              rowKey={({ name }) => name}
              selectedKey={group}
              onRowClick={({ name }) => setFilters({ group: name })}
              empty={<EmptyState title={q === '' ? none : 'No group matches the filter'} />}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
