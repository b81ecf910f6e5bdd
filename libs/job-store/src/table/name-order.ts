import { JOB_LIMITS } from '../limits.js';
import type { NameQuery } from '../tenant-types.js';

export interface NamePage<Item> {
  readonly items: readonly Item[];
  readonly hasMore: boolean;
}

/** A string that compares like the name's UTF-8. In UTF-16, surrogates sort before U+E000, so they are moved up. */
export function sortKeyOf(name: string): string {
  return name.replace(/[\ud800-\uffff]/g, (unit) => {
    const code = unit.charCodeAt(0);
    return String.fromCharCode(code < 0xe000 ? code + 0x2000 : code - 0x800);
  });
}

/** Scans the items once, and keeps at most two pages of them. `describe` gets only those of the page. */
export function pageByName<Item extends { readonly sortKey: string }, Info>(
  all: Iterable<Item>,
  query: NameQuery,
  describe: (item: Item) => Info,
): NamePage<Info> {
  const limit = Math.min(query.limit, JOB_LIMITS.pageSizeMax);
  const after = sortKeyOf(query.after ?? '');
  const compare = (a: Item, b: Item): number => (a.sortKey < b.sortKey ? -1 : 1);
  let items: Item[] = [];
  let bound: string | undefined;
  for (const item of all) {
    if (item.sortKey <= after || (bound !== undefined && item.sortKey > bound)) continue;
    if (items.push(item) < 2 * (limit + 1)) continue;
    items = items.sort(compare).slice(0, limit + 1);
    bound = items.at(-1)!.sortKey;
  }
  return { items: items.sort(compare).slice(0, limit).map(describe), hasMore: items.length > limit };
}
