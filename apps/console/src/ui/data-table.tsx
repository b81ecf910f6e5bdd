import {
  type ColumnDef,
  createSortedRowModel,
  rowSortingFeature,
  tableFeatures,
  useTable,
} from '@tanstack/react-table';
import { type KeyboardEvent, type MouseEvent, type ReactNode, useMemo, useState } from 'react';
import { useLocation } from 'wouter';
import { Button } from './button.js';
import { formatCount } from './format.js';
import { ArrowDown, ArrowUp, ChevronLeft, ChevronRight } from './icons.js';
import { EmptyState } from './states.js';

type SortValue = string | number | null | undefined;

export interface Column<Row> {
  readonly id: string;
  readonly header: ReactNode;
  /** Makes the column sortable. It is also the cell's content, unless there is a `cell`. */
  readonly value?: (row: Row) => SortValue;
  readonly cell?: (row: Row) => ReactNode;
  /** Aligns to the right, and sorts in descending order first. */
  readonly numeric?: boolean;
  /** Keeps the cell on one line and cuts what does not fit, except on a narrow screen. Such columns share the free width. */
  readonly truncate?: boolean;
  readonly width?: number | string;
}

interface DataTableProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly rowKey: (row: Row) => string;
  /** The screen that a click or Enter opens. */
  readonly rowHref?: (row: Row) => string;
  readonly onRowClick?: (row: Row) => void;
  readonly selectedKey?: string | undefined;
  readonly initialSort?: { readonly id: string; readonly desc?: boolean };
  /** Default: 25. */
  readonly pageSize?: number;
  readonly empty?: ReactNode;
}

const features = tableFeatures({ rowSortingFeature, sortedRowModel: createSortedRowModel() });
const collator = new Intl.Collator('en', { numeric: true });
const ARIA_SORT = { asc: 'ascending', desc: 'descending' } as const;

function compare(left: SortValue, right: SortValue): number {
  if (typeof left === 'number' && typeof right === 'number') return left - right;
  return collator.compare(String(left), String(right));
}

function toColumnDef<Row extends object>({ id, value, numeric }: Column<Row>): ColumnDef<typeof features, Row> {
  return {
    id,
    accessorFn: (row) => value?.(row) ?? undefined,
    enableSorting: value !== undefined,
    sortDescFirst: numeric === true,
    sortUndefined: 'last',
    sortFn: (left, right) => compare(left.getValue(id), right.getValue(id)),
  };
}

function classOf<Row>({ numeric, truncate }: Column<Row>): string {
  return `${numeric ? 'numeric' : ''} ${truncate ? 'cut' : ''}`;
}

/** A sortable, paged table. The arrow keys, or j and k, move between rows that can be opened; Enter opens one. */
export function DataTable<Row extends object>(props: DataTableProps<Row>): ReactNode {
  const { label, rows, columns, rowKey, initialSort, pageSize = 25, empty } = props;
  const definitions = useMemo(() => columns.map(toColumnDef), [columns]);
  const sorting = initialSort ? [{ desc: false, ...initialSort }] : [];
  const table = useTable({ features, columns: definitions, data: rows, getRowId: rowKey, initialState: { sorting } });
  const [requestedPage, setPage] = useState(0);
  if (rows.length === 0) return empty ?? <EmptyState title="Nothing to show" />;
  const page = Math.min(requestedPage, Math.ceil(rows.length / pageSize) - 1);
  const visible = table.getRowModel().rows.slice(page * pageSize, (page + 1) * pageSize);
  const header = (column: Column<Row>): ReactNode => {
    const model = table.getColumn(column.id)!;
    const order = model.getIsSorted();
    const sort = (): void => {
      model.toggleSorting();
      setPage(0);
    };
    return (
      <th
        key={column.id}
        className={classOf(column)}
        style={{ width: column.width }}
        aria-sort={order ? ARIA_SORT[order] : undefined}
      >
        {column.value === undefined ? (
          column.header
        ) : (
          <button type="button" onClick={sort}>
            {column.header}
            {order && (order === 'asc' ? <ArrowUp /> : <ArrowDown />)}
          </button>
        )}
      </th>
    );
  };
  return (
    <div className="data-table">
      <div className="table-scroll">
        <table aria-label={label}>
          <thead>
            <tr>{columns.map(header)}</tr>
          </thead>
          <tbody>
            {visible.map(({ id, original }, index) => (
              <TableRow key={id} table={props} row={original} isFirst={index === 0} />
            ))}
          </tbody>
        </table>
      </div>
      {rows.length > pageSize && <Pager page={page} pageSize={pageSize} total={rows.length} onChange={setPage} />}
    </div>
  );
}

interface TableRowProps<Row> {
  readonly table: DataTableProps<Row>;
  readonly row: Row;
  readonly isFirst: boolean;
}

function TableRow<Row>({ table, row, isFirst }: TableRowProps<Row>): ReactNode {
  const { columns, rowKey, rowHref, onRowClick, selectedKey } = table;
  const [, navigate] = useLocation();
  const open = (): void => (rowHref ? navigate(rowHref(row)) : onRowClick?.(row));
  const onClick = ({ target }: MouseEvent): void => {
    const isOnControl = (target as Element).closest('a, button, input, select, label') !== null;
    if (!isOnControl && getSelection()?.type !== 'Range') open();
  };
  const onKeyDown = (event: KeyboardEvent<HTMLElement>): void => {
    const { key, target, currentTarget } = event;
    if (target !== currentTarget) return;
    const { nextElementSibling: next, previousElementSibling: previous } = currentTarget;
    if (key === 'Enter') open();
    else if (key === 'ArrowDown' || key === 'j') (next as HTMLElement | null)?.focus();
    else if (key === 'ArrowUp' || key === 'k') (previous as HTMLElement | null)?.focus();
    else return;
    event.preventDefault();
  };
  const interaction = (rowHref ?? onRowClick) && { tabIndex: isFirst ? 0 : -1, onClick, onKeyDown };
  return (
    <tr {...interaction} aria-current={rowKey(row) === selectedKey || undefined}>
      {columns.map((column) => (
        <td key={column.id} className={classOf(column)} data-column={column.id}>
          {column.cell ? column.cell(row) : (column.value?.(row) ?? '–')}
        </td>
      ))}
    </tr>
  );
}

interface PagerProps {
  readonly page: number;
  readonly pageSize: number;
  readonly total: number;
  readonly onChange: (page: number) => void;
}

function Pager({ page, pageSize, total, onChange }: PagerProps): ReactNode {
  const end = Math.min(total, (page + 1) * pageSize);
  return (
    <div className="pager">
      <span className="muted small">
        {formatCount(page * pageSize + 1)}–{formatCount(end)} of {formatCount(total)}
      </span>
      <Button
        small
        icon={ChevronLeft}
        aria-label="Previous page"
        disabled={page === 0}
        onClick={() => onChange(page - 1)}
      />
      <Button
        small
        icon={ChevronRight}
        aria-label="Next page"
        disabled={end === total}
        onClick={() => onChange(page + 1)}
      />
    </div>
  );
}
