import { Readable } from 'node:stream';
import { create } from '@bufbuild/protobuf';
import { expect, it } from '@jest/globals';
import { QueryPageSchema } from '../gen/trunkline/query/v1/query_pb.js';
import { ROW_FORMATS } from './row-formats.js';
import { tablePage } from './table-page.js';

it.each([
  [14_321_950.629_999_993, '14321950.63'],
  [0.1 + 0.2, '0.3'],
  [-2 / 3, '-0.66666666666667'],
  [1e-9 / 3, '3.3333333333333e-10'],
  [99_999_999_999_999, '99999999999999'],
  [123_456_789_012_346, '1.2345678901235e+14'],
])('the page shows the DOUBLE %d as %s, and a download keeps every digit', async (value, text) => {
  const [columns, json] = [[{ name: 'total', type: 'DOUBLE' }], `[\n[${value}]\n]`];
  const page = create(QueryPageSchema, { columns, rowsJson: Buffer.from(json), rowCount: 1 });
  expect((await tablePage(Readable.from([page]), 0)).rows).toEqual([[text]]);
  expect(ROW_FORMATS.csv.rows(json, columns)).toBe(`${value}\r\n`);
  expect(ROW_FORMATS.json.rows(json)).toBe(`[${value}]\n`);
});

it.each([
  [1_234_567_890_123.45, '1234567890123.45'],
  [999_999_999_999_999, '999999999999999'],
  [-1.25e-7, '-0.000000125'],
  ['-1123456789012.3449', '-1123456789012.3449'],
])('the page and a download show the DECIMAL %j as %s', async (value, text) => {
  const [columns, json] = [[{ name: 'total', type: 'DECIMAL(38,12)' }], `[\n${JSON.stringify([value])}\n]`];
  const page = create(QueryPageSchema, { columns, rowsJson: Buffer.from(json), rowCount: 1 });
  expect((await tablePage(Readable.from([page]), 0)).rows).toEqual([[text]]);
  expect(ROW_FORMATS.csv.rows(json, columns)).toBe(`${text}\r\n`);
});
