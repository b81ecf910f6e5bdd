import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { DEFAULT_LIMITS } from '../config.js';
import { QueryDatabase } from './database.js';
import { ordersTable } from './orders-table.js';
import { QueryError } from './query-error.js';

describe('the query database', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-'));
  let database: QueryDatabase;
  const never = new AbortController().signal;

  beforeAll(async () => {
    const orders = await ordersTable(dir, 200_000);
    database = await QueryDatabase.open({ orders }, DEFAULT_LIMITS);
  });
  afterAll(() => {
    database.close();
    rmSync(dir, { recursive: true, force: true });
  });

  const all = async (sql: string, signal = never, timeMsMax = 60_000): Promise<unknown[]> => {
    const answer = await database.query(sql, signal, timeMsMax);
    const rows: unknown[] = [];
    for await (const some of answer.rows) rows.push(...some);
    return rows;
  };
  const refusal = async (sql: string, signal = never, timeMsMax?: number): Promise<QueryError> => {
    try {
      await all(sql, signal, timeMsMax);
    } catch (reason) {
      if (reason instanceof QueryError) return reason;
      throw reason;
    }
    throw new Error(`${sql} was run`);
  };

  it('answers with columns, types and every row', async () => {
    const answer = await database.query('SELECT order_id, country FROM orders ORDER BY order_id LIMIT 5000', never);
    expect(answer.columns).toEqual([
      { name: 'order_id', type: 'BIGINT' },
      { name: 'country', type: 'VARCHAR' },
    ]);
    let count = 0;
    for await (const rows of answer.rows) count += rows.length;
    expect(count).toBe(5000);
  });

  it.each([
    ['to write', "COPY orders TO '/tmp/out.csv'", /file system operations are disabled|only SELECT/],
    ['to read another file', "SELECT * FROM read_parquet('/elsewhere/other.parquet')", /Cannot access file/],
    ['to attach', "ATTACH '/tmp/other.db'", /ATTACH statement/],
    ['to change settings', 'SET threads = 64', /SET statement/],
    ['to install', 'INSTALL httpfs', /only SELECT/],
    ['to create', 'CREATE TABLE t AS SELECT 1', /CREATE statement/],
    ['to drop', 'DROP VIEW orders', /DROP statement/],
    ['two statements', 'SELECT 1; SELECT 2', /2 statements/],
    ['what does not parse', 'SELEC 1', /syntax error/],
    ['nothing', '  ', /empty/],
    ['what is too long', `SELECT '${'x'.repeat(10_000)}'`, /10,?000 are allowed/],
  ])('refuses %s', async (_what, sql, why) => {
    const error = await refusal(sql);
    expect(error.code).toBe('QUERY_REFUSED');
    expect(error.message).toMatch(why);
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
    expect(await refusal(sql)).toMatchObject({ code: 'QUERY_REFUSED', message: expect.stringContaining('allowed') });
    await all("SELECT 'private'");
    expect(await all('SELECT count(*)::int FROM duckdb_logs')).toEqual([[0]]);
  });

  it.each([
    ['FROM range(2), unnest([1, 2]) AS u, GENERATE_SERIES(1, 2)', 8],
    ["SELECT 'FROM enable_logging()', 1e400, 1e308 * 1.0 AS enable_logging -- checkpoint()", 1],
    ['DESCRIBE orders', 7],
    ["PRAGMA table_info('orders');", 7],
    ['SHOW TABLES', 1],
    ["FROM information_schema.tables WHERE table_name = 'orders'", 1],
  ])('allows %s', async (sql, rowCount) => {
    expect(await all(sql)).toHaveLength(rowCount);
  });

  it('reports a failure after the first rows', async () => {
    const error = await refusal("SELECT if(i < 399000, 'row', error('late')) FROM range(400000) AS t(i)");
    expect(error).toMatchObject({ code: 'QUERY_REFUSED', message: expect.stringMatching(/failed after \d+ rows/) });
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

  it('stops a query whose time is up', async () => {
    expect((await refusal(endless, never, 500)).code).toBe('QUERY_TIMED_OUT');
  });

  it('stops a query whose caller has gone before it began', async () => {
    const caller = new AbortController();
    const refused = refusal(endless, caller.signal);
    caller.abort();
    expect((await refused).code).toBe('QUERY_CANCELLED');
  });

  it('stops a query whose caller goes while rows are read', async () => {
    const caller = new AbortController();
    const answer = await database.query('SELECT * FROM orders', caller.signal);
    await answer.rows.next();
    caller.abort();
    await expect(answer.rows.next()).rejects.toMatchObject({ code: 'QUERY_CANCELLED' });
  });
});
