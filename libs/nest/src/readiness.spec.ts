import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { Bus, TrunklineHealthIndicator, TrunklineModule, json, queue } from './index.js';

const Charge = queue('charge', json<number>());

it('is ready from start-up until the shutdown begins, even with an open breaker', async () => {
  let duringShutdown: unknown;
  const hook = { onModuleDestroy: async () => (duringShutdown = await indicator.checkReadiness('bus')) };
  const app = await Test.createTestingModule({
    imports: [TrunklineModule.forRoot({ service: 'billing', engine: memory() })],
    providers: [{ provide: 'hook', useValue: hook }],
  }).compile();
  const indicator: TrunklineHealthIndicator = app.get(TrunklineHealthIndicator);
  const bus = app.get(Bus);
  const worker = bus.work(Charge, () => Promise.reject(new Error('the bank is down')), { breaker: true });
  const before = await indicator.checkReadiness('bus');
  await app.init();
  for (let amount = 0; amount < 20; amount++) await bus.enqueue(Charge, amount);
  await until('the breaker is open', () => worker.health().breaker === 'open');
  const [readiness, health] = [await indicator.checkReadiness('bus'), await indicator.check('bus')];
  await app.close();
  expect({ before, readiness, health, duringShutdown }).toMatchObject({
    before: { bus: { status: 'down', message: 'the bus is new' } },
    readiness: { bus: { status: 'up' } },
    health: { bus: { status: 'down' } },
    duringShutdown: { bus: { status: 'down', message: 'the application is shutting down' } },
  });
});
