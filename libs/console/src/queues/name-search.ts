import { JOB_LIMITS } from '@trunkline/bus/engine';
import { unquoted } from '../core/copied-text.js';
import type { NamedPage } from './api-types.js';

/** One request reads at most this many of the store's pages. */
const PAGES_MAX = 20;

interface NameQuery {
  readonly limit: number;
  readonly after?: string | undefined;
}

/** A page of the tenants or sets whose names contain `text`, ignoring case. */
export async function searchNames<Item extends { readonly name: string }>(
  source: { list(query: NameQuery): Promise<NamedPage<Item>> },
  query: NameQuery,
  text: string | undefined,
): Promise<NamedPage<Item>> {
  if (text === undefined) return await source.list(query);
  const wanted = unquoted(text).toLowerCase();
  const items: Item[] = [];
  let { after } = query;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const page = await source.list({ limit: JOB_LIMITS.pageSizeMax, after });
    items.push(...page.items.filter(({ name }) => name.toLowerCase().includes(wanted)));
    if (items.length > query.limit) return { items: items.slice(0, query.limit), hasMore: true };
    if (!page.hasMore) return { items, hasMore: false };
    after = page.items.at(-1)?.name;
  }
  return { items, hasMore: true, next: after };
}
