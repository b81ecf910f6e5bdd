import 'reflect-metadata';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { until } from '@trunkline/test-support';
import { AppModule } from '../app.module.js';
import { queryConfig } from '../config.js';
import type { QueryJobDto } from './queries.controller.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-page-'));
let app: NestFastifyApplication;

beforeAll(async () => {
  const bus = await createTestBus({ engine: embedded({ memory: true }) });
  const config = queryConfig({
    QUERY_DATA_DIR: dir,
    QUERY_ROWS: '1000',
    QUERY_PUBLIC_URL: 'https://queries.example',
    QUERY_ALLOWED_HOSTS: 'query',
  });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  await app.listen(0, '127.0.0.1');
});
afterAll(async () => {
  await app.close();
  rmSync(dir, { recursive: true, force: true });
});

it('serves a page with every element that its script fills', async () => {
  const { statusCode, headers, body } = await app.inject('/');
  expect([statusCode, headers['content-type']]).toEqual([200, 'text/html; charset=utf-8']);
  const [, script = ''] = /<script src="(.+?)"/.exec(body) ?? [];
  const { body: code } = await app.inject(script);
  const filled = [...code.matchAll(/byId\('(\w+)'\)/g)].map(([, id]) => id);
  expect(filled).toContain('jobs');
  const ids = [...body.matchAll(/ id="(\w+)"/g)].map(([, id]) => id);
  expect(ids).toEqual(expect.arrayContaining(filled));
});

it('runs the page’s example queries, and reports their states and rows', async () => {
  const page = (await app.inject('/')).body;
  const [short = '', many = '', endless = ''] = [...page.matchAll(/data-sql="(.+?)"/g)].map(([, sql]) => sql);
  const jobs = async (): Promise<QueryJobDto[]> => (await app.inject('/queries')).json();
  expect(await jobs()).toEqual([]);
  const start = (sql: string, caller: string) =>
    app.inject({ method: 'POST', url: '/queries', payload: { sql: sql.replace('&gt;', '>'), caller } });
  for (const [index, sql] of [short, many, `${endless}, orders c, orders d`].entries()) {
    expect((await start(sql, `button-${index + 1}`)).statusCode).toBe(202);
  }
  const stepOf = async (caller: string) => (await jobs()).find((job) => job.caller === caller);
  const done = await until('the short query is done', async () => {
    const job = await stepOf('button-1');
    return job?.step === 'DONE' && job;
  });
  await until('the large query is done', async () => (await stepOf('button-2'))?.step === 'DONE');
  const running = await until('the endless query is running', async () => {
    const job = await stepOf('button-3');
    return job?.step === 'RUNNING' && job;
  });
  await app.inject({ method: 'DELETE', url: `/queries/${running.id}` });
  await until('the endless query is cancelled', async () => (await stepOf('button-3'))?.step === 'CANCELLED');
  expect(done).toMatchObject({ sql: short, rows: 7, error: '' });
  const lines = (await (await fetch(`${await app.getUrl()}/queries/${done.id}/rows`)).text()).trimEnd().split('\n');
  expect(lines).toHaveLength(1 + 7);
  expect(JSON.parse(lines[0]!)).toMatchObject([{ name: 'country' }, { name: 'orders' }, { name: 'amount' }]);
});

it('returns ten rows from any offset, also across the stored pages', async () => {
  const payload = { sql: "SELECT range AS n, repeat('x', 60000) AS wide FROM range(25)", caller: 'pages' };
  const { id } = (await app.inject({ method: 'POST', url: '/queries', payload })).json();
  await until('it is done', async () => (await app.inject(`/queries/${id}`)).json().step === 'DONE');
  const from = async (offset: number) =>
    (await app.inject(`/queries/${id}/table?offset=${offset}`)).json().rows.map(([n]: string[]) => Number(n));
  expect(await from(10)).toEqual([10, 11, 12, 13, 14, 15, 16, 17, 18, 19]);
  expect(await from(20)).toEqual([20, 21, 22, 23, 24]);
  expect(await from(30)).toEqual([]);
});

it('serves the host of QUERY_PUBLIC_URL and those of QUERY_ALLOWED_HOSTS', async () => {
  const under = async (host: string) => (await app.inject({ url: '/tables', headers: { host } })).statusCode;
  expect(await Promise.all(['queries.example', 'query:3002', 'other.example'].map(under))).toEqual([200, 200, 403]);
});
