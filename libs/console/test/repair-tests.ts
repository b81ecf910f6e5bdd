import { expect, it } from '@jest/globals';
import { Reject, every, fixed, json, queue } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import type { JobList, NamedPage, TenantView } from '../src/queues/api-types.js';
import { failedBulkTests, unfinishedBulkTests } from './bulk-tests.js';
import { type OperationsFixture, WAIT_MS } from './operations-fixture.js';

const HOUR_MS = 3_600_000;
const confirm = true;

/** What an operator does during an incident. */
export function repairTests(fixture: OperationsFixture, hasJobStore: boolean) {
  const suites = [failedJobTests, limitTests, ...(hasJobStore ? [tenantTests, waitTests, scheduleTests] : [])];
  for (const define of suites) define(fixture);
  unfinishedBulkTests(fixture, hasJobStore);
  failedBulkTests(fixture);
}

function failedJobTests(fixture: OperationsFixture) {
  it('previews, retries, corrects, removes and cleans failed jobs, and runs none twice', async () => {
    const { app, api } = fixture;
    const Payouts = queue('payouts', json<string>(), { tracked: true, partitions: 1 });
    const post = (action: string, body: object) => api.post(`/queues/payouts/${action}`, { ...body, confirm });
    const list = (query: string) => api.get<JobList>(`/queues/payouts/jobs?${query}`);
    const previews = async () => (await list('')).jobs.map(({ preview }) => preview!).sort();
    const ids = ['a', 'b', 'c', 'd', 'e'];
    for (const id of ids) await app.enqueue(Payouts, id, { id });
    expect(await previews()).toEqual(ids.map((id) => `"${id}"`));
    let isDown = true;
    const paid: string[] = [];
    app.work(Payouts, (to) => (isDown ? Promise.reject(new Reject(`cannot pay ${to}`)) : void paid.push(to)));
    for (const id of ids) await fixture.job('payouts', id, 'failed');
    expect(await previews()).toEqual(ids.map((id) => `"${id}"`));
    expect((await fixture.job('payouts', 'a', 'failed')).job.stack).toContain('repair-tests.ts');
    expect(await list('state=failed,waiting&offset=3')).toMatchObject({ total: 5, jobs: [{}, {}] });

    expect(await api.get('/queues/payouts/job-draft?id=c')).toMatchObject({ input: 'json', text: '"c"' });
    await expect(post('job/correct', { id: 'c', payload: '{' })).rejects.toMatchObject({ status: 400 });
    await post('job/correct', { id: 'c', payload: '"carol"' });
    await until(
      'it fails again',
      async () => (await fixture.job('payouts', 'c', 'failed')).job.error?.text === 'cannot pay carol',
      WAIT_MS,
    );
    expect(await previews()).toContain('"carol"');

    isDown = false;
    for (const invalid of [[], 'a', ['a', 1]])
      await expect(post('jobs/retry', { ids: invalid })).rejects.toMatchObject({ status: 400 });
    expect(await post('jobs/retry', { ids: ['a', 'c', 'a', 'x'] })).toEqual({ retried: 2, skipped: ['x'] });
    expect(await post('jobs/retry', { ids: ['a', 'b'] })).toEqual({ retried: 1, skipped: ['a'] });
    for (const id of ['a', 'b', 'c']) await fixture.job('payouts', id, 'completed');
    await expect(post('job/correct', { id: 'a', payload: '"x"' })).rejects.toMatchObject({ status: 409 });
    for (const id of ['a', 'd']) await post('job/remove', { id });
    await expect(post('job/remove', { id: 'd' })).rejects.toMatchObject({ status: 404 });
    expect(await post('clean', { state: 'failed' })).toEqual({ removed: 1 });
    expect(await post('jobs/retry-all', {})).toEqual({ retried: 0 });
    expect(await fixture.scan({ group: 'payouts.workers' })).toMatchObject({ open: 0 });
    expect(paid.sort()).toEqual(['a', 'b', 'carol']);
    expect(app.contracts.filter(({ name }) => name === 'payouts')).toEqual([Payouts]);
  });
}

function limitTests(fixture: OperationsFixture) {
  it('changes only the given limits of a queue, and none if one is invalid', async () => {
    const { app, api } = fixture;
    const Crawls = queue('crawls', json<string>(), { partitions: 1 });
    await app.enqueue(Crawls, 'page');
    const set = (limits: unknown) => api.post('/queues/crawls/limits', { limits, confirm });
    await set({ concurrency: 3, rate: { count: 5, perMs: 1_000 } });
    for (const invalid of [{ concurrency: 9, rate: { count: 5 } }, { concurrency: '2' }, { speed: 1 }, null])
      await expect(set(invalid)).rejects.toMatchObject({ status: 400 });
    await set({ rate: null });
    expect(await app.group(Crawls).getLimits()).toEqual({ concurrency: 3 });
    const { isStored } = await fixture.stats('crawls');
    const status = await set({ tenantConcurrency: 2 }).then(
      () => 200,
      (error: { status: number }) => error.status,
    );
    expect(status).toBe(isStored ? 200 : 501);
    expect(app.contracts.filter(({ name }) => name === 'crawls')).toEqual([Crawls]);
  });
}

function tenantTests(fixture: OperationsFixture) {
  it('counts, finds, retries and cleans the failed jobs of one tenant', async () => {
    const { app, api } = fixture;
    const Bills = queue('bills', json<number>(), { tracked: true });
    let isDown = true;
    const sent: number[] = [];
    app.work(Bills, (bill) => (isDown ? Promise.reject(new Reject('no')) : void sent.push(bill)));
    for (const [bill, tenant] of ['north', 'south', 'north', 'northwest'].entries()) {
      await app.enqueue(Bills, bill, { tenant, id: String(bill) });
      await fixture.job('bills', String(bill), 'failed');
    }
    isDown = false;
    expect(await api.get('/queues/bills/jobs?tenant=north')).toMatchObject({
      total: 2,
      matching: { failed: 2 },
      counts: { failed: 4 },
    });
    expect(await fixture.scan({ group: 'bills.workers', q: 'NORTH' })).toMatchObject({ open: 3 });
    const { open, selection } = await fixture.scan({ group: 'bills.workers', tenant: 'north' });
    expect(open).toBe(2);
    expect(await api.post('/queues/bills/jobs/retry-all', { tenant: 'north', confirm })).toEqual({ retried: 2 });
    expect(await api.post('/queues/bills/clean', { state: 'failed', tenant: 'south', confirm })).toEqual({
      removed: 1,
    });
    expect(await api.post('/dead-letters/discard', { ...selection, confirm })).toEqual({ discarded: 0 });
    for (const id of ['0', '2']) await fixture.job('bills', id, 'completed');
    expect(sent.sort((a, b) => a - b)).toEqual([0, 2]);
    expect((await fixture.scan({ group: 'bills.workers' })).letters).toMatchObject([{ message: { preview: '3' } }]);
  });

  it("searches tenants beyond the store's first page", async () => {
    const { app, api } = fixture;
    const Feeds = queue('feeds', json<number>());
    await Promise.all(Array.from({ length: 1_100 }, (_, at) => app.enqueue(Feeds, at, { tenant: `Shop-${at}` })));
    const { items } = await api.get<NamedPage<TenantView>>('/queues/feeds/tenants?q=shop-999');
    expect(items).toMatchObject([{ name: 'Shop-999', counts: { waiting: 1 } }]);
  });
}

function waitTests(fixture: OperationsFixture) {
  it('says why each job waits', async () => {
    const { app, api } = fixture;
    const Renders = queue('renders', json<string>(), {
      tracked: true,
      retry: { attempts: 3, backoff: fixed(HOUR_MS) },
    });
    const enqueue = (id: string, options = {}) => app.enqueue(Renders, id, { id, ...options });
    let finish = (): void => {};
    const mayFinish = new Promise<void>((resolve) => (finish = resolve));
    await enqueue('flaky', { key: 'k' });
    await api.post('/queues/renders/tenant/pause', { tenant: 'idle', confirm });
    await enqueue('paused', { tenant: 'idle' });
    await enqueue('sameKey', { key: 'k' });
    await enqueue('later', { delayMs: HOUR_MS });
    for (const id of ['slow', 'second']) await enqueue(id, { tenant: 'busy' });
    await app.enqueue(Renders.jobKind('video', json()), 1, { id: 'video' });
    app.work(Renders, (id) => (id === 'flaky' ? Promise.reject(new Error('no fonts')) : mayFinish), {
      tenantConcurrency: 1,
    });
    const expectReasons = (expected: Record<string, string>) =>
      until(
        'the reasons',
        async () => {
          const { jobs } = await api.get<JobList>('/queues/renders/jobs');
          expect(
            Object.fromEntries(
              jobs.map(({ id, waitReasons = [] }) => [id, waitReasons.map(({ code }) => code).join()]),
            ),
          ).toMatchObject(expected);
          return true;
        },
        WAIT_MS,
      );
    try {
      await expectReasons({
        flaky: 'backoff',
        sameKey: 'key',
        paused: 'tenant-paused',
        later: 'delay',
        slow: '',
        second: 'tenant-concurrency',
        video: 'no-worker-for-kind',
      });
      await api.post('/queues/renders/pause', { confirm });
      await expectReasons({ second: 'queue-paused', paused: 'queue-paused,tenant-paused' });
    } finally {
      finish();
    }
  });
}

function scheduleTests(fixture: OperationsFixture) {
  it('edits a stored schedule and runs it once, with its tenant', async () => {
    const { app, api } = fixture;
    const Digests = queue('digests', json<string>(), { tracked: true });
    const post = <T>(action: string, body: object) =>
      api.post<T>(`/queues/digests/schedule/${action}`, { id: 'yearly', confirm, ...body });
    const stored = () => api.get<object>('/queues/digests/schedule?id=yearly&draft=1');
    await app.schedules(Digests).set('yearly', { recurrence: every(8_760 * HOUR_MS), payload: 'old', tenant: 'north' });
    const before = await stored();
    for (const invalid of [{}, { payload: '{' }, { recurrence: 'often', payload: '"new"' }])
      await expect(post('edit', invalid)).rejects.toMatchObject({ status: 400 });
    for (const action of ['edit', 'run'])
      await expect(post(action, { id: 'x', payload: '1' })).rejects.toMatchObject({ status: 404 });
    expect(await stored()).toEqual(before);
    await post('edit', { recurrence: '0 3 29 2 * Europe/Berlin', payload: '"new"' });
    const edited = await stored();
    expect(edited).toMatchObject({ recurrence: '0 3 29 2 * Europe/Berlin', draft: { text: '"new"' } });
    const { jobId } = await post<{ jobId: string }>('run', {});
    expect(await app.job(Digests, jobId).status({ payload: true })).toMatchObject({ payload: 'new', tenant: 'north' });
    expect(await stored()).toEqual(edited);
  });
}
