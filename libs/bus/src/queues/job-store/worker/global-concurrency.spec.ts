import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { createRemoteBus } from '../../../../test/remote-bus.js';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';

const Mail = queue('mail', json<number>(), { tracked: true });
const JOBS = 200;

let world: BusWorld;
beforeEach(() => void (world = new BusWorld({ jobStore: true })));
afterEach(() => world.close());

/** A backlog on a store whose claims and permit updates each take 1 ms. */
async function setUp() {
  const { permits } = new MemoryEngine({ store: world.store, clock: world.clock }).capabilities;
  const seen = { claimed: 0, done: 0, running: 0, peak: 0 };
  const bus = createRemoteBus(world, {
    capabilities: { permits: { update: (update) => sleep(world.clock, 1).then(() => permits!.update(update)) } },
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
  for (let number = 0; number < JOBS; number++) await bus.enqueue(Mail, number);
  const handle = async (runMs) => {
    seen.peak = Math.max(seen.peak, ++seen.running);
    if (runMs > 0) await sleep(world.clock, runMs);
    seen.running -= 1;
    seen.done += 1;
  };
  return { bus, seen, handle };
}

it('leases each job once under a globalConcurrency below the concurrency', async () => {
  const { bus, seen, handle } = await setUp();
  bus.work(Mail, () => handle(10), { concurrency: 50, globalConcurrency: 5 });
  await world.pass(2_000);
  expect(seen).toEqual({ claimed: JOBS, done: JOBS, running: 0, peak: 5 });
});

it('takes one claim and one request for permits for each round of quick jobs, and waits for no poll', async () => {
  const { bus, seen, handle } = await setUp();
  bus.work(Mail, () => handle(0), { concurrency: 50, globalConcurrency: 5 });
  await world.pass(2 * (JOBS / 5) + 10);
  expect(seen.done).toBe(JOBS);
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
