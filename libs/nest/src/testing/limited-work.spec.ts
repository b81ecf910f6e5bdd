import 'reflect-metadata';
import { Logger } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, expect, it, jest } from '@jest/globals';
import { Bus, SlowTenant, TrunklineModule, fixed, json, queue, topic } from '../index.js';
import { type TestBusOptions, createTestBus } from './index.js';

const Hooks = queue('hooks', json<number>(), { retry: { attempts: 2, backoff: fixed(60_000) } });
const Placed = topic('placed', json<number>());
const rate = { count: 1, perMs: 60_000 };

let app: TestingModule;
afterEach(async () => {
  await app.close();
  jest.restoreAllMocks();
});

async function setUp(options: TestBusOptions = {}) {
  const test = await createTestBus(options);
  const imports = [TrunklineModule.forRoot({ service: 'app', engine: test.engine })];
  app = await (await test.override(Test.createTestingModule({ imports })).compile()).init();
  const warnings: unknown[] = [];
  jest.spyOn(Logger.prototype, 'error').mockImplementation((text) => void warnings.push(text));
  return { test, bus: app.get(Bus), warnings };
}

it.each([
  ['rate', { rate }, {}],
  ['tenantRate', { tenantRate: rate }, {}],
  ['rate on a log-based queue', { rate }, { capabilities: 'apache-kafka' }],
] as const)('idle and advance warn once while a job waits for a %s', async (_, limit, options) => {
  const { test, bus, warnings } = await setUp(options);
  const tenant = 'tenantRate' in limit ? { tenant: 'acme' } : {};
  const send = () => Promise.all([1, 2].map((job) => bus.enqueue(Hooks, job, { key: `${job}`, ...tenant })));
  await bus.work(Hooks, () => {}, limit).ready();
  await send();
  await test.idle();
  await test.idle();
  await test.time.advance(200_000);
  await send();
  await test.time.advance(1_000);
  expect(warnings).toEqual([
    expect.stringMatching(/idle\(\) .* hooks\.workers .* limit/),
    expect.stringMatching(/time\.advance\(\) .* hooks\.workers .* limit/),
  ]);
});

it('idle warns while an event waits for a rate', async () => {
  const { test, bus, warnings } = await setUp();
  await bus.subscribe(Placed, () => {}, { rate }).ready();
  await Promise.all([1, 2].map((event) => bus.publish(Placed, event)));
  await test.idle();
  expect(warnings).toEqual([expect.stringContaining('placed.app')]);
});

it.each([{ concurrency: 1 }, { tenantConcurrency: 1 }, { globalConcurrency: 1 }])(
  'advance warns while a job waits for %j behind a handler that it has stopped waiting for',
  async (limit) => {
    const { test, bus, warnings } = await setUp();
    let finish = (): void => {};
    const finished = new Promise<void>((resolve) => (finish = resolve));
    await bus.work(Hooks, () => finished, limit).ready();
    await Promise.all([1, 2].map((job) => bus.enqueue(Hooks, job, { tenant: 'acme' })));
    await test.time.advance(1_000);
    finish();
    await test.idle();
    expect(warnings).toEqual([expect.stringContaining('time.advance()')]);
  },
);

it('neither warns of delayed jobs, pauses, slowed tenants, backoffs or the jobs behind them', async () => {
  const { test, bus, warnings } = await setUp();
  const Paused = queue('paused', json<number>());
  const worker = bus.work(Paused, () => {});
  const fail = (job: number): void => {
    throw job === 0 ? new SlowTenant(60_000) : new Error('down');
  };
  await Promise.all([worker.ready(), bus.work(Hooks, fail).ready(), bus.tenant(Hooks, 'paused').pause()]);
  worker.pause();
  await bus.enqueue(Hooks, 0, { tenant: 'slowed' });
  await test.idle();
  await bus.enqueue(Paused, 1);
  for (const options of [{ delayMs: 60_000 }, { key: 'a' }, { key: 'a' }, { tenant: 'paused' }, { tenant: 'slowed' }])
    await bus.enqueue(Hooks, 1, options);
  await test.idle();
  await test.time.advance(1_000);
  expect(warnings).toEqual([]);
});
