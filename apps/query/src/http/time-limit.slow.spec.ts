import 'reflect-metadata';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ValidationPipe } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { AppModule } from '../app.module.js';
import { queryConfig } from '../config.js';
import { RunQuery } from '../contracts.js';

const LIMIT_MS = RunQuery.timeoutMs + 1_000;
const dir = mkdtempSync(join(tmpdir(), 'trunkline-query-time-'));
let app: NestFastifyApplication;

beforeAll(async () => {
  const bus = await createTestBus({ engine: embedded({ memory: true }) });
  const config = queryConfig({ QUERY_DATA_DIR: dir, QUERY_ROWS: '1000', QUERY_TIME_MS_MAX: String(LIMIT_MS) });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  app.useGlobalPipes(new ValidationPipe({ transform: true }));
  await app.listen(0, '127.0.0.1');
});
afterAll(async () => {
  await app.close();
  rmSync(dir, { recursive: true, force: true });
});

it('lets a call, a stream and a download run for a QUERY_TIME_MS_MAX above the timeout of their contracts', async () => {
  const sql = encodeURIComponent(`SELECT sleep_ms(${2 * LIMIT_MS})`);
  const run = async (options: string) => await (await fetch(`${await app.getUrl()}/query?sql=${sql}${options}`)).text();
  const bodies = await Promise.all(['', '&stream=true', '&format=csv'].map(run));
  expect(bodies).toEqual(Array(3).fill(expect.stringContaining(`the query took more than ${LIMIT_MS} ms`)));
}, 90_000);
