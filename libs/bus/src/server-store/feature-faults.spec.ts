import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/testing';
import { type Faults, createRemoteBus, patched, unavailable } from '../../test/remote-bus.js';
import { json } from '../core/codec.js';
import { queue } from '../core/contract.js';
import { every } from '../queues/recurrence.js';

const Reports = queue('reports', json<string>(), { tracked: true, output: json<number>(), retry: { attempts: 1 } });
const Done = queue('done', json<string>());
const HOUR_MS = 3_600_000;

let world: BusWorld;
beforeEach(() => void (world = new BusWorld({ jobStore: true })));
afterEach(() => world.close());

/** The first lease that is settled expires instead, after the job that it has sent has finished. */
function crashOnce(): NonNullable<Faults['worker']> {
  let hasCrashed = false;
  return (inner) => ({
    async settle(settlements) {
      if (hasCrashed) return await inner.settle(settlements);
      hasCrashed = true;
      world.clock.after(1_000, () => void inner.settle(settlements.map((each) => ({ ...each, kind: 'expire' }))));
    },
  });
}

it('sends one final job although the worker crashed before it completed the seal', async () => {
  const [bus, other, finals] = [
    createRemoteBus(world, { worker: crashOnce() }),
    createRemoteBus(world),
    [] as string[],
  ];
  bus.work(Reports, () => {});
  other.work(Done, (text) => void finals.push(text));
  await Promise.all([bus.start(), other.start()]);
  await bus.jobSet(Reports, 'a').seal({ queue: Done, payload: 'end' });
  await world.pass(5_000);
  expect(finals).toEqual(['end']);
});

it('does not repeat a finished run although the worker crashed before it advanced the schedule', async () => {
  const [bus, runs] = [createRemoteBus(world, { worker: crashOnce() }), [] as string[]];
  bus.work(Reports, (_, { jobId }) => void runs.push(jobId));
  await bus.start();
  await bus.schedules(Reports).set('a', { recurrence: every(HOUR_MS), payload: '' });
  const firstMs = (await bus.schedules(Reports).get('a'))!.nextRunAtMs;
  await world.pass(firstMs + HOUR_MS + 5_000 - world.clock.nowMs());
  expect(runs).toEqual([`a@${firstMs}`, `a@${firstMs + HOUR_MS}`]);
});

it('stores each item once although responses are lost, and combines items that are not awaited', async () => {
  const batches: number[] = [];
  const bus = createRemoteBus(world, {
    worker: (inner) => ({
      async emit(lease, index, items) {
        const admission = await inner.emit(lease, index, items);
        return batches.push(items.length) % 2 === 1 ? await unavailable() : admission;
      },
    }),
  });
  bus.work(Reports, async (_, { emit }) => {
    await emit(1);
    for (const item of [2, 3, 4]) void emit(item);
  });
  await bus.start();
  await bus.enqueue(Reports, '', { id: 'a' });
  await world.pass(2_000);
  const values: unknown[] = [];
  for await (const { value } of bus.job(Reports, 'a').watch()) values.push(value);
  expect([values, batches]).toEqual([
    [1, 2, 3, 4, 'completed'],
    [1, 1, 3, 3],
  ]);
});

it('fails a job whose output exceeds the limit', async () => {
  const bus = createRemoteBus(world);
  bus.work(Reports, (_, { emit }) => {
    for (let item = 0; item <= 100_000; item++) void emit(item);
  });
  await bus.start();
  await bus.enqueue(Reports, '', { id: 'a' });
  await expect(bus.job(Reports, 'a').result()).rejects.toThrow('its output would exceed the limit of 100000 items');
});

it('is unhealthy until the limits of tenants are stored', async () => {
  let isDown = false;
  const bus = createRemoteBus(world, {
    queue: ({ tenants }) => ({
      tenants: patched(tenants, {
        setDefaults: (defaults: object) => (isDown ? unavailable() : tenants.setDefaults(defaults)),
      }),
    }),
  });
  const handler = bus.work(Reports, () => {});
  await bus.start();
  isDown = true;
  await bus.group(Reports).setLimits({ tenantConcurrency: 1 });
  await world.pass(3_000);
  expect(handler.health()).toMatchObject({ state: 'failed', reason: expect.stringContaining('limits of tenants') });
  isDown = false;
  await world.pass(2_000);
  expect(handler.health().state).toBe('running');
});
