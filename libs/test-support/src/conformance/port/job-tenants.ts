import { expect, it } from '@jest/globals';
import type { Kit } from '../kit.js';
import { NAMES, NO_JOBS, TestQueue, YEAR_MS, valuesOf } from './test-queue.js';

const TENANT = 'a{b}:c';

export function describeJobTenants(kit: Kit): void {
  describeFairness(kit);
  describeLimits(kit);
  describeAdministration(kit);
}

function jobsOf(tenant: string, count: number): { id: string; tenant: string }[] {
  return Array.from({ length: count }, (_, index) => ({ id: `${tenant} ${index}`, tenant }));
}

function describeFairness(kit: Kit): void {
  it('lets tenants take turns, whatever their backlog', async () => {
    const queue = await TestQueue.open(kit);
    await queue.admit(...jobsOf('bulk', 50), { id: 'unnamed' }, ...NAMES.flatMap((name) => jobsOf(name, 1)));
    const jobs = await (await queue.join()).claim({ count: NAMES.length + 3 });
    const firsts = [...NAMES.slice(0, 4), 'bulk', ...NAMES.slice(4)].map((name) => `${name} 0`);
    expect(new Set(jobs.map(({ id }) => id))).toEqual(new Set(['unnamed', ...firsts, 'bulk 1']));
  });

  it('shares leases by weight, also when one job runs at a time', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.port.tenants.change('heavy', { weight: 4 });
    await queue.admit(...jobsOf('light', 20), ...jobsOf('heavy', 20));
    let heavy = 0;
    for (let pick = 0; pick < 10; pick++) {
      const job = await worker.claimOne();
      if (job.id!.startsWith('heavy')) heavy += 1;
      await worker.settle(job);
    }
    expect(heavy).toBe(8);
    const together = await worker.claim({ count: 10 });
    expect(together.filter(({ id }) => id!.startsWith('heavy'))).toHaveLength(8);
  });

  it('gives a heavy tenant its share although other tenants have no lease', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.port.tenants.change('heavy', { weight: 16 });
    await queue.admit(...jobsOf('heavy', 40), ...['a', 'b', 'c', 'd'].flatMap((name) => jobsOf(name, 10)));
    let heavy = 0;
    for (let round = 0; round < 10; round++) {
      const jobs = await worker.claim({ count: 4 });
      heavy += jobs.filter(({ id }) => id!.startsWith('heavy')).length;
      await Promise.all(jobs.map((job) => worker.settle(job)));
    }
    expect(heavy).toBe(32);
  });

  it('leaves light tenants their share of the leases, although only their jobs end', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.port.tenants.change('heavy', { weight: 4 });
    await queue.admit(...jobsOf('heavy', 10), ...['a', 'b', 'c', 'd'].flatMap((name) => jobsOf(name, 10)));
    let heavy = 0;
    for (let round = 0; round < 8; round++) {
      const jobs = await worker.claim({ count: 4 - heavy });
      const light = jobs.filter(({ id }) => !id!.startsWith('heavy'));
      heavy += jobs.length - light.length;
      await Promise.all(light.map((job) => worker.settle(job)));
      if (heavy === 4) break;
    }
    expect(heavy).toBe(2);
  });

  it('gives two heavy tenants half of the leases each, although only the jobs of one end', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    for (const name of ['fast', 'slow']) await queue.port.tenants.change(name, { weight: 100 });
    await queue.admit(...jobsOf('fast', 20), ...jobsOf('slow', 20));
    let slow = 0;
    for (let round = 0; round < 4; round++) {
      const jobs = await worker.claim({ count: 8 - slow });
      const fast = jobs.filter(({ id }) => id!.startsWith('fast'));
      slow += jobs.length - fast.length;
      await Promise.all(fast.map((job) => worker.settle(job)));
    }
    expect(slow).toBe(4);
  });

  it('keeps the keys of tenants apart', async () => {
    const queue = await TestQueue.open(kit);
    for (const [value, tenant] of [
      ['k:1', 'x'],
      ['k:2', 'x'],
      ['k:3', 'y'],
    ] as const)
      await queue.send(value, { tenant });
    expect(valuesOf(await (await queue.join()).claim({ perKeyMax: 5 }))).toEqual(['k:1', 'k:3']);
  });
}

function describeLimits(kit: Kit): void {
  it('applies the default concurrency to named tenants that have none of their own', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.admit(...jobsOf('x', 4), ...jobsOf(TENANT, 4), {}, {});
    await queue.port.tenants.setDefaults({ concurrency: 1 });
    await queue.port.tenants.change(TENANT, { concurrency: 3 });
    const jobs = await worker.claim();
    expect(jobs).toHaveLength(6);
    const waiting = worker.claim();
    await worker.settle(jobs.find(({ id }) => id === 'x 0')!);
    expect((await waiting).map(({ id }) => id)).toEqual(['x 1']);
    await queue.port.tenants.setDefaults({});
    expect((await worker.claim()).map(({ id }) => id)).toEqual(['x 2', 'x 3']);
  });

  it('applies a rate to a tenant whose jobs arrive one by one, until the rate changes', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.port.tenants.setDefaults({ rate: { count: 1, perMs: YEAR_MS } });
    await queue.send('first', { tenant: TENANT });
    await worker.settle(await worker.claimOne());
    expect(await queue.port.tenants.get(TENANT)).toBeUndefined();
    await queue.send('second', { tenant: TENANT, priority: 1 });
    await queue.send('other');
    expect(valuesOf(await worker.claim())).toEqual(['other']);
    const waiting = worker.claim();
    await queue.port.tenants.change(TENANT, { rate: { count: 1, perMs: 1_000 } });
    expect(valuesOf(await waiting)).toEqual(['second']);
  });

  it('counts a retry against the rate only if the job has started', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    const retry = { kind: 'retry', delayMs: YEAR_MS, attempt: 2 } as const;
    await queue.port.tenants.setDefaults({ rate: { count: 1, perMs: YEAR_MS } });
    await queue.admit(...jobsOf(TENANT, 3));
    const first = await worker.claimOne();
    const second = worker.claimOne();
    await worker.settle(first, { ...retry, hasStarted: false });
    await worker.settle(await second, retry);
    const [unstarted, started] = [await queue.port.lookup(`${TENANT} 0`), await queue.port.lookup(`${TENANT} 1`)];
    expect(started!.startedAtMs - unstarted!.startedAtMs).toBeLessThan(YEAR_MS / 2);
    await queue.send('other');
    expect(valuesOf(await worker.claim())).toEqual(['other']);
    expect((await queue.port.tenants.get(TENANT))!.counts).toMatchObject({ retrying: 2, waiting: 1 });
  });

  it('wakes a waiting claim when a rate permits a lease, and when a hold or a pause ends', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    const { tenants } = queue.port;
    await tenants.change(TENANT, { rate: { count: 1, perMs: 80 }, holdMs: 50 });
    const heldUntilMs = (await tenants.get(TENANT))!.settings.heldUntilMs ?? 0;
    await queue.admit(...jobsOf(TENANT, 3));
    for (let count = 0; count < 2; count++) await worker.claimOne();
    const [first, second] = [await queue.port.lookup(`${TENANT} 0`), await queue.port.lookup(`${TENANT} 1`)];
    expect(first!.startedAtMs).toBeGreaterThanOrEqual(Math.floor(heldUntilMs));
    expect(second!.startedAtMs - first!.startedAtMs).toBeGreaterThanOrEqual(29);
    await tenants.change(TENANT, { rate: null, isPaused: true });
    await queue.send('other');
    expect(valuesOf(await worker.claim())).toEqual(['other']);
    const waiting = worker.claimOne();
    await tenants.change(TENANT, { isPaused: false });
    expect((await waiting).id).toBe(`${TENANT} 2`);
  });
}

function describeAdministration(kit: Kit): void {
  it('keeps the settings of a tenant without jobs until they are removed, and never shortens a hold', async () => {
    const { tenants } = (await TestQueue.open(kit)).port;
    const limits = { concurrency: 2, rate: { count: 1.5, perMs: 1_000 }, weight: 3, isPaused: true };
    expect(await tenants.change(TENANT, { ...limits, holdMs: YEAR_MS })).toBe(true);
    const { settings } = (await tenants.get(TENANT))!;
    expect(settings).toEqual({ ...limits, heldUntilMs: expect.any(Number) });
    await tenants.change(TENANT, { holdMs: 1, weight: null });
    expect((await tenants.get(TENANT))!.settings).toEqual({ ...settings, weight: undefined });
    await tenants.change(TENANT, { concurrency: null, rate: null, isPaused: false, holdMs: null });
    expect(await tenants.get(TENANT)).toBeUndefined();
  });

  it('lists tenants in pages, by the bytes of their names', async () => {
    const queue = await TestQueue.open(kit);
    await queue.admit({}, ...[...NAMES].reverse().map((tenant) => ({ tenant })));
    const first = await queue.port.tenants.list({ limit: 7 });
    const rest = await queue.port.tenants.list({ limit: 7, after: first.items.at(-1)!.name });
    expect([first.hasMore, rest.hasMore]).toEqual([true, false]);
    const counts = { delayed: 0, waiting: 1, running: 0, retrying: 0 };
    expect([...first.items, ...rest.items]).toEqual(NAMES.map((name) => ({ name, counts, settings: {} })));
  });

  it('lists and purges the jobs of one tenant, including a leased one that has not started', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.admit(...jobsOf(TENANT, 3), ...jobsOf('a', 2));
    const leased = await worker.claim({ count: 2 });
    const { jobs } = await queue.port.list({ order: 'oldest', tenant: TENANT, limit: 10 });
    expect(jobs).toMatchObject(jobsOf(TENANT, 3));
    expect(await queue.port.purge({ states: ['waiting', 'retrying'], tenant: TENANT })).toBe(2);
    for (const job of leased) await worker.settle(job, { kind: 'release', hasStarted: false });
    expect(await queue.counts()).toEqual({ ...NO_JOBS, waiting: 2, cancelled: 3 });
    expect(await queue.port.tenants.get(TENANT)).toBeUndefined();
  });
}
