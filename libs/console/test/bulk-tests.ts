import { expect, it } from '@jest/globals';
import { Reject, fixed, json, queue } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import type { BulkAction, BulkResult, JobDryRun } from '../src/queues/bulk-api-types.js';
import { type OperationsFixture, WAIT_MS } from './operations-fixture.js';

const HOUR_MS = 3_600_000;

function setUp({ api, app }: OperationsFixture, name: string) {
  const retry = { attempts: 2, backoff: fixed(HOUR_MS) };
  const Jobs = queue(name, json<string>(), { tracked: true, partitions: 1, retry });
  const dryRun = async (action: BulkAction, scope: object = {}) => {
    const found = await api.post<JobDryRun>(`/queues/${name}/jobs/dry-run`, { action, ...scope });
    const apply = () => api.post<BulkResult>(`/queues/${name}/jobs/apply`, { action, jobs: found.jobs, confirm: true });
    return { ...found, apply };
  };
  const enqueue = (id: string, options: object = {}) => app.enqueue(Jobs, id, { id, ...options });
  return { app, Jobs, dryRun, enqueue, runs: [] as string[] };
}

/** The actions on a selection or a filter of unfinished jobs. */
export function unfinishedBulkTests(fixture: OperationsFixture, hasJobStore: boolean) {
  it('runs the delayed jobs of a dry run once, in the order of their key', async () => {
    const { app, Jobs, dryRun, enqueue, runs } = setUp(fixture, 'bulk.early');
    app.work(Jobs, (id) => void runs.push(id));
    const ids = Array.from({ length: 20 }, (_, index) => `job-${index}`);
    const at = new Date(Date.now() + HOUR_MS);
    await enqueue('last', { key: 'one', delayMs: 2 * HOUR_MS });
    await Promise.all(ids.map((id) => enqueue(id, { key: 'one', at })));
    const found = await dryRun('runNow');
    await enqueue('later', { at });
    expect(await found.apply()).toEqual({ changed: 21, skipped: [] });
    expect(await found.apply()).toMatchObject({ changed: 0 });
    await fixture.job(Jobs.name, 'last', 'completed');
    expect(runs).toEqual([...ids, 'last']);
    expect(await app.jobs(Jobs).counts()).toMatchObject({ delayed: 1 });
  });

  it("cancels a key's jobs without starting those behind its backoff", async () => {
    const { app, Jobs, dryRun, enqueue, runs } = setUp(fixture, 'bulk.keyed');
    app.work(Jobs, (id) => (runs.push(id) === 1 ? Promise.reject(new Error('down')) : undefined));
    for (const id of ['a', 'b', 'c']) await enqueue(id, { key: 'one' });
    await fixture.job(Jobs.name, 'a', 'retrying');
    const found = await dryRun('cancel', { ids: ['b', 'a', 'c', 'unknown', 'a'] });
    expect(found).toMatchObject({ excluded: 1, jobs: [{ id: 'c' }, { id: 'b' }, { id: 'a' }] });
    expect(await found.apply()).toEqual({ changed: 3, skipped: [] });
    // On the log-based store, the key stays blocked for the rest of the backoff.
    await enqueue('d', { key: hasJobStore ? 'one' : 'two' });
    await fixture.job(Jobs.name, 'd', 'completed');
    expect(runs).toEqual(['a', 'd']);
    for (const scope of [{ ids: [] }, { ids: null }, { state: 'any' }, { action: 'purge' }])
      await expect(dryRun('cancel', scope)).rejects.toMatchObject({ status: 400 });
  });

  if (hasJobStore) {
    it('counts the successors that a cancellation takes with it', async () => {
      const { app, Jobs, dryRun, enqueue } = setUp(fixture, 'bulk.followed');
      app.work(Jobs, () => Promise.reject(new Error('down')));
      for (const id of ['a', 'b', 'alone']) await enqueue(id);
      for (const id of ['a', 'b', 'alone']) await fixture.job(Jobs.name, id, 'retrying');
      await enqueue('a', { ifExists: 'after', delayMs: HOUR_MS });
      await enqueue('b', { ifExists: 'after', tenant: 'acme' });
      const counted = async (scope: object, action: BulkAction = 'cancel') => {
        const { jobs, successors, excluded } = await dryRun(action, scope);
        return { jobs: jobs.length, successors, excluded };
      };
      expect(await counted({})).toEqual({ jobs: 3, successors: 2, excluded: 0 });
      expect(await counted({ ids: ['a', 'alone'] })).toEqual({ jobs: 2, successors: 1, excluded: 0 });
      expect(await counted({ state: 'delayed' })).toEqual({ jobs: 0, successors: 0, excluded: 2 });
      expect(await counted({ state: 'retrying' }, 'runNow')).toEqual({ jobs: 3, successors: 0, excluded: 0 });
      await (await dryRun('cancel', { ids: ['a', 'alone'] })).apply();
      expect(await app.jobs(Jobs).counts()).toMatchObject({ delayed: 1, retrying: 1 });
    });
  }

  it('does not cancel a job that has started or was replaced since the dry run', async () => {
    const { app, Jobs, dryRun, enqueue } = setUp(fixture, 'bulk.changed');
    for (const id of ['same', 'replaced']) await enqueue(id, { delayMs: HOUR_MS });
    await enqueue('started');
    const found = await dryRun('cancel');
    let finish = () => {};
    const finished = new Promise<void>((resolve) => (finish = resolve));
    app.work(Jobs, () => finished);
    await fixture.job(Jobs.name, 'started', 'running');
    await enqueue('replaced', { delayMs: HOUR_MS, ifExists: 'replace' });
    expect(await found.apply().finally(finish)).toEqual({ changed: 1, skipped: ['started', 'replaced'] });
    await fixture.job(Jobs.name, 'started', 'completed');
  });
}

export function failedBulkTests(fixture: OperationsFixture) {
  it.each(['retry', 'remove'] as const)('does not %s a job that has failed since the dry run', async (action) => {
    const { app, Jobs, dryRun, enqueue, runs } = setUp(fixture, `bulk.${action}`);
    let status: number | undefined = 410;
    app.work(Jobs, (id) => (status ? Promise.reject(new Reject(`status ${status}`)) : void runs.push(id)));
    const errors = async () => (await dryRun(action)).shares.error.map(({ count, name }) => `${count} ${name}`).join();
    for (const id of ['a', 'b', 'again']) await enqueue(id);
    await until('three failures', async () => (await errors()) === '3 status 410', WAIT_MS);
    const found = await dryRun(action);
    status = 503;
    await app.job(Jobs, 'again').retry();
    await enqueue('later');
    await until('two more', async () => /2 status 503/.test(await errors()), WAIT_MS);
    status = undefined;
    expect(await found.apply()).toEqual({ changed: 2, skipped: ['again'] });
    const letters = await fixture.openLetters(`${Jobs.name}.workers`, 2);
    expect(letters.errors).toMatchObject([{ pattern: 'status 503', count: 2 }]);
    expect(await errors()).toBe('2 status 503');
    if (action === 'retry') await until('the retries', () => runs.length >= 2, WAIT_MS);
    expect(runs.sort()).toEqual(action === 'retry' ? ['a', 'b'] : []);
  });
}
