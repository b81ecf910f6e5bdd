import { copyFileSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { queryConfig } from '../config.js';
import { QueryDatabase } from '../data/database.js';
import { ordersTable } from '../data/orders-table.js';
import { sqlName } from '../data/sql-text.js';
import { folderTables } from './folder-tables.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-files-'));
const folder = join(dir, 'files');
const SALES = 'name,zip,price\nZoë,01234,1.5\n"A\n""B""",99999,-2\n';
const EQUIVALENT = {
  "Ada's [1]": SALES,
  german: `\ufeff${SALES.replaceAll(',', ';').replace('.', ',').replaceAll('\n', '\r\n')}`,
  utf16: Buffer.from(`\ufeff${SALES.replaceAll(',', '\t')}`, 'utf16le'),
  classic: SALES.replaceAll('\n', '\r'),
  captioned: `Sales\n${SALES}`,
  padded: SALES.replaceAll(',', ', '),
  dated: `Sales,,March\n,,\n${SALES}`,
  described: `Account,1234,\nPeriod,March,\n\n${SALES}`,
  spaced: `  \n${SALES.replace('1.5\n', '1.5\n \t \n')} , , \n  `,
  titled: `Sales,,\r\n\n${SALES},,\n`,
};
const OTHERS = {
  ambiguous: 'a;b;c;d\n1.234;1,234;01/02/2024;12345678901234567890123\n',
  ragged: 'a,b\n1,2\n3,4,5\n6,7,8\n',
  unclosed: 'a,b\n1,"2\n3,4\n',
  prices: 'price\n1,5\n-2,25\n',
  declared: 'sep=;\na;b\nx;y\n',
  people: 'name\nSmith, Ada\nJones, Bob\n',
  unnamed: 'id,\n1,x\n2,y\n',
  grouped: 'Buyer,,Order\nname,zip,price\nAda,01234,1.5\n',
  gapped: 'a,b,c,\nu,v,w,\n\nx,y,z,note\n',
  headless: '1,Ada\n2,Bob\n',
  indexed: ',name,,n\n0,Ada,x,1\n',
  tabbed: 'a\tb\n1.234\t1.5\n',
  quoted: 'a,b\n5" disk,x\n \n"y""\n \nz",x\n',
  totalled: 'item,units,price\nanvil,2,5\nbell,3,7\nGrand Total:,5,\n,,\n',
  untotalled: 'item,units\nTotal,2\nTotal Recall,3\n',
  stray: Buffer.concat([Buffer.from(SALES), Buffer.from('Zoë,1,2\n', 'latin1')]),
  statement: '26 Feb 2026,Rent,500.25\n27 Feb 2026,Grocer,7.50\n',
  american: '"Feb 26, 2026",Rent,500.25\n"Feb 27, 2026",Grocer,7.50\n',
  undated: 'Rent,500.25\nGrocer,7.50\n',
  monthly: 'region,2024.01,2024.02\nNorth,1,2\n',
  timed: '2026-02-26 10:15,Rent,500.25\n2026-02-27 08:00,Grocer,7.50\n',
  payees: 'Rent,26.02.2026,"-1.500,25"\nGrocer,27.02.2026,"-7,50"\n',
  accounts: 'NL12,26 Feb 2026,500.25\nNL12,27 Feb 2026,7.50\n',
  daily: 'Region,01.02.26,02.02.26\nNorth,1,2\n',
  quantiles: 'Region,0.25,0.75\nNorth,1,2\n',
  yearly: 'Report,Sales by region,\n,,\nRegion,2023,2024\nNorth,10,20\nSouth,30,40\n',
  bank: 'Source,Statistics,\n\nUpdated,2026-04-15,\n\nRegion,Code,2023,2024,\nNorth,N,10,20,\nSouth,S,30,40,\n',
  tips: '10.50\n20.25\n',
  counts: '10\n20\n',
  fees: '\n$10.50\n$20.25\n',
  days: '26 Feb 2026\n27 Feb 2026\n',
  readers: 'ada@example.com\nbob@example.com\n',
  invoices: 'INV-999\nINV-1000\n',
  sessions: '3f2b8c1e-9a4d-4e7b-8c21-5d6f7a8b9c0d\na1c9e4f2-0b3d-4c5e-9f6a-7b8c9d0e1f2a\n',
  flags: 'TRUE\nFALSE\n',
  quarter: 'Q1 2026\n10\n20\n',
  twin: 'a\nx\n',
};
let database: QueryDatabase;

beforeAll(async () => {
  mkdirSync(folder);
  for (const [name, content] of Object.entries({ ...EQUIVALENT, ...OTHERS }))
    writeFileSync(join(folder, `${name}.csv`), content);
  copyFileSync(await ordersTable(dir, 3), join(folder, 'twin.parquet'));
  writeFileSync(join(folder, 'broken.parquet'), SALES);
  // The table "padded" must keep its name beside the workbook that it was exported from.
  for (const name of ['budget.xlsx', 'Old.XLS', 'Padded.xlsx']) writeFileSync(join(folder, name), 'PK');
  writeFileSync(join(dir, 'outside.csv'), SALES);
  symlinkSync(join(dir, 'outside.csv'), join(folder, 'link.csv'), 'junction');
  const config = queryConfig({ QUERY_DATA_DIR: dir, QUERY_FILES: folder });
  database = await QueryDatabase.open(await folderTables(config), config.limits);
});
afterAll(() => {
  database.close();
  rmSync(dir, { recursive: true, force: true });
});

async function all(sql: string, from = database): Promise<unknown[]> {
  const rows: unknown[] = [];
  for await (const batch of (await from.query(sql, new AbortController().signal)).rows) rows.push(...batch);
  return rows;
}

it.each(Object.keys(EQUIVALENT))('reads the same rows from %s', async (name) => {
  expect(await all(`SELECT name, zip, price FROM ${sqlName(name)}`)).toEqual([
    ['Zoë', '01234', 1.5],
    ['A\n"B"', '99999', -2],
  ]);
});

it('guesses neither ambiguous values nor an encoding', async () => {
  expect(await all('FROM ambiguous')).toEqual([['1.234', '1,234', '01/02/2024', '12345678901234567890123']]);
  expect(await all('FROM tabbed')).toEqual([['1.234', 1.5]]);
  await expect(all('FROM stray')).rejects.toThrow(/stray.csv, line 5: not valid UTF-8.*QUERY_FILES_ENCODING/);
});

it('reads a file in the named encoding, unless it has a byte order mark', async () => {
  const other = mkdtempSync(join(dir, 'other-'));
  writeFileSync(join(other, 'named.csv'), 'name\nJi\xf8\xed', 'latin1');
  writeFileSync(join(other, 'marked.csv'), '\ufeffname\nJiří');
  const config = queryConfig({ QUERY_DATA_DIR: dir, QUERY_FILES: other, QUERY_FILES_ENCODING: 'windows-1250' });
  const czech = await QueryDatabase.open(await folderTables(config), config.limits);
  const rows = await all('FROM named UNION ALL FROM marked', czech).finally(() => czech.close());
  expect(rows).toEqual([['Jiří'], ['Jiří']]);
});

it.each(['yearly', 'bank'])('skips the titles above the years of %s', async (name) => {
  expect(await all(`SELECT region FROM ${name} WHERE "2024" = 40`)).toEqual([['South']]);
});

it('reads one column of decimal commas, and a file that declares its separator', async () => {
  expect(await all('SELECT price FROM prices')).toEqual([[1.5], [-2.25]]);
  expect(await all('SELECT a, b FROM declared')).toEqual([['x', 'y']]);
});

it('takes a name with digits for the header of a single column', async () => {
  expect(await all('SELECT sum("Q1 2026") FROM quarter')).toEqual([['30']]);
});

it('takes months with a point for names', async () => {
  expect(await all('SELECT region FROM monthly')).toEqual([['North']]);
});

it('names the unnamed columns above a row of data', async () => {
  expect(await all('SELECT column1, column3 FROM indexed')).toEqual([['0', 'x']]);
});

it('does not take the rows above an empty one for a title', async () => {
  expect(await all('SELECT a FROM gapped')).toEqual([['u'], ['x']]);
});

it('converts a file again only after it has changed', async () => {
  const other = mkdtempSync(join(dir, 'other-'));
  const convertedAtMs = async (): Promise<number> => {
    const tables = await folderTables(queryConfig({ QUERY_DATA_DIR: dir, QUERY_FILES: other }));
    return statSync(tables['a'] as string).mtimeMs;
  };
  writeFileSync(join(other, 'a.csv'), 'a\n1');
  const first = await convertedAtMs();
  expect(await convertedAtMs()).toBe(first);
  writeFileSync(join(other, 'a.csv'), 'a\n2');
  expect(await convertedAtMs()).toBeGreaterThan(first);
});

it('joins a CSV and a Parquet file of the same name', async () => {
  expect(await all('SELECT a, count(order_id) FROM "twin.csv", "twin.parquet" GROUP BY 1')).toEqual([['x', '3']]);
});

it.each([
  ['ragged', /ragged.csv cannot be read: .*Line: 3.*Columns: 2 Found: 3/],
  ['unclosed', /Line: 2.*unterminated quote/],
  ['people', /row 2 could be the header or data/],
  ['unnamed', /row 2 could be the header or data/],
  ['grouped', /row 2 could be the header or data/],
  ['headless', /row 1 could be the header or data/],
  ['statement', /row 1 could be the header or data/],
  ['american', /row 1 could be the header or data/],
  ['undated', /row 1 could be the header or data/],
  ['timed', /row 1 could be the header or data/],
  ['payees', /row 1 could be the header or data/],
  ['accounts', /row 1 could be the header or data/],
  ['tips', /row 1 could be the header or data/],
  ['counts', /row 1 could be the header or data/],
  ['fees', /row 2 could be the header or data/],
  ['days', /row 1 could be the header or data/],
  ['readers', /row 1 could be the header or data/],
  ['invoices', /row 1 could be the header or data/],
  ['sessions', /row 1 could be the header or data/],
  ['flags', /row 1 could be the header or data/],
  ['broken', /cannot be read as Parquet/],
  ['budget', /budget.xlsx cannot be read: .*save each sheet as CSV/],
  ['old', /Old.XLS cannot be read: .*save each sheet as CSV/],
  ['link', /links and folders are not followed/],
])('names the reason why %s cannot be queried', async (name, reason) => {
  await expect(all(`SELECT count(*) FROM ${name}`)).rejects.toThrow(reason);
});

it.each(['../outside.csv', '../orders-3-v2.parquet', '../*.parquet'])('does not read %s', async (path) => {
  await expect(all(`FROM '${folder}/${path}'`)).rejects.toThrow('Permission Error');
});

it.each([
  ['SELECT * FROM quoted.csv', 'quoted'],
  ["FROM 'Quoted.CSV'", 'quoted'],
  ['FROM "quoted.csv"', 'quoted'],
  [`FROM '${folder}/quoted.csv'`, 'quoted'],
  [`FROM '${folder}/link.csv'`, 'link'],
  ["FROM read_parquet('twin.parquet')", 'twin.parquet'],
])('rejects %s with the name of the table', async (sql, table) => {
  await expect(all(sql)).rejects.toThrow(`a query cannot read files; use the table's name: FROM "${table}"`);
});

it('says where the tables are listed if a query names an unknown file', async () => {
  await expect(all('FROM unknown.csv')).rejects.toThrow('/tables lists');
});

it('keeps a line of spaces in a quoted field', async () => {
  expect(await all('SELECT a FROM quoted')).toEqual([['5" disk'], ['y"\n \nz']]);
});

it.each([
  ['SELECT max(t.B) FROM Ambiguous t', ['b']],
  ['FROM ambiguous ORDER BY c', ['c', 'a', 'b']],
  ['SELECT count(*) FROM ambiguous', []],
  ['SELECT b FROM tabbed', []],
])('%s warns about the columns %j', async (sql, columns) => {
  const { warnings, rows } = await database.query(sql, new AbortController().signal);
  await rows.return();
  expect(warnings.map((text) => /^column "(.)" of ambiguous is text/.exec(text)?.[1])).toEqual(columns);
});

it.each([
  ['SELECT sum(units) FROM totalled', [expect.stringMatching(/^column "units" .* "Grand Total:"/)]],
  ['SELECT item, price FROM totalled', []],
  ['FROM untotalled', []],
])('%s warns only if a row of totals is in its numbers', async (sql, expected) => {
  const { warnings, rows } = await database.query(sql, new AbortController().signal);
  await rows.return();
  expect(warnings).toEqual(expected);
});

it.each(['daily', 'quantiles'])('takes the dates or the numbers in the first row of %s as names', async (name) => {
  expect(await all(`SELECT Region FROM ${name}`)).toEqual(await all("SELECT 'North' AS Region"));
});
