import { existsSync, mkdirSync, mkdtempSync, copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { DEFAULT_LIMITS } from '../config.js';
import { QueryDatabase } from './database.js';
import { ordersTable } from './orders-table.js';
import { QueryError } from './query-error.js';

describe('the query database', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-'));
  const spill = join(dir, 'spill');
  let database: QueryDatabase;
  const never = new AbortController().signal;

  beforeAll(async () => {
    const orders = await ordersTable(dir, 200_000);
    database = await QueryDatabase.open({ orders }, DEFAULT_LIMITS, dir);
    mkdirSync(spill);
    copyFileSync(orders, join(spill, 'rows.parquet'));
    writeFileSync(join(spill, 'rows.csv'), 'secret\n1\n');
  });
  afterAll(() => {
    database.close();
    rmSync(dir, { recursive: true, force: true });
  });

  const all = async (sql: string, signal = never, timeoutMs = 60_000): Promise<unknown[]> => {
    const result = await database.query(sql, signal, timeoutMs);
    const rows: unknown[] = [];
    for await (const batch of result.rows) rows.push(...batch);
    return rows;
  };
  const errorOf = async (sql: string, signal = never, timeoutMs?: number): Promise<QueryError> => {
    try {
      await all(sql, signal, timeoutMs);
    } catch (reason) {
      if (reason instanceof QueryError) return reason;
      throw reason;
    }
    throw new Error(`${sql} was run`);
  };

  it('returns the columns, their types and every row', async () => {
    const result = await database.query('SELECT order_id, country FROM orders ORDER BY order_id LIMIT 5000', never);
    expect(result.columns).toEqual([
      { name: 'order_id', type: 'BIGINT' },
      { name: 'country', type: 'VARCHAR' },
    ]);
    let count = 0;
    for await (const rows of result.rows) count += rows.length;
    expect(count).toBe(5000);
  });

  it.each([
    ['writing a file', "COPY orders TO '/tmp/out.csv'", /file system operations are disabled|only SELECT/],
    ['reading another file', "SELECT * FROM read_parquet('/elsewhere/other.parquet')", /Cannot access file/],
    ['attaching a database', "ATTACH '/tmp/other.db'", /ATTACH statement/],
    ['changing a setting', 'SET threads = 64', /SET statement/],
    ['installing an extension', 'INSTALL httpfs', /only SELECT/],
    ['creating a table', 'CREATE TABLE t AS SELECT 1', /CREATE statement/],
    ['dropping a view', 'DROP VIEW orders', /DROP statement/],
    ['two statements', 'SELECT 1; SELECT 2', /2 statements/],
    ['a PIVOT without its values', 'PIVOT orders ON product USING sum(amount)', /ON product IN \(/],
    ['a syntax error', 'SELEC 1', /syntax error/],
    ['an empty query', '  ', /empty/],
    ['a line comment alone', '-- SELECT 1', /the query is empty/],
    ['a block comment alone', '/* SELECT /* 1 */ */;', /the query is empty/],
    ['an oversized query', `SELECT '${'x'.repeat(10_000)}'`, /the limit is 10,?000/],
  ])('rejects %s', async (_what, sql, message) => {
    const error = await errorOf(sql);
    expect(error.code).toBe('QUERY_REFUSED');
    expect(error.message).toMatch(message);
  });

  it.each([
    'SELECT * FROM enable_logging()',
    'FROM system.main."Enable_Logging"()',
    'WITH hidden AS (FROM enable_logging()) SELECT 1 FROM orders WHERE EXISTS (FROM hidden)',
    'FROM range((SELECT count(*) FROM enable_logging()))',
    'DESCRIBE FROM enable_logging()',
    "FROM query('FROM enable_logging()')",
    "FROM json_execute_serialized_sql(json_serialize_sql('FROM enable_logging()'))",
    "SELECT json_serialize_plan('FROM enable_logging()')",
    'EXPLAIN FROM enable_logging()',
    'CALL enable_logging()',
    'FROM enable_profiling()',
    'FROM checkpoint()',
    'FROM duckdb_logs()',
  ])('rejects %s before it takes effect', async (sql) => {
    expect(await errorOf(sql)).toMatchObject({ code: 'QUERY_REFUSED', message: expect.stringContaining('allowed') });
    await all("SELECT 'private'");
    expect(await all('SELECT count(*)::int FROM duckdb_logs')).toEqual([[0]]);
  });

  it.each([
    ['FROM range(2), unnest([1, 2]) AS u, GENERATE_SERIES(1, 2)', 8],
    ["SELECT 'FROM enable_logging()', 1e400, 1e308 * 1.0 AS enable_logging -- checkpoint()", 1],
    ['WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 3) FROM n UNION SELECT 4', 4],
    ['SELECT list_transform([1, 2], x -> x + 1)', 1],
    ['FROM range(2) WHERE 1 % range IS NULL', 1],
    ['DESCRIBE orders', 7],
    ["PIVOT orders ON product IN ('anvil', 'bell') USING sum(amount) GROUP BY country", 7],
    ['WITH "in/out" AS (SELECT 1) FROM "in/out", memory.main.orders LIMIT 1', 1],
    ["PRAGMA table_info('orders');", 7],
    ['SHOW TABLES', 1],
    ["FROM information_schema.tables WHERE table_name = 'orders'", 1],
  ])('allows %s', async (sql, rowCount) => {
    expect(await all(sql)).toHaveLength(rowCount);
  });

  it.each([
    "FROM 'SPILL/rows.csv'",
    'FROM "SPILL/rows".csv',
    'FROM "SPILL/rows".a.b.c.csv',
    "DESCRIBE 'SPILL/*.csv'",
    "SUMMARIZE 'SPILL/rows.csv'",
    "SELECT (FROM 'SPILL/rows.csv')",
    "PIVOT 'SPILL/rows.csv' ON secret IN (1)",
    "FROM Read_Parquet('SPILL/rows.parquet')",
    "FROM parquet_scan(['SPILL/../orders-200000-v2.parquet', 'SPILL/rows.parquet'])",
    "FROM parquet_schema(current_setting('temp_directory') || '/rows.parquet')",
    "FROM (SELECT 'SPILL/rows.parquet' AS path), parquet_metadata(path)",
    'FROM read_parquet("SPILL/rows.parquet")',
    "FROM read_parquet(ARRAY['file://SPILL/' || 'rows.parquet'])",
  ])('does not let %s read its temporary directory', async (sql) => {
    expect((await errorOf(sql.replaceAll('SPILL', spill))).message).toMatch(/Cannot access file|computed path/);
  });

  it.each([
    "WITH x AS (COPY (SELECT 1) TO 'SPILL/written.csv') FROM x",
    "SELECT (WITH x AS (COPY (SELECT 1) TO 'SPILL/written.csv') SELECT 1)",
    'WITH x AS (DELETE FROM orders RETURNING *) FROM x',
  ])('rejects the statement inside %s', async (sql) => {
    expect((await errorOf(sql.replace('SPILL', spill))).message).toMatch(/only SELECT is allowed/);
    expect(existsSync(join(spill, 'written.csv'))).toBe(false);
  });

  it('does not take a named argument for the path', async () => {
    const sql = `FROM read_parquet(filename := '${join(dir, 'orders-200000-v2.parquet')}', '${spill}/rows.parquet')`;
    expect((await errorOf(sql)).message).toMatch(/Cannot access file/);
  });

  it('lets a query name the file of a table', async () => {
    const file = join(dir, 'orders-200000-v2.parquet');
    expect(await all(`FROM '${file}', parquet_schema(['${file}']) LIMIT 1`)).toHaveLength(1);
  });

  it.each([
    '"DIR/orders-200000-v2.parquet"',
    "ARRAY['DIR/orders-200000-v2.parquet']",
    "'DIR/orders-200000-v2.parquet'::VARCHAR",
    "'DIR/orders-200000-v2.parquet'::text",
    "'DIR/' || 'orders-200000-v2.parquet'",
    "concat('DIR', '/', 'orders-200000-v2.parquet')",
    "'file://DIR/orders-200000-v2.parquet'",
    "'~/FROM_HOME/orders-200000-v2.parquet'",
  ])('lets read_parquet name the file of a table as %s', async (argument) => {
    const path = argument.replace('DIR', dir).replace('FROM_HOME', relative(homedir(), dir));
    expect(await all(`FROM read_parquet(${path}) LIMIT 1`)).toHaveLength(1);
  });

  it.each(['read_parquet', 'parquet_scan', 'parquet_schema', 'parquet_metadata'])(
    'does not let %s take its path from a column that is named like the file of a table',
    async (reader) => {
      const column = `"${join(dir, 'orders-200000-v2.parquet')}"`;
      const select = `SELECT '${spill}/rows.parquet' AS ${column}`;
      for (const sql of [
        `FROM (${select}), ${reader}(${column})`,
        `${select}, (SELECT count(*) FROM ${reader}(${column}))`,
      ])
        expect((await errorOf(sql)).message).toMatch(/lateral|computed path/);
    },
  );

  it.each(['list_value', 'concat'])('does not overlook the first argument of a chained %s', async (name) => {
    const file = join(dir, 'orders-200000-v2.parquet');
    const sql = `FROM (SELECT '${spill}/rows.parquet' AS path), parquet_metadata(path.${name}('${file}'))`;
    expect((await errorOf(sql)).message).toMatch(/computed path|column "path" was not found/);
  });

  it('reports running out of memory as QUERY_REFUSED, and names the variable', async () => {
    const small = await QueryDatabase.open({}, { ...DEFAULT_LIMITS, maxMemoryBytes: 16_000_000 });
    await expect(small.query('SELECT len(list(range)) FROM range(50000000)', never)).rejects.toMatchObject({
      code: 'QUERY_REFUSED',
      message: expect.stringContaining('QUERY_MEMORY_MAX'),
    });
    small.close();
  });

  it('reports a failure after the first rows', async () => {
    const error = await errorOf("SELECT if(i < 399000, 'row', error('late')) FROM range(400000) AS t(i)");
    expect(error).toMatchObject({
      code: 'QUERY_REFUSED',
      message: expect.stringContaining('Invalid Input Error: late'),
    });
  });

  it('reports a cancellation while DuckDB searches for more rows', async () => {
    const caller = new AbortController();
    const sql = 'SELECT i FROM range(1_000_000_000_000) AS t(i) WHERE i % 1_000_000_000_000 < 400_000';
    const { rows } = await database.query(sql, caller.signal);
    const read = async (): Promise<void> => {
      await rows.next();
      const whenRowsStop = setTimeout(() => caller.abort(), 100);
      for await (const _ of rows) whenRowsStop.refresh();
    };
    await expect(read()).rejects.toMatchObject({ code: 'QUERY_CANCELLED' });
  });

  const endless = 'SELECT count(*) FROM orders a, orders b WHERE a.amount < b.amount';

  it.each([endless, 'SELECT sleep_ms(600_000)'])('stops %s at its time limit', async (sql) => {
    expect((await errorOf(sql, never, 500)).code).toBe('QUERY_TIMED_OUT');
  });

  it('does not count the time that it waits for its reader', async () => {
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] });
    try {
      let count = 0;
      for await (const batch of (await database.query('FROM range(5000)', never)).rows) {
        count += batch.length;
        jest.advanceTimersByTime(DEFAULT_LIMITS.timeoutMs);
      }
      expect(count).toBe(5000);
    } finally {
      jest.useRealTimers();
    }
  });

  it.each([
    ['lets a slow query finish while it yields many rows', 'true', 'finished'],
    ['adds up the time of batches with few rows', 'hash(range) % 10 = 0', 'QUERY_TIMED_OUT'],
  ])('%s', async (_, filter, outcome) => {
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] });
    const read = async (): Promise<string> => {
      const { rows } = await database.query(`FROM range(50_000) WHERE ${filter}`, never, 1_000);
      for (;;) {
        const next = rows.next();
        jest.advanceTimersByTime(300);
        if ((await next).done === true) return 'finished';
      }
    };
    const result = await read().catch(({ code }: QueryError) => code);
    jest.useRealTimers();
    expect(result).toBe(outcome);
  });

  it('stops a query that is cancelled before it starts', async () => {
    const caller = new AbortController();
    const failure = errorOf(endless, caller.signal);
    caller.abort();
    expect((await failure).code).toBe('QUERY_CANCELLED');
  });

  it('stops a query that is cancelled while its rows are read', async () => {
    const caller = new AbortController();
    const result = await database.query('SELECT * FROM orders', caller.signal);
    await result.rows.next();
    caller.abort();
    await expect(result.rows.next()).rejects.toMatchObject({ code: 'QUERY_CANCELLED' });
  });
});
