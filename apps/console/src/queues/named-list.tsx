import { type ReactNode, useState } from 'react';
import type { NamedPage } from '../../../../libs/console/src/queues/api-types.js';
import { useApi } from '../api/index.js';
import { Card, type Column, DataTable, Loaded, SearchInput, formatCount } from '../ui/index.js';
import { Pager } from './pager.js';

interface NamedListProps<Item> {
  readonly title: string;
  readonly path: string;
  readonly columns: readonly Column<Item>[];
  readonly isSearchable?: boolean;
  /** Receives the text of the search. */
  readonly action?: (search: string) => ReactNode;
  /** Shown while the queue has none. Without it, the card is absent then. */
  readonly emptyText?: string;
}

/** The tenants, sets or stored schedules of a queue. */
export function NamedList<Item extends { readonly name: string }>({
  title,
  path,
  columns,
  isSearchable = false,
  action,
  emptyText,
}: NamedListProps<Item>): ReactNode {
  const [after, setAfter] = useState('');
  // Undefined until the user has typed, so that clearing a search does not remove the card under the cursor.
  const [q, setSearch] = useState<string>();
  const query = useApi<NamedPage<Item>>(path, { params: { after, q }, keepPrevious: true });
  const isUnused = after === '' && q === undefined && query.error === null && (query.data?.items.length ?? 0) === 0;
  if (isUnused && emptyText === undefined) return undefined;
  const search = (text: string): void => {
    setSearch(text);
    setAfter('');
  };
  const actions = (
    <>
      {action?.(q ?? '')}
      {isSearchable && <SearchInput label={`Search ${title.toLowerCase()}`} value={q ?? ''} onChange={search} />}
    </>
  );
  const noMatch = query.data?.hasMore
    ? 'No match so far. The next page searches further.'
    : 'No name contains this text.';
  return (
    <Card title={title} actions={actions} flush>
      <Loaded query={query}>
        {({ items, hasMore, next }) => (
          <>
            <DataTable
              label={title}
              rows={items}
              columns={columns}
              rowKey={({ name }) => name}
              pageSize={Math.max(1, items.length)}
              empty={
                <p className="card-body muted">
                  {q ? noMatch : 'None.'} {emptyText}
                </p>
              }
            />
            <Pager
              pages={[
                ['First', after !== '' && ''],
                ['Next', hasMore && (next ?? items.at(-1)?.name ?? false)],
              ]}
              onChange={setAfter}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function countColumn<Item>(header: string, count: (item: Item) => number): Column<Item> {
  return { id: header, header, numeric: true, cell: (item) => formatCount(count(item)) };
}

export function actionsColumn<Item>(actions: (item: Item) => ReactNode): Column<Item> {
  const header = <span className="visually-hidden">Actions</span>;
  return { id: 'actions', header, numeric: true, cell: (item) => <div className="row-actions">{actions(item)}</div> };
}

/** The text of a confirmation: whom it concerns, and what will happen. */
export function aboutName(name: string, effect: string): ReactNode {
  return (
    <>
      <p className="mono job-name">{name}</p>
      <p>{effect}</p>
    </>
  );
}
