import { describe, expect, it } from '@jest/globals';
import { SlowTenant, json, queue, topic, versioned } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { INVALID_NAMES, MISUSE, UNSUPPORTED, UNUSUAL_NAMES, allNames, inByteOrder } from './job-names.js';
import { started } from './tracked-jobs.js';

const HOUR_MS = 3_600_000;

export function describeTenants(kit: Kit): void {
  describe('tenants', () => {
    describeSharing(kit);
    describeControl(kit);
    describeInput(kit);
  });
}

function describeSharing(kit: Kit): void {
  it('takes turns by weight, whatever the backlog, the keys and the kinds', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 3, concurrency: 1 });
    const mail = jobs.jobKind('mail', json<number>());
    const [bus, seen] = [await started(kit, 'shop'), [] as string[]];
    await bus.tenant(jobs, 'heavy').setLimits({ weight: 3 });
    for (const tenant of ['large', 'heavy'])
      await Promise.all([...Array(200).keys()].map((at) => bus.enqueue(mail, at, { tenant, key: `${at}` })));
    await bus.enqueue(mail, 0, { tenant: 'small', key: '0' });
    bus.work(mail, (_, { tenant }) => void seen.push(tenant!));
    await atLeast(401, seen);
    expect(seen.indexOf('small')).toBeLessThan(10);
    const heavy = seen.slice(0, 200).filter((tenant) => tenant === 'heavy').length;
    expect(Math.abs(heavy - 150)).toBeLessThan(25);
  });

  it('applies tenantConcurrency across processes, then the limit of the group, and then that of the tenant', async () => {
    const jobs = queue(kit.name('jobs'), json<number>());
    const buses = await Promise.all([started(kit, 'a'), started(kit, 'b')]);
    const [[bus], gate, seen] = [buses, new Gate(), [] as string[]];
    for (const tenant of ['a', 'b'])
      await Promise.all([1, 2, 3, 4, 5].map((job) => bus.enqueue(jobs, job, { tenant })));
    for (const each of buses)
      each.work(jobs, (_, { tenant }) => (seen.push(tenant!), gate.passed), { tenantConcurrency: 1 });
    const expectRunning = async (a: number, b: number) => {
      await atLeast(a + b, seen);
      const counts = await Promise.all(
        ['a', 'b'].map(async (name) => (await bus.tenant(jobs, name).status())?.counts.running),
      );
      expect(counts).toEqual([a, b]);
    };
    await expectRunning(1, 1);
    await bus.group(jobs).setLimits({ tenantConcurrency: 2 });
    await expectRunning(2, 2);
    await bus.tenant(jobs, 'b').setLimits({ concurrency: 4 });
    await expectRunning(2, 4);
    gate.open();
  });

  it('applies tenantRate to each tenant, until a worker starts without it', async () => {
    const jobs = queue(kit.name('jobs'), json<number>());
    const [bus, seen] = [await started(kit, 'shop'), [] as string[]];
    for (const tenant of ['a', 'a', 'b', 'b']) await bus.enqueue(jobs, 1, { tenant });
    const limited = bus.work(jobs, (_, { tenant }) => void seen.push(tenant!), {
      tenantRate: { count: 1, perMs: HOUR_MS },
    });
    await atLeast(2, seen);
    await limited.close(1_000);
    expect(seen.toSorted()).toEqual(['a', 'b']);
    bus.work(jobs, (_, { tenant }) => void seen.push(tenant!));
    expect(await atLeast(4, seen)).toHaveLength(4);
  });

  it('uses no tenantRate for a job that waits for a newer version', async () => {
    const jobs = queue(kit.name('jobs'), json<number>());
    const newer = queue(jobs.name, versioned(json<number>()).next(json<string>(), String));
    const [bus, api, seen] = [await started(kit, 'shop'), await started(kit, 'api'), [] as number[]];
    for (const job of ['1', '2', '3']) await api.enqueue(newer, job, { tenant: 'a' });
    await bus.enqueue(jobs, 4, { tenant: 'a' });
    bus.work(jobs, (job) => void seen.push(job), { tenantRate: { count: 1, perMs: HOUR_MS } });
    expect(await atLeast(1, seen)).toEqual([4]);
  });
}

function describeControl(kit: Kit): void {
  it('pauses, slows and purges one tenant', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true });
    const [bus, seen] = [await started(kit, 'shop'), [] as string[]];
    const [paused, slowed, purged] = [
      bus.tenant(jobs, 'paused'),
      bus.tenant(jobs, 'slowed'),
      bus.tenant(jobs, 'purged'),
    ];
    await Promise.all([paused.pause(), slowed.slow(HOUR_MS)]);
    for (const tenant of ['paused', 'slowed', 'purged', 'other']) await bus.enqueue(jobs, 1, { tenant });
    expect((await bus.jobs(jobs).list({ tenant: 'purged' })).jobs).toMatchObject([{ tenant: 'purged' }]);
    expect([await purged.purge(), await purged.status()]).toEqual([1, undefined]);
    bus.work(jobs, (_, { tenant }) => void seen.push(tenant!));
    await atLeast(1, seen);
    expect(await paused.status()).toMatchObject({ isPaused: true, counts: { waiting: 1 } });
    expect(await slowed.status()).toMatchObject({ slowedUntilMs: expect.any(Number), counts: { waiting: 1 } });
    await paused.resume();
    await atLeast(2, seen);
    await slowed.resume();
    expect(await atLeast(3, seen)).toEqual(['other', 'paused', 'slowed']);
  });

  it('lets a handler slow its own tenant without using an attempt', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { retry: { attempts: 1 } });
    const [bus, seen] = [await started(kit, 'shop'), [] as number[]];
    bus.work(jobs, (job) => {
      if (seen.push(job) === 1) throw new SlowTenant(HOUR_MS);
    });
    await bus.enqueue(jobs, 1, { tenant: 'a' });
    await until('it is retrying', async () => (await bus.tenant(jobs, 'a').status())?.counts.retrying === 1, WAIT_MS);
    await bus.enqueue(jobs, 2, { tenant: 'a' });
    await bus.enqueue(jobs, 3, { tenant: 'b' });
    expect(await atLeast(2, seen)).toEqual([1, 3]);
    expect((await bus.tenant(jobs, 'a').status())?.counts).toMatchObject({ waiting: 1, retrying: 1 });
  });
}

function describeInput(kit: Kit): void {
  it('keeps unusual names apart, and rejects invalid names and limits', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true });
    const [bus, seen] = [await started(kit, 'shop'), [] as boolean[]];
    await Promise.all(UNUSUAL_NAMES.map((tenant) => bus.enqueue(jobs, tenant, { tenant })));
    expect(
      await allNames(
        (page) => bus.jobs(jobs).tenants(page),
        ({ name }) => name,
      ),
    ).toEqual(inByteOrder(UNUSUAL_NAMES));
    bus.work(jobs, (name, { tenant }) => void seen.push(name === tenant));
    expect(await atLeast(UNUSUAL_NAMES.length, seen)).not.toContain(false);
    for (const tenant of INVALID_NAMES) {
      await expect(bus.enqueue(jobs, '', { tenant })).rejects.toMatchObject(MISUSE);
      expect(() => bus.tenant(jobs, tenant)).toThrow('a tenant must be');
    }
    const tenant = bus.tenant(jobs, 'a');
    for (const limits of [{ weight: 1_001 }, { concurrency: 0.5 }, { rate: { count: 1 } }, { isPaused: true }, null])
      await expect(tenant.setLimits(limits as never)).rejects.toMatchObject(MISUSE);
    await expect(tenant.slow(NaN)).rejects.toMatchObject(MISUSE);
    await tenant.setLimits({ weight: 2, rate: { count: 5, perMs: 100 } });
    await tenant.setLimits({ weight: null });
    expect((await tenant.status())?.limits).toEqual({ rate: { count: 5, perMs: 100 } });
    expect(() => bus.work(queue(kit.name('other'), json()), () => {}, { tenantConcurrency: 0 })).toThrow(
      'tenantConcurrency',
    );
    await expect(
      bus.group(topic(kit.name('events'), json())).setLimits({ tenantConcurrency: 1 }),
    ).rejects.toMatchObject(MISUSE);
  });

  it('is unsupported on the log-based store', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 1 });
    const bus = await logBasedBus(kit);
    await expect(bus.enqueue(jobs, 1, { tenant: 'a' })).rejects.toMatchObject(UNSUPPORTED);
    expect(await bus.prepared.send([await bus.prepared.create(jobs, 1, { tenant: 'a' })])).toMatchObject([UNSUPPORTED]);
    await expect(bus.tenant(jobs, 'a').pause()).rejects.toMatchObject(UNSUPPORTED);
    await expect(bus.group(jobs).setLimits({ tenantConcurrency: 1 })).rejects.toMatchObject(UNSUPPORTED);
    await expect(bus.work(jobs, () => {}, { tenantConcurrency: 1 }).ready()).rejects.toMatchObject(UNSUPPORTED);
  });
}
