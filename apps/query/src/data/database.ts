import {
  type DuckDBConnection,
  type DuckDBDataChunk,
  DuckDBInstance,
  type DuckDBResult,
  type Json,
  JsonDuckDBValueConverter,
  ResultReturnType,
} from '@duckdb/node-api';
import type { QueryLimits } from '../config.js';
import { QueryError } from './query-error.js';
import { assertAllowed } from './sql-policy.js';

/** The name and SQL type of a result column. */
export interface ResultColumn {
  readonly name: string;
  readonly type: string;
}

/** A running query. `rows` yields batches as DuckDB produces them, up to about 2,048 rows each. */
export interface RunningQuery {
  readonly columns: readonly ResultColumn[];
  readonly rows: AsyncGenerator<readonly (readonly Json[])[], void, undefined>;
}

/**
 * A read-only DuckDB database over Parquet files.
 *
 * A query cannot write, access other files or the network, load extensions or change settings. External access is
 * disabled except for the table files, the configuration is locked, and only a single SELECT with allowed functions
 * runs. Memory and threads are limited, and a query that exceeds its time limit is interrupted.
 */
export class QueryDatabase {
  readonly #instance: DuckDBInstance;
  readonly #limits: QueryLimits;

  private constructor(instance: DuckDBInstance, limits: QueryLimits) {
    this.#instance = instance;
    this.#limits = limits;
  }

  /** Opens an in-memory database with one view per table. `tables` maps view names to Parquet files. */
  static async open(tables: Readonly<Record<string, string>>, limits: QueryLimits): Promise<QueryDatabase> {
    const instance = await DuckDBInstance.create(':memory:', {
      threads: '2',
      memory_limit: `${Math.floor(limits.maxMemoryBytes / 1_000_000)}MB`,
      max_temp_directory_size: '0MB',
    });
    const connection = await instance.connect();
    const paths = Object.values(tables).map(quoted);
    for (const [name, path] of Object.entries(tables)) {
      await connection.run(`CREATE VIEW "${name}" AS SELECT * FROM read_parquet(${quoted(path)})`);
    }
    await connection.run(`SET allowed_paths = [${paths.join(', ')}]`);
    await connection.run('SET enable_external_access = false');
    await connection.run('SET lock_configuration = true');
    connection.closeSync();
    return new QueryDatabase(instance, limits);
  }

  /**
   * Starts a query. Rows are fetched on demand. It fails with a {@link QueryError} if the query is rejected, times out,
   * or `signal` is aborted. A caller that stops reading early must call `rows.return()`.
   */
  async query(sql: string, signal: AbortSignal, timeoutMs = this.#limits.timeoutMs): Promise<RunningQuery> {
    const connection = await this.#instance.connect();
    const watchdog = new QueryWatchdog(connection, signal, timeoutMs);
    try {
      const statement = await this.#prepare(connection, sql);
      watchdog.check();
      const result = await statement.stream();
      const types = result.columnTypes();
      const columns = result.columnNames().map((name, index) => ({ name, type: String(types[index]) }));
      return { columns, rows: rowsOf(result, connection, watchdog) };
    } catch (reason) {
      watchdog.end();
      connection.closeSync();
      throw watchdog.toQueryError(reason);
    }
  }

  close(): void {
    this.#instance.closeSync();
  }

  async #prepare(connection: DuckDBConnection, sql: string) {
    const { maxSqlLength } = this.#limits;
    if (sql.trim() === '') throw new QueryError('QUERY_REFUSED', 'the query is empty: send one SELECT statement');
    if (sql.length > maxSqlLength) {
      throw new QueryError('QUERY_REFUSED', `the query has ${sql.length} characters, and the limit is ${maxSqlLength}`);
    }
    const statements = await connection.extractStatements(sql);
    if (statements.count !== 1) {
      throw new QueryError('QUERY_REFUSED', `the query has ${statements.count} statements: send one SELECT statement`);
    }
    await assertAllowed(connection, sql);
    return await statements.prepare(0);
  }
}

async function* rowsOf(result: DuckDBResult, connection: DuckDBConnection, watchdog: QueryWatchdog) {
  try {
    let rowCount = 0;
    for (;;) {
      const chunk = await result.fetchChunk();
      if (chunk === null || chunk.rowCount === 0) break;
      watchdog.check();
      rowCount += chunk.rowCount;
      yield rowsOfChunk(chunk);
      watchdog.check();
    }
    // A stream that fails or is interrupted ends like a complete one. The binding does not expose the error's text.
    if (result.returnType === ResultReturnType.INVALID) {
      throw new Error(`the query failed after ${rowCount} rows; check it for invalid casts, overflows and memory use`);
    }
  } catch (reason) {
    throw watchdog.toQueryError(reason);
  } finally {
    watchdog.end();
    connection.closeSync();
  }
}

/** Converts column by column. Converting by row asks DuckDB for the column type and count again for every value. */
function rowsOfChunk(chunk: DuckDBDataChunk): readonly (readonly Json[])[] {
  const columns = chunk.convertColumns(JsonDuckDBValueConverter);
  return Array.from({ length: chunk.rowCount }, (_, row) => columns.map((column) => column[row] ?? null));
}

/** Interrupts a query on timeout or cancellation, and remembers which of the two happened. */
class QueryWatchdog {
  readonly #timer: NodeJS.Timeout;
  #interruptTimer: NodeJS.Timeout | undefined;
  readonly #onAbort = (): void => this.#stop(new QueryError('QUERY_CANCELLED', 'the caller cancelled the query'));
  #stopReason: QueryError | undefined;

  constructor(
    readonly connection: DuckDBConnection,
    readonly signal: AbortSignal,
    timeoutMs: number,
  ) {
    const timeoutError = new QueryError(
      'QUERY_TIMED_OUT',
      `the query took more than ${timeoutMs} ms: add filters or a LIMIT`,
    );
    this.#timer = setTimeout(() => this.#stop(timeoutError), timeoutMs);
    signal.addEventListener('abort', this.#onAbort, { once: true });
    if (signal.aborted) this.#onAbort();
  }

  check(): void {
    if (this.#stopReason !== undefined) throw this.#stopReason;
  }

  toQueryError(reason: unknown): QueryError {
    if (reason instanceof QueryError) return reason;
    return (
      this.#stopReason ?? new QueryError('QUERY_REFUSED', reason instanceof Error ? reason.message : String(reason))
    );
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

function quoted(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}
