import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { type Faults, createRemoteBus, patched, unavailable } from '../../../test/remote-bus.js';
import { json } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import { SlowTenant } from '../../core/errors/error.js';
import { every } from '../schedules/recurrence.js';

const Reports = queue('reports', json<string>(), { tracked: true, output: json<number>(), retry: { attempts: 1 } });
const Done = queue('done', json<string>());
const Unkept = queue('unkept', json<string>(), { tracked: true, keepFinishedCount: 0 });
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

it('does not repeat the run of an untracked queue after a crash', async () => {
  const [bus, runs] = [createRemoteBus(world, { worker: crashOnce() }), [] as string[]];
  bus.work(Done, (text) => void runs.push(text));
  await bus.start();
  await bus.schedules(Done).set('a', { recurrence: every(HOUR_MS), payload: 'run' });
  await world.pass((await bus.schedules(Done).get('a'))!.nextRunAtMs + 5_000 - world.clock.nowMs());
  expect(runs).toEqual(['run']);
});

it.each([Reports, Done, Unkept])('runs a time once that passes while a schedule of $name is changed', async (jobs) => {
  let delayMs = 0;
  const admin = createRemoteBus(world, { beforePublish: () => sleep(world.clock, delayMs) });
  const [worker, runs] = [createRemoteBus(world), [] as string[]];
  worker.work(jobs as typeof Done, (text) => void runs.push(text));
  await Promise.all([admin.start(), worker.start()]);
  const set = (payload: string) => admin.schedules(jobs).set('a', { recurrence: every(HOUR_MS), payload });
  await Promise.all([set('old'), world.pass(1)]);
  delayMs = (await admin.schedules(jobs).get('a'))!.nextRunAtMs + 1_000 - world.clock.nowMs();
  await Promise.all([set('new'), world.pass(delayMs + HOUR_MS)]);
  expect(runs).toEqual(['old', 'new']);
});

it('runs every time of a schedule that is changed all the time', async () => {
  const slowly = () => sleep(world.clock, 100);
  const admin = createRemoteBus(world, { beforePublish: slowly });
  const worker = createRemoteBus(world, {
    worker: (inner) => ({
      settle: (settlements) => slowly().then(() => slowly().then(() => inner.settle(settlements))),
    }),
  });
  const runs: string[] = [];
  worker.work(Done, (_, { id }) => void runs.push(id));
  await Promise.all([admin.start(), worker.start()]);
  for (let change = 0; change < 45; change++) {
    const schedule = { recurrence: every(1_000), payload: `${change}` };
    await Promise.all([admin.schedules(Done).set('a', schedule), world.pass(100)]);
  }
  await admin.schedules(Done).delete('a');
  await world.pass(20_000);
  expect([runs.length, new Set(runs).size]).toEqual([4, 4]);
});

it('keeps the time of a schedule that is changed while a crashed worker holds it', async () => {
  const crashed = createRemoteBus(world, { beforePublish: () => sleep(world.clock, 5_000).then(unavailable) });
  const [bus, runs] = [createRemoteBus(world), [] as string[]];
  await Promise.all([crashed.start(), bus.start()]);
  const handler = crashed.work(Reports, () => {});
  const set = (payload: string) => bus.schedules(Reports).set('a', { recurrence: every(HOUR_MS), payload });
  await set('old');
  await world.pass((await bus.schedules(Reports).get('a'))!.nextRunAtMs + 1 - world.clock.nowMs());
  handler.pause();
  await set('new');
  bus.work(Reports, (text) => void runs.push(text));
  await world.pass(10_000);
  expect(runs).toEqual(['new']);
});

it("does not make a job wait for another tenant's job with the same key", async () => {
  const [bus, seen] = [createRemoteBus(world), [] as string[]];
  await bus.start();
  for (const tenant of ['a', 'b', 'b']) await bus.enqueue(Done, '', { tenant, key: 'k' });
  bus.work(Done, (_, { tenant, key }) => {
    seen.push(`${tenant} ${key}`);
    return sleep(world.clock, tenant === 'a' ? 2_000 : 1);
  });
  await world.pass(1_000);
  expect(seen).toEqual(['a k', 'b k', 'b k']);
  await world.pass(2_000);
});

it('gives back the jobs that it has leased ahead for a tenant that it slows', async () => {
  const [bus, seen] = [createRemoteBus(world), [] as string[]];
  await bus.start();
  await Promise.all([...Array(100).keys()].map((at) => bus.enqueue(Reports, `${at}`, { tenant: 'a' })));
  const work = async () => {
    await sleep(world.clock, 1);
    if (seen.length === 50) throw new SlowTenant(2_000);
  };
  bus.work(Reports, (text) => (seen.push(text), work()), { concurrency: 1 });
  await world.pass(1_500);
  const startedEarly = seen.length;
  await world.pass(3_000);
  expect([startedEarly, seen.length, new Set(seen).size]).toEqual([50, 101, 100]);
});

it('sends runs and final jobs while every slot is busy, but not while it is paused', async () => {
  const [bus, seen] = [createRemoteBus(world), [] as string[]];
  const handler = bus.work(Reports, (text) => sleep(world.clock, text === 'long' ? 10_000 : 1), { concurrency: 1 });
  bus.work(Done, (text) => void seen.push(text));
  await bus.start();
  await bus.enqueue(Reports, 'long');
  await world.pass(1_000);
  await bus.schedules(Reports).set('a', { recurrence: every(1_000), payload: '' });
  await bus.jobSet(Reports, 'a').seal({ queue: Done, payload: 'busy' });
  await world.pass(3_000);
  expect([seen, (await bus.jobs(Reports).counts()).waiting]).toEqual([['busy'], 3]);
  await bus.schedules(Reports).delete('a');
  handler.pause();
  await bus.jobSet(Reports, 'b').seal({ queue: Done, payload: 'resumed' });
  await world.pass(1_000);
  expect(seen).toEqual(['busy']);
  handler.resume();
  await world.pass(1_000);
  expect(seen).toEqual(['busy', 'resumed']);
  await world.pass(5_000);
  expect(await bus.jobs(Reports).counts()).toMatchObject({ completed: 4 });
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
