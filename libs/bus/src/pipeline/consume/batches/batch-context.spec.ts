import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import type { Interceptor } from '../../../core/interceptor.js';

it('a batch sees neither the async context of one of its messages nor that of an earlier batch', async () => {
  const storage = new AsyncLocalStorage<unknown>();
  const perMessage: Interceptor = (next) => (exchange) => storage.run(exchange.payload, () => next(exchange));
  const Job = queue('job', text());
  const bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom });
  const seen: unknown[] = [];
  const handler = (): void => {
    seen.push(storage.getStore());
    storage.enterWith('an earlier batch');
  };
  bus.work(Job, handler, { batch: { size: 2 }, order: 'none', concurrency: 3, interceptors: [perMessage] });
  await bus.start();
  await Promise.all(['a', 'b', 'c', 'd', 'e'].map((job) => bus.enqueue(Job, job)));
  await until('two full batches and a partial one have run', () => seen.length === 3);
  await bus.close();
  expect(seen).toEqual([undefined, undefined, undefined]);
});
