import { DuckDBInstance } from '@duckdb/node-api';
import { afterAll, expect, it } from '@jest/globals';
import { sqlName, sqlString } from '../data/sql-text.js';
import { typedColumn } from './column-types.js';

const instance = await DuckDBInstance.create(':memory:', { threads: '1' });
const connection = await instance.connect();
afterAll(() => {
  connection.closeSync();
  instance.closeSync();
});

async function read(cells: string, name = 'amount') {
  const source = `unnest(string_split(${sqlString(cells)}, '|')) AS cells(${sqlName(name)})`;
  const { sql, warning } = await typedColumn(connection, source, name, ',');
  const values = (await connection.runAndReadAll(`SELECT ${sql} FROM ${source}`)).getRowsJS().flat();
  return { values, warning };
}

it.each([
  ['999999999999.9999|-.5|+7|NA', 'DECIMAL(24,6)'],
  ['999.999.999.999,99|1,5', 'DECIMAL(24,6)'],
  ['12.500000|0.123400', 'DECIMAL(24,6)'],
  ['4|1,3|2,10', 'DECIMAL(24,6)'],
  ['1.5|1000000000000.5', 'DOUBLE'],
  ['1.5|0.12345', 'DOUBLE'],
  ['1.5|1.5e3', 'DOUBLE'],
  ['1.5|-Inf', 'DOUBLE'],
])('reads %s as %s', async (cells, type) => {
  const source = `unnest(string_split(${sqlString(cells)}, '|')) AS cells(amount)`;
  const { sql } = await typedColumn(connection, source, 'amount', ',');
  expect(String((await connection.runAndReadAll(`SELECT ${sql} FROM ${source}`)).columnType(0))).toBe(type);
});

it.each<[string, unknown[]]>([
  ['1.234,50|99,90|1.000', [1234.5, 99.9, 1000]],
  ['1,234.50|99.90|1,000', [1234.5, 99.9, 1000]],
  ["1'234.5|.5|-.25|+1.5E3|\u22122", [1234.5, 0.5, -0.25, 1500, -2]],
  ['1\u202f234,5|7', [1234.5, 7]],
  ['1,234,567|1,234|5', [1234567n, 1234n, 5n]],
  ['1.234.567|1.234', [1234567n, 1234n]],
  ['NA|10| n/a |.|+9', [null, 10n, null, null, 9n]],
  ['1.10|2.25', [1.1, 2.25]],
  ['10.10|5.5|3', [10.1, 5.5, 3]],
  ['10.10|10.5|3.75', [10.1, 10.5, 3.75]],
  ['4.50|4.5', [4.5, 4.5]],
  ['1,50|2,05', [1.5, 2.05]],
])('reads %s as numbers', async (cells, values) => {
  expect(await read(cells)).toEqual({ values });
});

it.each(['NA|EU', '12 Main Street|5 High Road', '01234|99999', '+4930123456|+4930654321'])(
  'keeps %s as text',
  async (cells) => {
    expect(await read(cells)).toEqual({ values: cells.split('|') });
  },
);

it.each([
  ['5|1,234', '"1,234" could have decimals'],
  ['1.234|1,234', '"1.234" could have decimals'],
  ['1.5|2,5', '"2,5"'],
  ['31 Jan 2024|March 1, 2024', '"31 Jan'],
  ['$9|$10', '"$9"'],
  ['5 days|10 days', '"5 days"'],
  ['9 km/h|100 km/h', '"9 km/h"'],
  ['Rs. 900|Rs. 1000', '"Rs. 900"'],
  ['９|１０', '"９"'],
  ['2024-01-02T10:00:00+02:00|2024-01-02T09:00:00+00:00', '"2024-01-02T10'],
  ['9|<5|10', '"<5"'],
  ['unknown|unknown|unknown|9|10', '"unknown"'],
  ['9|12345678901234567890123', '"123456'],
  ['192.168.100.200', '"192.'],
])('keeps %s as text, with a warning', async (cells, cause) => {
  expect(await read(cells)).toEqual({ values: cells.split('|'), warning: expect.stringContaining(cause) });
});

it('warns that quoted numbers with a comma may be choices', async () => {
  expect(await read('4|1,3|2,10')).toEqual({ values: [4, 1.3, 2.1], warning: expect.stringContaining('"1,3"') });
  expect((await read('4|1, 3|2, 10')).values).toEqual(['4', '1, 3', '2, 10']);
});

it('keeps versions apart, or warns that it cannot recognize them', async () => {
  expect((await read('1.1|1.10', 'appVersion')).values).toEqual(['1.1', '1.10']);
  expect(await read('1.9|1.10', 'conversion')).toEqual({
    values: [1.9, 1.1],
    warning: expect.stringContaining('"1.10"'),
  });
});
