import type { Session } from '../core/session.js';
import type { TableView } from '../core/table.js';

export interface PageOptions {
  readonly limit: number;
  readonly after?: string;
}

export function printPage<T>(
  { print }: Session,
  { items, hasMore }: { readonly items: readonly T[]; readonly hasMore: boolean },
  table: (items: readonly T[]) => TableView,
): void {
  print.result(items, () => table(items));
  if (hasMore) print.note('there are more; pass the first column of the last row as --after');
}
