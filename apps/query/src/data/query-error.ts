/** A query was rejected or did not finish. The message is meant for the author of the query. */
export class QueryError extends Error {
  constructor(
    readonly code: QueryErrorCode,
    message: string,
  ) {
    super(message);
    this.name = 'QueryError';
  }
}

/**
 * `QUERY_REFUSED` means a statement that is invalid or fails in DuckDB, `QUERY_CANCELLED` that the caller stopped
 * waiting, `OVERLOADED` that the query has not run, and the others an exceeded limit.
 */
export const QUERY_ERROR_CODES = [
  'QUERY_REFUSED',
  'QUERY_TIMED_OUT',
  'QUERY_TOO_LARGE',
  'QUERY_CANCELLED',
  'OVERLOADED',
] as const;
export type QueryErrorCode = (typeof QUERY_ERROR_CODES)[number];
