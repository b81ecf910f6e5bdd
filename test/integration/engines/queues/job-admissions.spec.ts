import { expect, it } from '@jest/globals';
import { every, fixed, json, queue } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import { describeOnEachHost } from '../job-store-hosts.js';

const WAIT_MS = 30_000;
const HOUR_MS = 3_600_000;
const TRACKED = { tracked: true, result: json<string>() } as const;

describeOnEachHost((start) => {
  it('frees the id and the capacity of expired jobs without a worker, and still calls their hooks', async () => {
    const Codes = queue('codes', json<string>(), { ...TRACKED, maxWaiting: 2 });
    const [{ bus: api }, { bus: worker }] = [await start(), await start()];
    const events: string[] = [];
    await api
      .onJobFailed(Codes, (code, { jobId, error }) => void events.push(`${code} ${jobId} ${error.code}`))
      .ready();
    for (const id of ['a', 'b']) await api.enqueue(Codes, 'old', { id, expiresAt: new Date(1) });
    const expiresAt = new Date(Date.now() + HOUR_MS);
    for (const id of ['a', 'c'])
      expect(await api.enqueue(Codes, 'new', { id, expiresAt })).toEqual({ id, created: true });
    await expect(api.enqueue(Codes, 'new')).rejects.toMatchObject({ code: 'QUEUE_FULL' });
    worker.work(Codes, (code, { jobId }) => (events.push(`${code} ${jobId}`), code));
    await until('all have ended', () => events.length === 4, WAIT_MS);
    expect(events.sort()).toEqual(['new a', 'new c', 'old a EXPIRED', 'old b EXPIRED']);
    expect(await api.job(Codes, 'a').result()).toBe('new');
    // A bulk retry must not run the job that a newer one has superseded.
    await worker.drain(WAIT_MS);
    expect(await api.jobs(Codes).counts()).toMatchObject({ failed: 1, completed: 2 });
  });

  it('counts a due schedule and the seal of an ended set in the backlog', async () => {
    const Runs = queue('runs', json<string>(), TRACKED);
    const { bus } = await start();
    await bus.jobSet(Runs, 'empty').seal({ queue: Runs, payload: '' });
    expect(await bus.backlog(Runs)).toMatchObject({ jobs: 1 });
    await bus.schedules(Runs).set('poll', { recurrence: every(1_000), payload: '' });
    await until('the schedule counts', async () => (await bus.backlog(Runs)).jobs === 2, WAIT_MS);
  });

  it.each([10, 0])(
    'runs a job after one in its backoff, with its own result, keeping %d',
    async (keepFinishedCount) => {
      const Exports = queue(`exports-${keepFinishedCount}`, json<string>(), { ...TRACKED, keepFinishedCount });
      const [{ bus: api }, { bus: worker }] = [await start(), await start()];
      const ran: string[] = [];
      const run = async (version: string) => (ran.push(version) === 1 ? Promise.reject(new Error('timeout')) : version);
      worker.work(Exports, run, { retry: { backoff: fixed(HOUR_MS) } });
      const job = api.job(Exports, 'doc');
      await api.enqueue(Exports, 'first', { id: 'doc' });
      const first = job.result().catch(String);
      await until('the backoff', async () => (await job.status())?.state === 'retrying', WAIT_MS);
      expect(await api.enqueue(Exports, 'second', { id: 'doc', ifExists: 'after' })).toMatchObject({ created: true });
      const second = job.result();
      await job.status();
      await job.runNow();
      expect(await Promise.all([first, second])).toEqual(['first', 'second']);
      expect(ran).toEqual(['first', 'first', 'second']);
    },
  );

  it('returns the result of a job that ended, and was not kept, just before the call', async () => {
    const Quick = queue('quick', json<string>(), { ...TRACKED, keepFinishedCount: 0 });
    const { bus } = await start();
    await bus.work(Quick, (value) => value).ready();
    for (const value of ['first', 'second']) {
      await bus.enqueue(Quick, value, { id: 'a' });
      await until('it is forgotten', async () => (await bus.job(Quick, 'a').status()) === undefined, WAIT_MS);
      expect(await bus.job(Quick, 'a').result()).toBe(value);
    }
  });

  it('makes a set wait for the job that has the id of a member', async () => {
    const Pages = queue('pages', json<string>(), TRACKED);
    const { bus } = await start();
    const set = bus.jobSet(Pages, 'rebuild');
    await Promise.all([bus.enqueue(Pages, 'a', { id: 'a' }), bus.enqueue(Pages, 'a', { id: 'a', set: 'rebuild' })]);
    await set.seal({ queue: Pages, payload: 'final' });
    expect(await set.status()).toMatchObject({ state: 'sealed', counts: { waiting: 1 } });
    const ran: string[] = [];
    bus.work(Pages, (page) => (ran.push(page), page));
    await until('the final job', () => ran.includes('final'), WAIT_MS);
    expect(ran).toEqual(['a', 'final']);
  });

  it('does not report a member of a cancelled set as created', async () => {
    const Syncs = queue('syncs', json<string>(), TRACKED);
    const { bus } = await start();
    await bus.jobSet(Syncs, 'shop').cancel();
    const replace = { id: 'b', ifExists: 'replace' } as const;
    const options = [{}, { id: 'a' }, replace, replace, { set: 'other' }];
    const sent = await Promise.all(options.map((each) => bus.enqueue(Syncs, '', { set: 'shop', ...each })));
    expect(sent.map(({ created }) => created)).toEqual([false, false, false, false, true]);
    expect(await bus.job(Syncs, 'a').status()).toMatchObject({ state: 'cancelled' });
  });
});
