import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { queryConfig } from '../config.js';
import { QueryDatabase } from '../data/database.js';
import { sqlString } from '../data/sql-text.js';
import { folderTables } from './folder-tables.js';

const sales = Array.from({ length: 500 }, (_, n) => `${n},${(n * 7.13 + 1).toFixed(2)},${n % 3 ? '' : n / 1_000}\n`);
/** The columns `a` and `b` of a file have different numbers of decimals, and `b` has gaps. */
const FILES = {
  ledger: 'id,a,b\n1,12.5,\n2,0.5,3.75\n3,-7.1,0.05\n4,100.0,\n',
  shifts: 'id,a,b\n1,7.5,1\n2,8.0,\n3,4.0,2\n4,4.5,3\n5,1.5,\n6,2.5,1\n',
  rates: 'id,a,b\n1,0.0825,19.9\n2,1.1034,\n3,0.5,1250000.5\n4,2,0.1\n',
  sales: `id,a,b\n${sales.join('')}`,
};
const EXPRESSIONS = [
  'a, b',
  'a + b, a - b',
  'a * b',
  'a / 3',
  'a % 2',
  'a * 1.19',
  'round(a * 1.075, 2)',
  'floor(a), ceil(a), abs(a)',
  'a::INTEGER',
  'a::VARCHAR',
  'a = 0.5, a > b',
  'a IN (0.54, 7.46, 2)',
  'a BETWEEN 0.51 AND 7.49',
  'coalesce(b, a)',
  'coalesce(b, 0.12345)',
  'nullif(a, 0.54)',
  'greatest(a, b), least(a, 3.14159)',
  'CASE WHEN b IS NULL THEN a ELSE b END',
  'if(a > 5, a * 0.975, a)',
  '[a, b]',
  'lag(a, 1, 0.125) OVER (ORDER BY id)',
  'sum(a) OVER (ORDER BY id)',
];
const AGGREGATES = [
  'sum(a), sum(b)',
  'avg(a)',
  'min(a), max(b)',
  'median(a)',
  'quantile_cont(a, 0.9)',
  'stddev(a)',
  'sum(a * b)',
  'sum(CASE WHEN a > 7 THEN a * 1.25 ELSE a END)',
  'sum(a * (1 - coalesce(b, 0.015)))',
  'sum(a::DECIMAL(18, 4))',
];
const QUERIES = [
  ...EXPRESSIONS.map((expression) => `SELECT ${expression} FROM $table ORDER BY id`),
  ...AGGREGATES.map((aggregate) => `SELECT ${aggregate} FROM $table`),
  'SELECT a FROM $table UNION ALL SELECT b FROM $table ORDER BY 1',
  'SELECT a FROM $table UNION SELECT a FROM ledger ORDER BY 1',
];

const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-answers-'));
const instance = await DuckDBInstance.create(':memory:', { threads: '1' });
const duckdb = await instance.connect();
let database: QueryDatabase;

beforeAll(async () => {
  const folder = join(dir, 'files');
  mkdirSync(folder);
  for (const [name, content] of Object.entries(FILES)) {
    const path = join(folder, `${name}.csv`);
    writeFileSync(path, content);
    await duckdb.run(`CREATE TABLE ${name} AS FROM read_csv(${sqlString(path)})`);
  }
  const config = queryConfig({ QUERY_DATA_DIR: dir, QUERY_FILES: folder });
  database = await QueryDatabase.open(await folderTables(config), config.limits);
});
afterAll(() => {
  database.close();
  duckdb.closeSync();
  instance.closeSync();
  rmSync(dir, { recursive: true, force: true });
});

describe.each(Object.keys(FILES))("the service gives the answer of DuckDB's read_csv for %s.csv", (table) => {
  it.each(QUERIES.map((query) => query.replaceAll('$table', table)))('%s', async (sql) => {
    const rows: unknown[] = [];
    for await (const batch of (await database.query(sql, new AbortController().signal)).rows) rows.push(...batch);
    expect(rows).toEqual((await duckdb.runAndReadAll(sql)).getRowsJson());
  });
});
