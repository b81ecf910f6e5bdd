import 'reflect-metadata';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/testing';
import { Bus, TrunklineModule, json, queue } from '../../index.js';
import { type TestBus, createTestBus } from '../../testing/index.js';

const Job = queue('jobs', json<number>());
let test: TestBus;
let app: TestingModule;
let bus: Bus;
beforeEach(async () => {
  test = await createTestBus();
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
  app = await (await test.override(Test.createTestingModule({ imports })).compile()).init();
  bus = app.get(Bus);
});
afterEach(() => app.close());

it('supports time.pass(), quiet() and deadlineMs', async () => {
  let finish: (() => void) | undefined;
  await bus.work(Job, () => new Promise<void>((resolve) => (finish = resolve))).ready();
  await bus.enqueue(Job, 1, { delayMs: 1_000 });
  await test.time.pass(2_000);
  await expect(test.quiet({ deadlineMs: 5 })).rejects.toThrow('after 5 ms');
  await expect(test.spy.on(Job).next({ deadlineMs: 6 })).rejects.toThrow('within 6 ms');
  finish!();
  await test.quiet();
});

it('supports chaos.refuse(), chaos.end() and chaos.drop()', async () => {
  let runs = 0;
  test.chaos.refuse();
  await expect(bus.enqueue(Job, 1)).rejects.toThrow('ENGINE_UNAVAILABLE');
  test.chaos.end();
  await bus.enqueue(Job, 1);
  await bus.work(Job, () => void (++runs === 1 && test.chaos.drop())).ready();
  await until('the job is redelivered', () => runs > 1);
  expect(runs).toBe(2);
});
