import { type ReactNode, useState } from 'react';
import type { NamedPage } from '../../../../libs/console/src/queues/api-types.js';
import { useApi } from '../api/index.js';
import { Card, type Column, DataTable, Loaded, formatCount } from '../ui/index.js';
import { Pager } from './pager.js';

interface NamedListProps<Item> {
  readonly title: string;
  readonly path: string;
  readonly columns: readonly Column<Item>[];
}

/** The tenants, sets or stored schedules of a queue. The card is absent while the queue has none. */
export function NamedList<Item extends { readonly name: string }>({
  title,
  path,
  columns,
}: NamedListProps<Item>): ReactNode {
  const [after, setAfter] = useState('');
  const query = useApi<NamedPage<Item>>(path, { params: { after }, keepPrevious: true });
  if (after === '' && !query.isError && (query.data?.items.length ?? 0) === 0) return undefined;
  return (
    <Card title={title} flush>
      <Loaded query={query}>
        {({ items, hasMore }) => (
          <>
            <DataTable
              label={title}
              rows={items}
              columns={columns}
              rowKey={({ name }) => name}
              pageSize={Math.max(1, items.length)}
            />
            <Pager
              labels={['First', 'Next']}
              cursor={after}
              next={hasMore ? items.at(-1)?.name : undefined}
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
