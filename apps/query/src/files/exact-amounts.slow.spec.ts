import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { queryConfig } from '../config.js';
import { QueryDatabase } from '../data/database.js';
import { folderTables } from './folder-tables.js';

const amount = (cents: number) => (cents / 100).toFixed(2);
/** Each invoice is paid in three parts, and every hundredth lacks one cent. */
const payments = Array.from({ length: 1_000 }, (_, invoice) => {
  const parts = [1_010 + invoice * 7, 2_020 + invoice * 13, 333 + invoice];
  const total = parts.reduce((sum, part) => sum + part) + (invoice % 100 === 0 ? 1 : 0);
  return parts.map((part) => `${invoice},${amount(total)},${amount(part)}\n`).join('');
});
/** The columns `a` and `b` of a file have different numbers of decimals, and `b` has gaps. */
const FILES = {
  ledger: 'id,a,b\n1,12.5,\n2,0.5,3.75\n3,-7.1,0.05\n4,100.0,\n',
  shifts: 'id,a,b\n1,7.5,1\n2,8.0,\n3,4.0,2\n4,4.5,3\n5,1.5,\n6,2.5,1\n',
  rates: 'id,a,b\n1,0.0825,19.9\n2,1.1034,\n3,0.5,1250000.5\n4,2,0.1\n',
  balanced: 'id,a\n1,0.10\n2,0.20\n3,-0.30\n',
  large: 'id,a\n1,999999999999.9999\n2,123456789012.345\n',
  prices: `id,a\n${'1,19.99\n'.repeat(5_000)}`,
  payments: `invoice,total,paid\n${payments.join('')}`,
};

const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-amounts-'));
let database: QueryDatabase;

beforeAll(async () => {
  const folder = join(dir, 'files');
  mkdirSync(folder);
  for (const [name, content] of Object.entries(FILES)) writeFileSync(join(folder, `${name}.csv`), content);
  const config = queryConfig({ QUERY_DATA_DIR: dir, QUERY_FILES: folder });
  database = await QueryDatabase.open(await folderTables(config), config.limits);
});
afterAll(() => {
  database.close();
  rmSync(dir, { recursive: true, force: true });
});

async function valuesOf(query: string): Promise<unknown[]> {
  const values: unknown[] = [];
  const { rows } = await database.query(`SELECT ${query}`, new AbortController().signal);
  for await (const batch of rows) values.push(...batch.flat());
  return values;
}

/** Binary floating point gets these wrong. */
const SUMS_AND_COMPARISONS: [string, unknown[]][] = [
  ['count(*) FROM (SELECT 1 FROM payments GROUP BY invoice, total HAVING sum(paid) < total)', ['10']],
  ['sum(a), sum(a) = 0 FROM balanced', [0, true]],
  ['sum(a) OVER (ORDER BY id) FROM balanced ORDER BY id', [0.1, 0.3, 0]],
  ['a + 0.2 = 0.3, a * 3 FROM balanced WHERE id = 1', [true, 0.3]],
  ['a % 0.1 FROM balanced WHERE id = 3', [0]],
  ['sum(a), sum(a * 1.19) FROM prices', [99_950, 118_940.5]],
  ['a + b, a - b, a * b FROM ledger WHERE id = 3', [-7.05, -7.15, -0.355]],
  ['sum(a * b) FROM rates', [625_002.091_75]],
  ['sum(a * (1 - coalesce(b, 0.015))) FROM ledger', [102.6925]],
  ['a = 0.5, a > b, abs(a - b) FROM ledger WHERE id = 2', [true, false, 3.25]],
  ['min(a), max(b), sum(b), sum(a::DECIMAL(18, 4)) FROM rates', [0.0825, 1_250_000.5, 1_250_020.5, 3.6859]],
  ['sum(a) FROM large', ['1123456789012.3449']],
];
/** A DECIMAL with only the decimals of its column rounds these, or overflows. */
const MIXED_SCALES: [string, unknown[]][] = [
  ['coalesce(b, a) FROM ledger ORDER BY id', [12.5, 3.75, 0.05, 100]],
  ['coalesce(b, 0.12345) FROM ledger WHERE id = 1', [0.12345]],
  ['CASE WHEN b IS NULL THEN a ELSE b END FROM ledger ORDER BY id', [12.5, 3.75, 0.05, 100]],
  ['CASE WHEN sum(b) > 0 THEN sum(b) ELSE sum(a) END FROM ledger WHERE id = 2', [3.75]],
  ['coalesce(sum(b), sum(a)), coalesce(sum(b), sum(id)) FROM ledger WHERE id = 2', [3.75, 3.75]],
  ['sum(a) FROM ledger UNION ALL SELECT sum(a) FROM rates ORDER BY 1', [3.6859, 105.9]],
  ['sum(a) FROM rates UNION ALL SELECT sum(id) FROM rates ORDER BY 1', [3.6859, 10]],
  ['a FROM ledger UNION SELECT b FROM ledger ORDER BY 1', [-7.1, 0.05, 0.5, 3.75, 12.5, 100, null]],
  ['greatest(a, b), least(b, 3.14159), [a, b] FROM ledger WHERE id = 2', [3.75, 3.14159, [0.5, 3.75]]],
  ['if(a > 5, a * 0.975, a) FROM ledger WHERE id <= 2 ORDER BY id', [12.1875, 0.5]],
  ['lag(a, 1, 0.125) OVER (ORDER BY id) FROM ledger ORDER BY id', [0.125, 12.5, 0.5, -7.1]],
  ['a IN (0.54, 7.46), a BETWEEN 0.51 AND 7.49, nullif(a, 0.54) FROM ledger WHERE id = 2', [false, false, 0.5]],
  ['median(a), quantile_cont(a, 0.75) FROM shifts', [4.25, 6.75]],
  ['sum(CASE WHEN a > 7 THEN a * 1.25 ELSE a END) FROM shifts', [31.875]],
  ['coalesce(b, a), greatest(a, b), a / b FROM shifts WHERE id IN (2, 4) ORDER BY id', [8, 8, null, 3, 4.5, 1.5]],
  ['a / 3 FROM ledger WHERE id = 2', [0.5 / 3]],
  ['quantile_cont(a, 0.9) FROM rates', [1.731_02]],
  ['stddev(a) FROM shifts', [expect.closeTo(Math.sqrt(103 / 15), 12)]],
  ['median(a), avg(a) FROM rates', [0.8017, 0.921475]],
  ['a / 8, round(a * 1.075, 2), floor(a), ceil(a) FROM ledger WHERE id = 1', [1.5625, 13.44, 12, 13]],
  ['b * b, b * b * b FROM rates WHERE id = 3', [1_562_501_250_000.25, '1953127343750937500.125']],
];

it.each([...SUMS_AND_COMPARISONS, ...MIXED_SCALES])('SELECT %s is exact', async (query, values) => {
  expect(await valuesOf(query)).toEqual(values);
});

it('has the limits that the README names', async () => {
  expect(await valuesOf('a::VARCHAR FROM ledger WHERE id = 1')).toEqual(['12.500000']);
  expect(await valuesOf('a::INTEGER FROM ledger ORDER BY id')).toEqual([13, 1, -7, 100]);
  expect(await valuesOf('quantile_cont(a, 0.333) FROM rates')).toEqual([0.499_582]);
  expect(await valuesOf('coalesce(sum(a * a), sum(a)) FROM rates')).toEqual([5.474_298]);
  await expect(valuesOf('b * b * b * b FROM rates WHERE id = 3')).rejects.toThrow(/Overflow|Out of Range/);
  expect(await valuesOf('b::DOUBLE * b * b * b FROM rates WHERE id = 3')).toEqual([expect.any(Number)]);
});

it.each<[string, unknown]>([
  ['100.00', 100],
  ['100::DECIMAL(9, 0)', 100],
  ['-9999999999999.99', -9_999_999_999_999.99],
  ['-99999999999999.99', '-99999999999999.99'],
  ['1000000000000000.000', '1000000000000000'],
  ['0.000000123456789012345', 1.234_567_890_123_45e-7],
  ['{ net: [1.50, NULL] }', { net: [1.5, null] }],
])('the DECIMAL %s is %j in JSON', async (literal, json) => {
  expect(await valuesOf(literal)).toEqual([json]);
});
