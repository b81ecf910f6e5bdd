import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';

const Sync = queue('sync', json<number>());
const tenantRate = { count: 1, perMs: 1_000 };
const ADA = { tenant: 'ada' };

let world: BusWorld;
beforeEach(() => void (world = new BusWorld({ jobStore: true })));
afterEach(() => Promise.all([world.close(), world.pass(5_000)]));

it.each([
  { cause: 'a batch has taken the slot', options: { batch: { size: 2, waitMs: 10 } }, earlier: [] },
  { cause: 'a job with a permit has taken the slot', options: { rate: { count: 2, perMs: 10 } }, earlier: [0, 0] },
])("keeps a tenant's starts apart if $cause during a claim", async ({ options, earlier }) => {
  const [bus, startsMs] = [world.bus('shop'), [] as number[]];
  const run = async (durationMs: number): Promise<void> => {
    if (durationMs === 1) startsMs.push(world.clock.monotonicMs());
    if (durationMs > 0) await sleep(world.clock, durationMs);
  };
  const handler = (jobs: number | number[]) => Promise.all([jobs].flat().map(run)).then(() => {});
  bus.work(Sync, handler, { concurrency: 1, tenantRate, ...options } as never);
  await bus.start();
  for (const durationMs of [...earlier, 170]) await bus.enqueue(Sync, durationMs);
  await world.pass(100);
  await Promise.all([1, 1].map((durationMs) => bus.enqueue(Sync, durationMs, ADA)));
  await world.pass(3_000);
  expect(startsMs).toHaveLength(2);
  expect(startsMs[1] - startsMs[0]).toBeGreaterThanOrEqual(950);
});
