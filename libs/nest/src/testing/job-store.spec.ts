import 'reflect-metadata';
import { Injectable } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Bus, type Message, TrunklineModule, Work, fixed, json, queue } from '../index.js';
import { createTestBus } from './index.js';

const HOUR_MS = 3_600_000;
const Reports = queue('reports', json<string>(), { tracked: true, retry: { attempts: 2, backoff: fixed(100) } });

@Injectable()
class Worker {
  readonly done: string[] = [];

  @Work(Reports)
  render(input: string, { attempt }: Message): void {
    if (input === 'flaky' && attempt === 1) throw new Error('busy');
    this.done.push(input);
  }
}

let app: TestingModule;
afterEach(() => app.close());

it('with real time, idle waits for the retries of a job store, but not for jobs that it never delivers', async () => {
  const testBus = await createTestBus({ engine: memory() });
  const imports = [TrunklineModule.forRoot({ service: 'app', engine: memory() })];
  app = await testBus.override(Test.createTestingModule({ imports, providers: [Worker] })).compile();
  await app.init();
  const bus = app.get(Bus);
  await bus.enqueue(Reports, 'delayed', { id: 'a', delayMs: HOUR_MS });
  await bus.enqueue(Reports, 'skipped', { id: 'a' });
  await bus.enqueue(Reports, 'flaky');
  await testBus.idle();
  expect(app.get(Worker).done).toEqual(['flaky']);
  expect(testBus.sent(Reports).map(({ payload }) => payload)).toEqual(['delayed', 'skipped', 'flaky']);
});
