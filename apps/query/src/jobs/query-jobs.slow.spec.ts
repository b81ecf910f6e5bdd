import 'reflect-metadata';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ValidationPipe } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { Bus, Reject } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { type TestBus, createTestBus } from 'trunkline/testing';
import { until } from '@trunkline/test-support';
import { AppModule } from '../app.module.js';
import { queryConfig } from '../config.js';
import { QueryFinished, QueryJobs } from '../contracts.js';
import { QueryRunner } from './query-runner.js';

describe.each([
  ['the job store', true],
  ['the log-based store', false],
])('query jobs on %s', (_, jobStore) => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-jobs-'));
  const email = 'ada@example.com';
  let bus: TestBus;
  let app: NestFastifyApplication;

  beforeAll(async () => {
    bus = await createTestBus({ engine: embedded({ memory: true, client: { jobStore } }) });
    writeFileSync(join(dir, 'sales.csv'), 'price\n9 €\n10 €\n');
    const config = queryConfig({
      QUERY_FILES: dir,
      QUERY_DATA_DIR: dir,
      QUERY_ROWS: '10',
      QUERY_PUBLIC_URL: 'https://q.example/',
    });
    const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
    app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
    app.useGlobalPipes(new ValidationPipe({ transform: true }));
    await app.init();
  });
  afterAll(async () => {
    await app.close();
    rmSync(dir, { recursive: true, force: true });
  });

  const post = (payload: object) => app.inject({ method: 'POST', url: '/queries', payload });
  const start = async (payload: object): Promise<string> => (await post(payload)).json().id;
  const get = async (id: string) => (await app.inject(`/queries/${id}`)).json();
  const findEvent = (id: string) => bus.sent(QueryFinished).find(({ payload }) => payload.id === id)?.payload;
  const done = (id: string) => until('it is done', async () => (await get(id)).step === 'DONE');

  it('serve their rows, and announce the first ones if they have an address', async () => {
    const sql = 'SELECT range AS n FROM range(12) ORDER BY 1';
    const [silent, id] = [await start({ sql }), await start({ sql, email })];
    await done(id);
    const rows = Array.from({ length: 12 }, (_, n) => `["${n}"]`);
    const { body, headers } = await app.inject(`/queries/${id}/rows`);
    expect(headers['content-disposition']).toContain('filename="rows.jsonl"');
    expect(body.trimEnd().split('\n')).toEqual(['[{"name":"n","type":"BIGINT"}]', ...rows]);
    const [preview, rowsUrl] = [['["n"]', ...rows.slice(0, 10)], `https://q.example/queries/${id}/rows`];
    expect(findEvent(id)).toMatchObject({ email, sql, error: '', rowCount: 12, preview, rowsUrl });
    expect(findEvent(silent)).toBeUndefined();
  });

  it('announce the values as the page shows them, in lines that stay JSON however wide the result is', async () => {
    const sql = `SELECT 0.1::DOUBLE + 0.2, INTERVAL 2 DAY, NULL, repeat('🔔', 500), ${'7, '.repeat(500)} 8`;
    const id = await start({ sql, email });
    const { preview } = await until('the event', () => findEvent(id));
    const cells = ['0.3', '2 days', null, `${'🔔'.repeat(60)}…`, ...Array.from({ length: 16 }, () => '7'), '…'];
    expect(preview.map((line) => JSON.parse(line))).toEqual([expect.any(Array), cells]);
  });

  it('serve CSV in which formulas are text and negative numbers are numbers, as a call does', async () => {
    const sql = `SELECT '=1+1' AS "@a", -5::BIGINT b, '-5' c, e'+é,"\\n' d, NULL e, '' f, [1, 2] g`;
    const id = await start({ sql });
    await done(id);
    for (const url of [`/queries/${id}/rows?`, `/query?sql=${encodeURIComponent(sql)}&`]) {
      expect((await app.inject(`${url}format=csv`)).body).toBe(
        `\ufeff'@a,b,c,d,e,f,g\r\n'=1+1,-5,'-5,"'+é,""\n",,"","[1,2]"\r\n`,
      );
      expect((await app.inject(`${url}format=xlsx`)).statusCode).toBe(400);
    }
  });

  it('warn about numbers that are compared as text, as a call does', async () => {
    const sql = 'SELECT max(price) FROM sales';
    const [id, call] = [await start({ sql, email }), `/query?sql=${encodeURIComponent(sql)}`];
    await done(id);
    const warnings = [expect.stringMatching(/"price" of sales is text.*"9 €"/)];
    for (const body of [await get(id), findEvent(id), (await app.inject(call)).json()])
      expect(body).toMatchObject({ warnings });
    for (const url of [`/queries/${id}/rows`, `${call}&format=csv`])
      expect(JSON.parse(String((await app.inject(url)).headers['query-warnings']))).toEqual(warnings);
  });

  it('announce a rejected query, and a dead-lettered job', async () => {
    const rejected = await start({ sql: 'DROP VIEW orders', email });
    expect((await until('the event', () => findEvent(rejected))).error).toContain('QUERY_REFUSED');
    jest.spyOn(app.get(QueryRunner), 'pages').mockImplementationOnce(() => {
      throw new Reject('broken');
    });
    const dead = await start({ sql: 'SELECT 1', email });
    expect((await until('the event', () => findEvent(dead))).error).toContain('broken');
  });

  it('keep their SQL and caller while queued and after a cancellation', async () => {
    const workers = app.get(Bus).group(QueryJobs);
    await workers.drain();
    const job = { sql: 'SELECT 42', caller: 'ada' };
    const id = await start(job);
    expect(await get(id)).toMatchObject({ ...job, step: 'QUEUED' });
    await app.inject({ method: 'DELETE', url: `/queries/${id}` });
    await workers.resume();
    expect((await app.inject('/queries')).json()[0]).toMatchObject({ ...job, id, step: 'CANCELLED' });
  });

  it('reject an invalid address, and an unknown id', async () => {
    expect((await post({ sql: 'SELECT 1', email: `${email}\r\nBcc: eve@example.com` })).statusCode).toBe(400);
    for (const id of ['unknown', '%F4%8F%BF%BF', '%00']) expect(await get(id)).toMatchObject({ statusCode: 404 });
  });
});
