import { expect, it } from '@jest/globals';
import { Reject, every, json, queue } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import type { JobList, JobMessageLookup, QueueList, QueuedMessages } from '../src/queues/api-types.js';
import { type OperationsFixture, WAIT_MS } from './operations-fixture.js';

const HOUR_MS = 3_600_000;
const confirm = true;

export function queueTests(fixture: OperationsFixture) {
  for (const define of [backlogTests, jobTests, pagingTests, retryAndScheduleTests, readOnlyTests]) define(fixture);
}

function backlogTests(fixture: OperationsFixture) {
  it('counts the backlog of an untracked queue, and pauses and resumes its workers', async () => {
    const { app, api } = fixture;
    const Mail = queue('mail', json<string>(), { partitions: 2, priorities: true });
    const beforeMs = Date.now();
    await app.enqueue(Mail, 'first', { key: 'a' });
    await app.enqueue(Mail, 'urgent', { priority: 'high' });
    await app.enqueue(Mail, 'later', { delayMs: HOUR_MS });
    const stats = await fixture.stats('mail', ({ unfinished, delayed }) => unfinished === 2 && delayed === 1);
    expect(stats).toMatchObject({ workers: 0, isTracked: false, isPaused: false, deadLetters: 0 });
    expect(stats.oldestAtMs).toBeGreaterThanOrEqual(beforeMs);
    expect(stats.nextDueAtMs).toBeGreaterThanOrEqual(beforeMs + HOUR_MS);
    const { messages } = await api.get<QueuedMessages>('/queues/mail/messages');
    expect(messages.map(({ preview }) => preview).sort()).toEqual(['"first"', '"urgent"']);
    expect((await api.get<QueueList>('/queues')).queues.map(({ name }) => name)).toEqual(['mail']);
    await expect(api.get('/queues/mail/jobs')).rejects.toMatchObject({ status: 409 });

    await api.post('/queues/mail/pause', { confirm });
    const done: string[] = [];
    const worker = app.work(Mail, (job) => void done.push(job));
    await until('the worker is paused', () => worker.health().state === 'paused', WAIT_MS);
    expect(await fixture.stats('mail')).toMatchObject({ isPaused: true, unfinished: 2 });
    await api.post('/queues/mail/resume');
    const drained = await fixture.stats('mail', ({ unfinished, workers }) => unfinished === 0 && workers === 1);
    expect(drained).toMatchObject({ isPaused: false, delayed: 1 });
    expect(drained.oldestAtMs).toBeUndefined();
    expect(done.sort()).toEqual(['first', 'urgent']);
  });

  it.each([
    ['keyed', 'k'],
    ['unkeyed', undefined],
  ])('takes the age of the %s backlog from the job that is unfinished, not from finished ones', async (name, key) => {
    const { app } = fixture;
    const Slow = queue(`slow.${name}`, json<string>(), { partitions: 1 });
    const releases = new Map<string, () => void>();
    app.work(Slow, (job) => new Promise<void>((resolve) => releases.set(job, resolve)), { concurrency: 2 });
    await app.enqueue(Slow, 'old');
    const finishOld = await until('the old job runs', () => releases.get('old'), WAIT_MS);
    const { oldestAtMs } = await fixture.stats(Slow.name, (stats) => stats.oldestAtMs !== undefined);
    await until('the clock advances', () => Date.now() > oldestAtMs!);
    await app.enqueue(Slow, 'new', { ...(key && { key }) });
    const finishNew = await until('the new job runs', () => releases.get('new'), WAIT_MS);
    finishOld();
    const after = await fixture.stats(Slow.name, (stats) => stats.oldestAtMs! > oldestAtMs!);
    expect(after.unfinished).toBe(1);
    finishNew();
  });
}

function jobTests(fixture: OperationsFixture) {
  it('shows tracked jobs, runs a delayed one now and cancels a running one', async () => {
    const { app, api } = fixture;
    const Reports = queue('reports', json<string>(), { tracked: true, partitions: 2, result: json<string>() });
    await app.enqueue(Reports, 'endless', { id: 'a/b?c' });
    await app.enqueue(Reports, 'long'.repeat(100), { id: 'later', delayMs: HOUR_MS });
    await fixture.job('reports', 'later', 'delayed');
    const list = await api.get<JobList>('/queues/reports/jobs?state=waiting');
    expect(list).toMatchObject({ counts: { waiting: 1, delayed: 1, running: 0 }, jobs: [{ id: 'a/b?c' }] });
    const messageOf = (id: string) =>
      api.get<JobMessageLookup>(`/queues/reports/job-message?id=${encodeURIComponent(id)}`);
    expect(await messageOf('a/b?c')).toMatchObject({ isInQueue: true, message: { preview: '"endless"' } });
    const isStored = (await fixture.engine.capabilities.jobs?.find('reports')) !== undefined;
    expect(await messageOf('later')).toMatchObject({ isInQueue: isStored, message: { bytes: 402 } });

    const started: string[] = [];
    let wasAborted = false;
    app.work(
      Reports,
      async (payload, { jobId, progress, signal }) => {
        started.push(jobId);
        if (payload !== 'endless') return payload;
        await progress({ rows: 7 });
        await until('the job is cancelled', () => signal.aborted, WAIT_MS);
        wasAborted = true;
        return 'ignored';
      },
      { concurrency: 2, order: 'none' },
    );
    const progress = async () => (await fixture.job('reports', 'a/b?c', 'running')).job.progress;
    expect(await until('progress', progress, WAIT_MS)).toEqual({ rows: 7 });
    expect(await messageOf('a/b?c')).toMatchObject({ isInQueue: true, message: { preview: '"endless"' } });
    await expect(api.post('/queues/reports/job/cancel', { id: 'a/b?c' })).rejects.toMatchObject({ status: 400 });
    await api.post('/queues/reports/job/cancel', { id: 'a/b?c', confirm });
    await until('the handler is aborted', () => wasAborted, WAIT_MS);
    await expect(api.post('/queues/reports/job/retry', { id: 'a/b?c' })).rejects.toMatchObject({
      status: 409,
      message: 'The job is cancelled. Only a failed job can be retried.',
    });

    const clicks = await Promise.allSettled(
      [1, 2, 3].map(() => api.post('/queues/reports/job/run-now', { id: 'later' })),
    );
    expect(clicks.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    const { result } = await fixture.job('reports', 'later', 'completed');
    expect(result).toMatchObject({ text: JSON.stringify('long'.repeat(100)) });
    // The record of the job that was run early stays in the delay log.
    const stats = await fixture.stats('reports', ({ unfinished }) => unfinished === 0);
    const listed = (await api.get<QueueList>('/queues')).queues.find(({ name }) => name === 'reports');
    expect([stats.delayed, stats.nextDueAtMs, listed?.delayed]).toEqual([0, undefined, 0]);
    expect(started).toEqual(['a/b?c', 'later']);
    expect(app.contracts.filter(({ name }) => name === 'reports')).toEqual([Reports]);
    expect(await app.job(Reports, 'a/b?c').status()).toMatchObject({ state: 'cancelled' });
  });
}

function pagingTests(fixture: OperationsFixture) {
  it('pages through jobs and limits the backlog, without a worker', async () => {
    const { app, api } = fixture;
    const Many = queue('many', json<number>(), { tracked: true, partitions: 1 });
    const ids = Array.from({ length: 120 }, (_, at) => `job ${at}`);
    await Promise.all(ids.map((id, at) => app.enqueue(Many, at, { id })));
    await fixture.stats('many', ({ unfinished }) => unfinished === ids.length);
    const pages: string[][] = [];
    for (let cursor: string | undefined = ''; cursor !== undefined;) {
      const page: JobList = await api.get(`/queues/many/jobs?cursor=${encodeURIComponent(cursor)}`);
      pages.push(page.jobs.map(({ id }) => id));
      ({ cursor } = page);
    }
    expect(pages.map(({ length }) => length)).toEqual([50, 50, 20]);
    expect(pages.flat().sort()).toEqual(ids.toSorted());
    await expect(api.get('/queues/many/jobs?cursor=nonsense')).rejects.toMatchObject({ status: 400 });
    const { messages, hasMore } = await api.get<QueuedMessages>('/queues/many/messages');
    expect({ count: messages.length, first: messages[0]?.preview, hasMore }).toEqual({
      count: 100,
      first: '0',
      hasMore: true,
    });
  });
}

function retryAndScheduleTests(fixture: OperationsFixture) {
  it('lists the attempts of a failed job, and leaves no dead letter to run it twice after a retry', async () => {
    const { app, api } = fixture;
    const retry = { attempts: 2, backoff: { firstMs: 1, maxMs: 1, factor: 1 } };
    const Imports = queue('imports', json<string>(), { tracked: true, partitions: 1, retry });
    let runs = 0;
    app.work(Imports, (payload) => {
      if (payload === 'other') throw new Reject('never');
      if (++runs <= 2) throw new Error(`failure ${runs}`);
    });
    await app.enqueue(Imports, 'file', { id: 'flaky' });
    await app.enqueue(Imports, 'other', { id: 'other' });
    expect(await fixture.job('imports', 'flaky', 'failed')).toMatchObject({
      job: { attempt: 2, error: { text: 'failure 2' } },
      failedAttempts: [{ attempt: 1, error: { text: 'failure 1' } }],
    });
    await fixture.openLetters('imports.workers', 2);
    await api.post('/queues/imports/job/retry', { id: 'flaky' });
    await fixture.job('imports', 'flaky', 'completed');
    expect((await fixture.scan({ group: 'imports.workers' })).letters).toMatchObject([{ error: 'never' }]);
    expect(runs).toBe(3);
  });

  it('runs a schedule once more without moving its next run', async () => {
    const { app, api } = fixture;
    const name = 'shop.cleanup.schedule';
    const recurrence = every(365 * 24 * HOUR_MS);
    let runs = 0;
    app.schedule('cleanup', recurrence, () => void runs++);
    const before = await fixture.stats(name, ({ delayed, when }) => delayed === 1 && when !== undefined);
    expect(before).toMatchObject({
      title: 'shop.cleanup',
      when: recurrence.text,
      nextDueAtMs: recurrence.next(Date.now()),
    });
    await api.post(`/queues/${name}/run`, { confirm });
    const after = await fixture.stats(name, ({ lastAtMs, unfinished }) => lastAtMs !== undefined && unfinished === 0);
    expect(runs).toBe(1);
    expect(after).toMatchObject({ delayed: 1, nextDueAtMs: before.nextDueAtMs });
    const { queues, schedules } = await api.get<QueueList>('/queues');
    expect([...queues, ...schedules].filter((each) => each.name.startsWith('shop.'))).toMatchObject([
      { name, workers: 1 },
    ]);
    await expect(api.post('/queues/imports/run', { confirm })).rejects.toMatchObject({ status: 409 });
  });
}

function readOnlyTests(fixture: OperationsFixture) {
  it('creates and writes nothing on a GET or for an unknown name', async () => {
    const { app, api, engine } = fixture;
    await app.enqueue(queue('quiet', json<string>(), { tracked: true, partitions: 1 }), 'job', { id: 'one' });
    const stored = async () => ({
      channels: (await engine.capabilities.listChannels()).map(({ channel }) => channel).sort(),
      jobLog: await engine.capabilities.admin.offsetRanges('quiet.tl-jobs', {}),
    });
    await fixture.stats('quiet');
    const before = await stored();
    for (const path of ['jobs', 'job?id=one', 'job-message?id=one', 'messages']) await api.get(`/queues/quiet/${path}`);
    for (const path of [
      '/queues/nope',
      '/queues/nope/jobs',
      '/queues/quiet/job?id=two',
      '/cluster/topic?name=nope',
      '/cluster/group?name=nope',
    ])
      await expect(api.get(path)).rejects.toMatchObject({ status: 404 });
    await expect(fixture.scan({ group: 'nope.workers' })).rejects.toMatchObject({ status: 404 });
    const selection = { group: 'nope.workers', fromOffset: 0, untilOffset: 1, newestAtMs: 1, confirm };
    await expect(api.post('/dead-letters/redrive', selection)).rejects.toMatchObject({ status: 404 });
    await expect(api.post('/queues/nope/pause', { confirm })).rejects.toMatchObject({ status: 404 });
    await expect(api.get('/queues/quiet/jobs?state=asleep')).rejects.toMatchObject({ status: 400 });
    expect(await stored()).toEqual(before);
  });
}
