import type { DuckDBConnection, DuckDBDataChunk, DuckDBInstance, DuckDBResult, Json } from '@duckdb/node-api';
import type { QueryLimits } from '../config.js';
import { type ColumnWarning, readWarnings, warningsFor } from './column-warnings.js';
import { assertOnlyTableFiles, fileError } from './file-policy.js';
import { toJson } from './json-values.js';
import { QueryError } from './query-error.js';
import { QueryWatchdog } from './query-watchdog.js';
import { limitedInstance } from './resource-limits.js';
import { parseAllowed } from './sql-policy.js';
import { sqlName, sqlString } from './sql-text.js';

/** The Parquet file of each table, or the reason why it has none. */
export type Tables = Readonly<Record<string, string | Error>>;

export interface TableInfo {
  readonly name: string;
  readonly columns: readonly ResultColumn[];
  readonly warnings?: readonly ColumnWarning[];
  /** Why the table cannot be queried. */
  readonly error?: string;
}

/** The name and SQL type of a result column. */
export interface ResultColumn {
  readonly name: string;
  readonly type: string;
}

/** A running query. `rows` yields batches as DuckDB produces them, up to about 2,048 rows each. */
export interface RunningQuery<Row = readonly Json[]> {
  readonly columns: readonly ResultColumn[];
  readonly warnings: string[];
  readonly rows: AsyncGenerator<readonly Row[], void, undefined>;
}

/**
 * A read-only DuckDB database over Parquet files.
 *
 * A query cannot write, access other files or the network, load extensions or change settings. External access is
 * disabled except for the table files, the configuration is locked, and only a single SELECT with allowed functions
 * runs. Memory, disk and threads are limited, and a query that exceeds its time limit is interrupted.
 */
export class QueryDatabase {
  readonly #instance: DuckDBInstance;
  readonly #limits: QueryLimits;

  private constructor(
    instance: DuckDBInstance,
    limits: QueryLimits,
    readonly tables: readonly TableInfo[],
    private readonly files: readonly string[],
  ) {
    this.#instance = instance;
    this.#limits = limits;
  }

  /** Opens an in-memory database with one view per table. Large queries spill into `workDir`. */
  static async open(tables: Tables, limits: QueryLimits, workDir?: string): Promise<QueryDatabase> {
    const instance = await limitedInstance(limits, workDir, { threads: '2' });
    const connection = await instance.connect();
    const views: TableInfo[] = [];
    for (const [name, file] of Object.entries(tables)) views.push(await createView(connection, name, file));
    const files = Object.values(tables).filter((file) => typeof file === 'string');
    await connection.run(`SET allowed_paths = [${files.map(sqlString).join(', ')}]`);
    await connection.run('SET enable_external_access = false');
    // By default DuckDB rejects `x -> x + 1` and `n % 0`, and advises a SET that a query cannot run.
    await connection.run(
      "SET GLOBAL lambda_syntax = 'ENABLE_SINGLE_ARROW'; SET GLOBAL error_on_division_by_zero = false",
    );
    await connection.run("SET allowed_configs = ['streaming_buffer_size']");
    await connection.run('SET lock_configuration = true');
    connection.closeSync();
    return new QueryDatabase(instance, limits, views, files);
  }

  /**
   * Starts a query. Rows are fetched on demand. It fails with a {@link QueryError} if the query is rejected, times out,
   * or `signal` is aborted. A caller that stops reading early must call `rows.return()`.
   */
  async query(sql: string, signal: AbortSignal, timeoutMs = this.#limits.timeoutMs): Promise<RunningQuery> {
    const connection = await this.#instance.connect();
    const watchdog = new QueryWatchdog(connection, signal, timeoutMs);
    try {
      const { statement, warnings } = await this.#prepare(connection, sql);
      // DuckDB returns no row until this buffer is full. The setting exists only for each connection.
      await connection.run("SET streaming_buffer_size = '1MB'");
      watchdog.check();
      const result = await statement.stream();
      const first = await result.fetchChunk(); // A query that fails before its first rows fails before a response begins.
      const rows = rowsOf(result, first, connection, watchdog);
      await rows.next();
      return { columns: columnsOf(result), warnings, rows };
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
    if (sql.length > maxSqlLength) {
      throw new QueryError('QUERY_REFUSED', `the query has ${sql.length} characters, and the limit is ${maxSqlLength}`);
    }
    const statements = await connection.extractStatements(sql).catch((reason: Error) => {
      // For text without a statement, such as a comment, the driver fails while it reads an error that does not exist.
      const isEmpty = reason.message === 'Error in native callback';
      throw isEmpty ? new QueryError('QUERY_REFUSED', 'the query is empty: send one SELECT statement') : reason;
    });
    if (statements.count !== 1) {
      throw new QueryError('QUERY_REFUSED', `the query has ${statements.count} statements: send one SELECT statement`);
    }
    const nodes = await parseAllowed(connection, sql);
    assertOnlyTableFiles(nodes, this.files, this.tables);
    const warnings = warningsFor(nodes, this.tables);
    const statement = await statements.prepare(0).catch((reason: Error) => {
      const path = /^Permission Error: Cannot access file "(.*?)"/.exec(reason.message)?.[1];
      if (path !== undefined) throw fileError(path, this.tables);
      const missing = /Table with name (.*) does not exist/.exec(reason.message)?.[1]?.toLowerCase();
      const error = this.tables.find(({ name }) => name.toLowerCase() === missing)?.error;
      throw error === undefined ? reason : new QueryError('QUERY_REFUSED', error);
    });
    return { statement, warnings };
  }
}

async function* rowsOf(
  result: DuckDBResult,
  first: DuckDBDataChunk | null,
  connection: DuckDBConnection,
  watchdog: QueryWatchdog,
) {
  try {
    // `query` consumes this empty batch to start the generator. Otherwise `return()` would skip the `finally` block.
    yield [];
    for (let chunk = first; chunk !== null && chunk.rowCount > 0; chunk = await result.fetchChunk()) {
      watchdog.check();
      watchdog.pause(chunk.rowCount);
      yield rowsOfChunk(chunk);
      watchdog.resume();
      watchdog.check();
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
  const columns = chunk.convertColumns(toJson);
  return Array.from({ length: chunk.rowCount }, (_, row) => columns.map((column) => column[row] ?? null));
}

async function createView(connection: DuckDBConnection, name: string, file: string | Error): Promise<TableInfo> {
  if (typeof file !== 'string') return { name, columns: [], error: file.message };
  try {
    await connection.run(
      `CREATE VIEW ${sqlName(name)} AS FROM read_parquet(${sqlString(file)}, hive_partitioning = false)`,
    );
    const columns = columnsOf(await connection.run(`FROM ${sqlName(name)} LIMIT 0`));
    const warnings = await readWarnings(connection, name, file);
    return { name, columns, ...(warnings.length > 0 && { warnings }) };
  } catch (reason) {
    return {
      name,
      columns: [],
      error: `${name} cannot be read as Parquet: ${(reason as Error).message.split('\n')[0]}`,
    };
  }
}

function columnsOf(result: DuckDBResult): ResultColumn[] {
  const types = result.columnTypes();
  return result.columnNames().map((name, index) => ({ name, type: String(types[index]) }));
}
