import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { createRemoteBus } from '../../../../test/remote-bus.js';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import type { GlobalConcurrency } from '../../../core/engine.js';

const Mail = queue('mail', json<number>(), { tracked: true });
const JOBS = 200;

let world: BusWorld;
beforeEach(() => void (world = new BusWorld({ jobStore: true })));
afterEach(() => world.close());

/** A backlog on a store whose claims and permit updates each take 1 ms. */
async function setUp(jobs = JOBS) {
  const { permits } = new MemoryEngine({ store: world.store, clock: world.clock }).capabilities;
  const seen = { claimed: 0, done: 0, running: 0, peak: 0 };
  const updates: GlobalConcurrency[] = [];
  const send = (update) => (updates.push(update), sleep(world.clock, 1).then(() => permits!.update(update)));
  const bus = createRemoteBus(world, {
    capabilities: { permits: { update: send } },
    worker: (inner) => ({
      async claim(...args) {
        await sleep(world.clock, 1);
        const result = await inner.claim(...args);
        seen.claimed += result.jobs.length;
        return result;
      },
    }),
  });
  await bus.start();
  for (let number = 0; number < jobs; number++) await bus.enqueue(Mail, number);
  const handle = async (runMs) => {
    seen.peak = Math.max(seen.peak, ++seen.running);
    if (runMs > 0) await sleep(world.clock, runMs);
    seen.running -= 1;
    seen.done += 1;
  };
  return { bus, seen, handle, updates };
}

it('leases each job once under a globalConcurrency below the concurrency', async () => {
  const { bus, seen, handle } = await setUp();
  bus.work(Mail, () => handle(10), { concurrency: 50, globalConcurrency: 5 });
  await world.pass(2_000);
  expect(seen).toEqual({ claimed: JOBS, done: JOBS, running: 0, peak: 5 });
});

it('takes one claim for each round of quick jobs, which pass their permits on', async () => {
  const { bus, seen, handle, updates } = await setUp();
  bus.work(Mail, () => handle(0), { concurrency: 50, globalConcurrency: 5 });
  await world.pass(JOBS / 5 + 10);
  expect(seen.done).toBe(JOBS);
  expect(updates.length).toBeLessThan(10);
});

it('takes turns with a process that starts later, within the limit', async () => {
  const [first, second] = [await setUp(1_000), await setUp(0)];
  const done = { first: 0, second: 0 };
  const options = { concurrency: 50, globalConcurrency: 5 };
  first.bus.work(Mail, () => first.handle(1).then(() => void done.first++), options);
  await world.pass(10);
  second.bus.work(Mail, () => first.handle(1).then(() => void done.second++), options);
  await world.pass(50);
  expect(done.second).toBeGreaterThan(0);
  await world.pass(2_000);
  expect(first.seen).toMatchObject({ done: 1_000, peak: 5 });
  expect(Math.min(done.first, done.second)).toBeGreaterThan(200);
});

it.each(['is idle', 'closes'])('gives a kept permit back when the worker %s', async (event) => {
  const { bus, seen, handle, updates } = await setUp(1);
  const worker = bus.work(Mail, () => handle(0), { globalConcurrency: 1 });
  while (seen.done === 0) await world.pass(1);
  if (event === 'closes') void worker.close();
  await world.pass(event === 'closes' ? 1 : 6);
  expect(updates.at(-1)).toMatchObject({ inUse: 0, wanted: 0 });
});

it('does not pass on the permit of a handler that runs beyond its timeout', async () => {
  const { bus, seen, handle } = await setUp(5);
  bus.work(Mail, () => handle(50), { globalConcurrency: 1, timeoutMs: 2, retry: { attempts: 1 } });
  await world.pass(2_000);
  expect(seen).toMatchObject({ done: 5, peak: 1 });
});

it('leases more jobs once the limit is raised', async () => {
  const { bus, seen, handle } = await setUp();
  bus.work(Mail, () => handle(20_000), { concurrency: 50, globalConcurrency: 5 });
  await world.pass(100);
  await bus.group(Mail).setLimits({ globalConcurrency: 20 });
  await world.pass(10_000);
  expect(seen).toMatchObject({ claimed: 20, running: 20 });
  await world.pass(300_000);
  expect(seen.done).toBe(JOBS);
});
