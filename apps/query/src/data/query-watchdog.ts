import type { DuckDBConnection } from '@duckdb/node-api';
import { QueryError } from './query-error.js';
import { exceededLimit } from './resource-limits.js';

/** Rows earn time, because concurrent downloads slow each other down. The row limit bounds the total. */
const ALLOWANCE_PER_ROW_MS = 0.2;

/** Interrupts a query on timeout or cancellation, and remembers which of the two happened. */
export class QueryWatchdog {
  #timer: NodeJS.Timeout | undefined;
  #usedMs = 0;
  #resumedAtMs = 0;
  #interruptTimer: NodeJS.Timeout | undefined;
  readonly #onAbort = (): void => this.#stop(new QueryError('QUERY_CANCELLED', 'the caller cancelled the query'));
  #stopReason: QueryError | undefined;

  constructor(
    readonly connection: DuckDBConnection,
    readonly signal: AbortSignal,
    readonly timeoutMs: number,
  ) {
    this.resume();
    signal.addEventListener('abort', this.#onAbort, { once: true });
    if (signal.aborted) this.#onAbort();
  }

  /** Stops the clock while the query waits for its reader, so that a slow download does not time out. */
  pause(rowCount: number): void {
    clearTimeout(this.#timer);
    const elapsedMs = performance.now() - this.#resumedAtMs;
    this.#usedMs = Math.max(0, this.#usedMs + elapsedMs - rowCount * ALLOWANCE_PER_ROW_MS);
  }

  resume(): void {
    const timeOut = (): void =>
      this.#stop(
        new QueryError('QUERY_TIMED_OUT', `the query took more than ${this.timeoutMs} ms: add filters or a LIMIT`),
      );
    this.#resumedAtMs = performance.now();
    if (this.#usedMs >= this.timeoutMs) timeOut();
    else this.#timer = setTimeout(timeOut, this.timeoutMs - this.#usedMs);
  }

  check(): void {
    if (this.#stopReason !== undefined) throw this.#stopReason;
  }

  toQueryError(reason: unknown): QueryError {
    if (reason instanceof QueryError) return reason;
    if (this.#stopReason !== undefined) return this.#stopReason;
    const message = reason instanceof Error ? reason.message : String(reason);
    return new QueryError('QUERY_REFUSED', exceededLimit(message) ?? message);
  }

  end(): void {
    clearTimeout(this.#timer);
    clearInterval(this.#interruptTimer);
    this.signal.removeEventListener('abort', this.#onAbort);
  }

  #stop(error: QueryError): void {
    if (this.#stopReason !== undefined) return;
    this.#stopReason = error;
    // DuckDB ignores an interrupt between two steps of a query, so it is repeated until the query ends.
    this.connection.interrupt();
    this.#interruptTimer = setInterval(() => this.connection.interrupt(), 20);
  }
}
