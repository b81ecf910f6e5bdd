import { expect, it } from '@jest/globals';
import { every, fixed, json, queue } from '@trunkline/bus';
import { INTERNAL_ID_PREFIX } from '@trunkline/job-store';
import { until } from '@trunkline/test-support';
import { job, openQueue } from '../job-store-fixture.js';
import { describeOnEachHost } from '../job-store-hosts.js';

const WAIT_MS = 30_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const tracked = (name: string) => queue(name, json<string>(), { tracked: true });

describeOnEachHost((start) => {
  it.each([-DAY_MS, DAY_MS])('keeps the delays and times of a sender whose clock is off by %d ms', async (skewMs) => {
    const Jobs = tracked(`delays${skewMs}`);
    const { bus } = await start(skewMs);
    const at = new Date(Date.now() + HOUR_MS);
    await bus.enqueue(Jobs, '', { id: 'delay', delayMs: HOUR_MS });
    await bus.enqueue(Jobs, '', { id: 'time', at });
    await bus.schedules(Jobs).set('poll', { recurrence: every(1_000), payload: '' });
    const hoursUntil = (atMs = 0): number => (atMs - Date.now()) / HOUR_MS;
    expect(hoursUntil((await bus.job(Jobs, 'delay').status())?.times.dueAtMs)).toBeCloseTo(1, 1);
    expect((await bus.job(Jobs, 'time').status())?.times.dueAtMs).toBe(at.getTime());
    expect(hoursUntil((await bus.schedules(Jobs).get('poll'))?.nextRunAtMs)).toBeCloseTo(0, 1);
  });

  it('keeps the order of a key while it reads the time of the server', async () => {
    const Jobs = queue('ordered', json<number>());
    const { bus } = await start();
    const ran: number[] = [];
    await bus.work(Jobs, (number) => void ran.push(number)).ready();
    await Promise.all([bus.enqueue(Jobs, 1, { key: 'k', at: new Date(1) }), bus.enqueue(Jobs, 2, { key: 'k' })]);
    await until('both have run', () => ran.length === 2, WAIT_MS);
    expect(ran).toEqual([1, 2]);
  });

  it('runs schedules and unexpired jobs on a worker whose clock is ahead, except for a paused tenant', async () => {
    const Jobs = tracked('fast');
    const [{ bus: api }, { bus: worker }] = [await start(), await start(DAY_MS)];
    const ran: string[] = [];
    const runsOf = (name: string): number => ran.filter((each) => each === name).length;
    await api.tenant(Jobs, 'unpaid').pause();
    await api.schedules(Jobs).set('held', { recurrence: every(1_000), payload: 'held', tenant: 'unpaid' });
    await api.schedules(Jobs).set('poll', { recurrence: every(1_000), payload: 'stored' });
    await api.enqueue(Jobs, 'fresh', { expiresAt: new Date(Date.now() + HOUR_MS) });
    worker.work(Jobs, (name) => void ran.push(name));
    worker.schedule('tick', every(1_000), () => void ran.push('coded'));
    await until('both schedules continue', () => runsOf('stored') >= 2 && runsOf('coded') >= 2, WAIT_MS);
    expect(runsOf('fresh')).toBe(1);
    expect(await api.jobs(Jobs).counts({ tenant: 'unpaid' })).toMatchObject({ waiting: 0 });
    await api.tenant(Jobs, 'unpaid').resume();
    await until('the late run', () => runsOf('held') > 0, WAIT_MS);
  });

  it('fails a job that expires during its delay or backoff, and calls the hooks', async () => {
    const Jobs = tracked('expiring');
    const { bus } = await start(-DAY_MS);
    const failures: string[] = [];
    await bus.onJobFailed(Jobs, (name, { error }) => void failures.push(`${name} ${error.code}`)).ready();
    await bus.work(Jobs, () => Promise.reject(new Error('timeout')), { retry: { backoff: fixed(HOUR_MS) } }).ready();
    const expiresAt = new Date(Date.now() + 500);
    await bus.enqueue(Jobs, 'retrying', { expiresAt });
    await bus.enqueue(Jobs, 'delayed', { expiresAt, delayMs: HOUR_MS });
    await until('both hooks', () => failures.length === 2, WAIT_MS);
    expect(failures.sort()).toEqual(['delayed EXPIRED', 'retrying EXPIRED']);
  });

  it('treats a record with an unknown internal id as an ordinary job', async () => {
    const Jobs = tracked('unknown');
    const { bus, engine } = await start();
    const ran: string[] = [];
    await openQueue(engine, Jobs.name);
    await engine.publish([
      job(Jobs.name, '"valid"', { id: `${INTERNAL_ID_PREFIX}other` }),
      job(Jobs.name, '{', { id: `${INTERNAL_ID_PREFIX}seal:damaged` }),
    ]);
    bus.work(Jobs, (name) => void ran.push(name));
    await until('both have ended', async () => ran.length > 0 && (await bus.jobs(Jobs).counts()).failed === 1, WAIT_MS);
    expect({ ran, health: bus.health().status }).toEqual({ ran: ['valid'], health: 'up' });
  });
});
