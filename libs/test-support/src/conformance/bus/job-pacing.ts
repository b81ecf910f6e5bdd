import { describe, expect, it } from '@jest/globals';
import { every, fixed, json, queue } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { MISUSE, UNSUPPORTED } from './job-names.js';
import { started } from './tracked-jobs.js';

const HOUR_MS = 3_600_000;

/** The ways to run fewer jobs than were sent: throttles, debounces, purges, expiries and skipped runs. */
export function describeJobPacing(kit: Kit): void {
  describe('pacing', () => {
    describeThrottles(kit);
    describePurges(kit);
    describeSkippedRuns(kit);
  });
}

function trackedJobs(kit: Kit) {
  return queue(kit.name('jobs'), json<string>(), { tracked: true });
}

function describeThrottles(kit: Kit): void {
  const once = { dedupeId: 'ada', dedupeMs: 60_000 };

  it('drops a tracked job within dedupeMs, also after the first has finished', async () => {
    const [jobs, bus, other] = [trackedJobs(kit), await started(kit, 'a'), await started(kit, 'b')];
    bus.work(jobs, () => {});
    const first = await bus.enqueue(jobs, 'first', once);
    await bus.job(jobs, first.id).result();
    const second = await other.enqueue(jobs, 'second', once);
    expect({ first, second }).toMatchObject({ first: { created: true }, second: { created: false } });
    expect((await bus.jobs(jobs).list()).jobs.map(({ id }) => id)).toEqual([first.id]);
  });

  it('keeps the job that a dropped one would have skipped or replaced', async () => {
    const [jobs, bus] = [trackedJobs(kit), await started(kit, 'shop')];
    await bus.enqueue(jobs, 'first', once);
    const sent = await Promise.all([
      bus.enqueue(jobs, 'dropped', { id: 'a', ...once }),
      bus.enqueue(jobs, 'kept', { id: 'a' }),
      bus.enqueue(jobs, 'dropped', { id: 'a', ifExists: 'replace', ...once }),
    ]);
    expect(sent.map(({ created }) => created)).toEqual([false, true, false]);
    expect(await bus.job(jobs, 'a').status({ payload: true })).toMatchObject({ payload: 'kept' });
  });

  it.each([{}, { key: 'k' }])('starts a replacement only after the replaced run has returned: %j', async (options) => {
    const [jobs, bus, other] = [trackedJobs(kit), await started(kit, 'a'), await started(kit, 'b')];
    const [gate, events] = [new Gate(), [] as string[]];
    const handler = async (job: string): Promise<void> => {
      events.push(job);
      if (job === 'first') await gate.passed.then(() => events.push('first returned'));
    };
    await Promise.all([bus, other].map((each) => each.work(jobs, handler).ready()));
    await bus.enqueue(jobs, 'first', { id: 'a' });
    await atLeast(1, events);
    for (const job of ['second', 'third']) await other.enqueue(jobs, job, { id: 'a', ifExists: 'replace', ...options });
    await bus.job(jobs, (await bus.enqueue(jobs, 'unrelated')).id).result();
    expect(await bus.job(jobs, 'a').status()).toMatchObject({ state: 'waiting' });
    gate.open();
    await bus.job(jobs, 'a').result();
    expect(events).toEqual(['first', 'unrelated', 'first returned', 'third']);
  });

  it.each([true, false])("does not spend a tenant's rate on expired jobs (tracked: %s)", async (tracked) => {
    const jobs = tracked ? trackedJobs(kit) : queue(kit.name('jobs'), json<string>());
    const [bus, seen] = [await started(kit, 'shop'), [] as string[]];
    for (const job of ['a', 'b', 'c']) await bus.enqueue(jobs, job, { tenant: 'acme', expiresAt: new Date(1) });
    for (const job of ['fresh', 'limited']) await bus.enqueue(jobs, job, { tenant: 'acme' });
    bus.work(jobs, (job) => void seen.push(job), { tenantRate: { count: 1, perMs: HOUR_MS } });
    await until('one job is left', async () => (await bus.backlog(jobs)).jobs === 1, WAIT_MS);
    expect(seen).toEqual(['fresh']);
  });
}

function describePurges(kit: Kit): void {
  const selections = [['waiting'], ['delayed'], ['retrying'], ['retrying', 'waiting'], []] as const;

  it.each(selections.map((state) => ({ state })))('purges only the states $state', async ({ state }) => {
    const [jobs, bus] = [trackedJobs(kit), await started(kit, 'shop')];
    bus.work(jobs, () => Promise.reject(new Error('later')));
    await bus.enqueue(jobs, '', { id: 'retrying', retry: { backoff: fixed(HOUR_MS) } });
    await until('it is retrying', async () => (await bus.jobs(jobs).counts()).retrying === 1, WAIT_MS);
    await bus.enqueue(jobs, '', { id: 'delayed', delayMs: HOUR_MS });
    await bus.enqueue(jobs.jobKind('unhandled', json<string>()), '', { id: 'waiting' });
    expect(await bus.jobs(jobs).purge({ state: state.length === 1 ? state[0] : state })).toBe(state.length);
    expect((await bus.jobs(jobs).list({ state: 'cancelled' })).jobs.map(({ id }) => id)).toEqual(state);
  });

  it('purges nothing for options that are invalid, or need the job store', async () => {
    const [jobs, bus] = [trackedJobs(kit), await logBasedBus(kit)];
    await bus.enqueue(jobs, 'kept');
    for (const options of ['waiting', { state: 'running' }, { state: null }, { states: ['waiting'] }])
      await expect(bus.jobs(jobs).purge(options as never)).rejects.toMatchObject(MISUSE);
    await expect(bus.jobs(jobs).purge({ state: 'waiting' })).rejects.toMatchObject(UNSUPPORTED);
    expect(await bus.jobs(jobs).purge()).toBe(1);
  });
}

function describeSkippedRuns(kit: Kit): void {
  const schedule = { recurrence: every(1_000), payload: '', skipIfWaiting: true };

  it('skips the times of a schedule while its run waits, also in a backlog', async () => {
    const [jobs, bus] = [trackedJobs(kit), await started(kit, 'shop')];
    const sync = jobs.jobKind('sync', json<string>());
    const schedules = bus.schedules(sync);
    // Its own run is neither among the newest jobs, nor among the first with its prefix.
    await bus.enqueue(sync, '', { id: 'busy@9' });
    await Promise.all(Array.from({ length: 30 }, (_, at) => bus.enqueue(sync, '', { id: `busy@1@${at}` })));
    await bus.enqueue(sync, '', { id: 'idle@other@1' });
    for (const id of ['busy', 'idle']) await schedules.set(id, schedule);
    const times = async () => (await schedules.list()).items.map(({ nextRunAtMs }) => nextRunAtMs);
    const firstMs = Math.max(...(await times()));
    bus.work(jobs, () => {});
    await until('two times have passed', async () => Math.min(...(await times())) >= firstMs + 2_000, WAIT_MS);
    const { jobs: all } = await bus.jobs(jobs).list({ order: 'oldest' });
    expect(all.slice(32).map(({ id }) => id)).toEqual([expect.stringMatching(/^idle@\d+$/)]);
  });

  it('stores skipIfWaiting with a schedule, and needs a tracked queue for it', async () => {
    const bus = await started(kit, 'shop');
    const schedules = bus.schedules(trackedJobs(kit));
    await schedules.set('a', { ...schedule, skipIfWaiting: false });
    expect(await schedules.get('a')).not.toHaveProperty('skipIfWaiting');
    await schedules.set('a', schedule);
    await schedules.set('a', { ...(await schedules.get('a'))!, payload: 'edited' });
    expect(await schedules.get('a')).toMatchObject({ payload: 'edited', skipIfWaiting: true });
    const untracked = queue(kit.name('untracked'), json<string>());
    await expect(bus.schedules(untracked).set('a', schedule)).rejects.toMatchObject(MISUSE);
  });
}
