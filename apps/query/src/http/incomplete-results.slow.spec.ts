import 'reflect-metadata';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { create } from '@bufbuild/protobuf';
import { ValidationPipe } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { embedded } from 'trunkline/embedded';
import { Bus, proto, queue } from 'trunkline';
import { createTestBus } from 'trunkline/testing';
import { until } from '@trunkline/test-support';
import { AppModule } from '../app.module.js';
import { queryConfig } from '../config.js';
import { QueryJobSchema } from '../gen/trunkline/query/v1/query_pb.js';
import { QueryResults } from '../jobs/query-results.js';
import type { QueryJobDto } from './queries.controller.js';

const MAX_ROWS = 100_000;
const FAILS_LATE = `SELECT if(i < ${MAX_ROWS - 1}, 'row', error('late')) FROM range(${MAX_ROWS}) AS t(i)`;
const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-incomplete-'));
let app: NestFastifyApplication;

beforeAll(async () => {
  const bus = await createTestBus({ engine: embedded({ memory: true }) });
  const config = queryConfig({ QUERY_DATA_DIR: dir, QUERY_ROWS: '10', QUERY_ROWS_MAX: String(MAX_ROWS) });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  app.useGlobalPipes(new ValidationPipe({ transform: true }));
  await app.listen(0, '127.0.0.1');
});
afterAll(async () => {
  await app.close();
  rmSync(dir, { recursive: true, force: true });
});

async function stream(path: string) {
  const response = await fetch(`${await app.getUrl()}${path}`);
  let text = '';
  let isComplete = true;
  try {
    for await (const chunk of response.body!) text += Buffer.from(chunk).toString();
  } catch {
    isComplete = false;
  }
  const lines = text.trimEnd().split('\n');
  return { isComplete, rowCount: lines.length - 1, last: lines.at(-1) };
}
const query = (sql: string, more = '') => stream(`/query?stream=true&sql=${encodeURIComponent(sql)}${more}`);

async function job(sql: string): Promise<QueryJobDto> {
  const { id } = (await app.inject({ method: 'POST', url: '/queries', payload: { sql } })).json();
  return await until('the job ends', async () => {
    const state: QueryJobDto = (await app.inject(`/queries/${id}`)).json();
    return ['DONE', 'FAILED'].includes(state.step) && state;
  });
}

it.each([
  ['fails after its first rows', FAILS_LATE, 'QUERY_REFUSED'],
  ['has more rows than QUERY_ROWS_MAX', `FROM range(${MAX_ROWS + 1})`, 'QUERY_TOO_LARGE'],
])('a query that %s is an error, as a stream and as a job', async (_, sql, code) => {
  expect(await job(sql)).toMatchObject({ step: 'FAILED', error: expect.stringContaining(code) });
  expect(await query(sql)).toMatchObject({ isComplete: false, last: expect.stringContaining(code) });
  expect(await query(sql, '&format=csv')).toMatchObject({
    isComplete: false,
    last: expect.stringContaining(`error: ${code}`),
  });
});

it('a stream may end at exactly QUERY_ROWS_MAX, or at the number of rows that was requested', async () => {
  expect(await query(`FROM range(${MAX_ROWS})`)).toMatchObject({ isComplete: true, rowCount: MAX_ROWS });
  expect(await query(`FROM range(${MAX_ROWS + 1})`, '&rows=3')).toMatchObject({ isComplete: true, rowCount: 3 });
});

it('a job keeps a row that is larger than an item of output, and every read returns the same rows', async () => {
  const { id } = await job(`SELECT random(), repeat('é,', if(i = 1, 300000, 1)) FROM range(3) AS t(i)`);
  const read = async () => (await fetch(`${await app.getUrl()}/queries/${id}/rows`)).text();
  const text = await read();
  const [, ...rows] = text.trimEnd().split('\n');
  expect(rows.map((row) => JSON.parse(row)[1])).toEqual(['é,', 'é,'.repeat(300_000), 'é,']);
  expect(await read()).toBe(text);
});

it('a job without rows has only its columns', async () => {
  const { id } = await job('FROM range(0)');
  expect(await stream(`/queries/${id}/rows`)).toEqual({
    isComplete: true,
    rowCount: 0,
    last: '[{"name":"range","type":"BIGINT"}]',
  });
});

it.each([
  ['ends with its last row', `FROM range(${MAX_ROWS})`, { isComplete: true, rowCount: MAX_ROWS }],
  ['reports a late failure', FAILS_LATE, { isComplete: false, last: expect.stringContaining('QUERY_REFUSED') }],
])('following a job that has not started %s', async (_, sql, expected) => {
  const worker = app.get(Bus).handler('work query.jobs')!;
  worker.pause();
  const { id } = (await app.inject({ method: 'POST', url: '/queries', payload: { sql } })).json();
  expect((await app.inject(`/queries/${id}/rows`)).statusCode).toBe(409);
  const read = jest.spyOn(app.get(QueryResults), 'read');
  const followed = stream(`/queries/${id}/rows?follow=true`);
  await until('the reader is waiting', () => read.mock.calls.length > 0);
  read.mockRestore();
  worker.resume();
  expect(await followed).toMatchObject(expected);
});

it('runs a job whose sender set no job id, and lists it once', async () => {
  const job = { id: 'plain', caller: 'old', sql: 'FROM range(3)' };
  await app.get(Bus).enqueue(queue('query.jobs', proto(QueryJobSchema)), create(QueryJobSchema, job), { key: 'old' });
  await until('it is done', async () => (await app.inject('/queries/plain')).json().step === 'DONE');
  expect(await stream('/queries/plain/rows')).toMatchObject({ isComplete: true, rowCount: 3 });
  const listed: QueryJobDto[] = (await app.inject('/queries')).json();
  expect(listed.filter(({ caller }) => caller === 'old' || caller === '')).toMatchObject([job]);
});
