import type { QueryErrorCode } from '../data/query-error.js';

/**
 * A message to the database process about the query `id`. `start` and `next` get a reply, and a query has at most one of
 * them in flight. The first message is the configuration instead, and its reply has the id {@link OPEN_ID}.
 */
export type Command =
  | { readonly id: number; readonly type: 'start'; readonly sql: string; readonly timeoutMs: number }
  | { readonly id: number; readonly type: 'next' | 'abort' | 'close' };

export interface Reply {
  readonly id: number;
  readonly value?: unknown;
  /** Set if the command has failed. `code` is set only for a `QueryError`. */
  readonly error?: { readonly code: QueryErrorCode | undefined; readonly message: string };
}

export const OPEN_ID = 0;
