import { describe, expect, it } from '@jest/globals';
import { type Bus, type ClaimCheck, Reject, TrunklineError, every, queue, text } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { MISUSE, UNSUPPORTED } from './job-names.js';
import { TRACKED, reaches } from './job-repairs.js';
import { TestClaims, queueWithClaims } from './removed-payloads.js';
import { started } from './tracked-jobs.js';

const HOUR_MS = 3_600_000;
const NOTHING = { schedules: 0, jobs: 0, deadLetters: 0, claims: 0 };
const ADA = { tenant: 'ada' };

async function openLetters(box: ReturnType<Bus['deadLetters']>): Promise<string[]> {
  return (await Array.fromAsync(box.list())).filter(({ isRedriven }) => !isRedriven).map(({ error }) => error.text);
}

export function describeErasedTenants(kit: Kit): void {
  describe('erasing a tenant', () => {
    describeStoredData(kit);
    describeClaimStoreFaults(kit);
    describeLaterEffects(kit);
    describeOtherTenants(kit);
    describeLimits(kit);
  });
}

function describeStoredData(kit: Kit): void {
  it('removes its jobs, dead letters and large payloads, and those of no other tenant', async () => {
    const { pages, admin, claims, warnings, jobs, box, work, run } = await queueWithClaims(kit);
    const worker = work();
    await run('bad cleaned', ADA);
    await jobs.clean({ state: 'failed' });
    const discarded = await run('bad discarded', ADA);
    await box.discard(1);
    for (const page of ['ask', 'bad']) await run(page, ADA);
    await Promise.all([run('bad of adam', { tenant: 'adam' }), run('ask of no tenant')]);
    await worker.close(1_000);
    await admin.enqueue(pages, 'delayed', { ...ADA, delayMs: HOUR_MS });
    await admin.enqueue(pages, 'replaced', { ...ADA, id: 'same' });
    await admin.enqueue(pages, 'waiting', { ...ADA, id: 'same', ifExists: 'replace' });
    await admin.enqueue(pages, 'waiting of adam', { tenant: 'adam' });

    expect(await admin.tenant(pages, 'ada').erase()).toEqual({ schedules: 0, jobs: 4, deadLetters: 3, claims: 8 });
    expect(claims.texts).toEqual(['answer to ask of no tenant', 'ask of no tenant', 'bad of adam', 'waiting of adam']);
    expect((await jobs.list(ADA)).jobs).toEqual([]);
    expect(await jobs.counts()).toMatchObject({ waiting: 1, completed: 1, failed: 1, cancelled: 0, delayed: 0 });
    expect(await openLetters(box)).toEqual(['cannot read bad of adam']);
    expect(await discarded.retry()).toBe(false);
    expect({ again: await admin.tenant(pages, 'ada').erase(), warnings }).toEqual({ again: NOTHING, warnings: [] });
  });

  it('deletes the large payloads in a second call, if the first one has only removed the jobs', async () => {
    const { pages, admin, claims, work, run } = await queueWithClaims(kit);
    work();
    for (const page of ['done', 'bad']) await run(page, ADA);
    const withoutClaims = await started(kit, 'tool');
    expect(await withoutClaims.tenant(pages, 'ada').erase()).toEqual({ ...NOTHING, jobs: 2, deadLetters: 1 });
    expect(await admin.tenant(pages, 'ada').erase()).toEqual({ ...NOTHING, claims: 2 });
    expect(claims.texts).toEqual([]);
  });

  it('deletes a large payload and result before their job, because a second call might not find them', async () => {
    const { pages, admin, claims, jobs, work, run } = await queueWithClaims(kit);
    work();
    await run('ask', ADA);
    const listed: number[] = [];
    claims.beforeRemoval = async () => void listed.push((await jobs.list(ADA)).jobs.length);
    await admin.tenant(pages, 'ada').erase();
    expect({ listed, texts: claims.texts }).toEqual({ listed: [1, 1], texts: [] });
  });

  it('erases a job that is sent before the cancellations, with its large payload', async () => {
    const { pages, admin, claims, jobs } = await queueWithClaims(kit);
    await admin.enqueue(pages, 'first', ADA);
    claims.beforeRemoval = async () => {
      claims.beforeRemoval = () => {};
      await admin.enqueue(pages, 'meanwhile', ADA);
    };
    await admin.tenant(pages, 'ada').erase();
    expect({ jobs: (await jobs.list()).jobs, texts: claims.texts }).toEqual({ jobs: [], texts: [] });
  });
}

function describeClaimStoreFaults(kit: Kit): void {
  it('deletes a large result whose upload outlasts the erasure', async () => {
    const pages = queue(kit.name('pages'), text(), { ...TRACKED, result: text() });
    const [claims, gate] = [new TestClaims(), new Gate()];
    const put: ClaimCheck['put'] = (...args) => claims.put(...args).then((ticket) => gate.passed.then(() => ticket));
    const bus = kit.bus('worker', {
      claims: { overBytes: 10, put, get: claims.get, removeUnused: claims.removeUnused },
    });
    bus.work(pages, () => 'a long answer');
    await bus.start();
    await bus.enqueue(pages, 'ask', ADA);
    await until('the result is being uploaded', () => claims.texts.length > 0, WAIT_MS);
    await bus.tenant(pages, 'ada').erase();
    gate.open();
    await until('the result is deleted', () => claims.texts.length === 0, WAIT_MS);
    expect((await bus.jobs(pages).list()).jobs).toEqual([]);
  });

  it.each([0, 2, 4])('rejects and keeps the jobs if the claim store fails after %i deletions', async (deletions) => {
    const { pages, admin, claims, jobs, work, run } = await queueWithClaims(kit);
    const worker = work();
    for (const page of ['ask', 'bad']) await run(page, ADA);
    await worker.close(1_000);
    await admin.enqueue(pages, 'waiting', ADA);
    await admin.enqueue(queue(pages.name, text()), 'without an id', ADA);
    let left = deletions;
    claims.beforeRemoval = () => {
      if (left-- <= 0) throw new TrunklineError('STORE_UNAVAILABLE', 'the store is down');
    };
    await expect(admin.tenant(pages, 'ada').erase()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    expect(await jobs.counts(ADA)).toMatchObject({ completed: 1, waiting: 2 });
    left = Infinity;
    expect(await admin.tenant(pages, 'ada').erase()).toMatchObject({ claims: 5 - deletions });
    expect({ jobs: (await jobs.list()).jobs, texts: claims.texts }).toEqual({ jobs: [], texts: [] });
  });
}

function describeLaterEffects(kit: Kit): void {
  it('aborts a running job, which leaves no output and no dead letter when it fails afterwards', async () => {
    const pages = queue(kit.name('pages'), text(), { ...TRACKED, output: text(), concurrency: 1 });
    const [admin, worker] = [await started(kit, 'admin'), await started(kit, 'worker')];
    const [gate, signals] = [new Gate(), [] as AbortSignal[]];
    worker.work(pages, async (page, message) => {
      if (page === 'other') return;
      await message.emit(page);
      await message.saveCheckpoint(page);
      signals.push(message.signal);
      await gate.passed;
      throw new Reject(`cannot read ${page}`);
    });
    await admin.enqueue(pages, 'running', { ...ADA, id: 'same' });
    await atLeast(1, signals);
    await admin.enqueue(pages, 'successor', { ...ADA, id: 'same', ifExists: 'after' });
    await admin.enqueue(pages, 'waiting', ADA);
    expect(await admin.tenant(pages, 'ada').erase()).toEqual({ ...NOTHING, jobs: 3 });
    await until('the job is aborted', () => signals[0]!.aborted, WAIT_MS);
    gate.open();
    await reaches(admin.job(pages, (await admin.enqueue(pages, 'other')).id), 'completed');
    expect({ runs: signals.length, jobs: (await admin.jobs(pages).list(ADA)).jobs }).toEqual({ runs: 1, jobs: [] });
    await expect(Array.fromAsync(admin.job(pages, 'same').watch())).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' });
    expect(await Array.fromAsync(admin.deadLetters(`${pages.name}.workers`).list())).toEqual([]);
  });

  it('deletes its stored schedules and the final jobs that it would get, and lets those of others run', async () => {
    const [pages, reports] = [queue(kit.name('pages'), text(), TRACKED), queue(kit.name('reports'), text(), TRACKED)];
    const [bus, runs] = [await started(kit, 'admin'), [] as string[]];
    for (const tenant of ['ada', 'adam'])
      await bus.schedules(pages).set(tenant, { recurrence: every(HOUR_MS), payload: 'tick', tenant });
    for (const [set, target, tenant] of [
      ['own', pages, 'ada'],
      ['elsewhere', reports, 'ada'],
      ['shared', pages, 'adam'],
    ] as const) {
      await bus.enqueue(pages, 'member', { ...ADA, set });
      await bus.jobSet(pages, set).seal({ queue: target, payload: `end of ${set}`, tenant });
    }
    expect(await bus.tenant(pages, 'ada').erase()).toEqual({ ...NOTHING, schedules: 1, jobs: 5 });
    expect((await bus.schedules(pages).list()).items.map(({ id }) => id)).toEqual(['adam']);
    bus.work(pages, (page) => void runs.push(page));
    await atLeast(1, runs);
    await until('no job is left', async () => (await bus.backlog(pages)).jobs === 0, WAIT_MS);
    expect({ runs, reports: (await bus.jobs(reports).list()).jobs }).toEqual({ runs: ['end of shared'], reports: [] });
  });
}

function describeOtherTenants(kit: Kit): void {
  it('keeps the finished jobs of others in a queue that is at its keepFinishedCount', async () => {
    const pages = queue(kit.name('pages'), text(), { ...TRACKED, keepFinishedCount: 2 });
    const [bus, sender] = [await started(kit, 'admin'), await started(kit, 'sender')];
    bus.work(pages, () => {});
    for (const id of ['a', 'b'])
      await reaches(bus.job(pages, (await bus.enqueue(pages, 'page', { tenant: 'bob', id })).id), 'completed');
    for (const page of ['one', 'two']) await bus.enqueue(pages, page, { ...ADA, delayMs: HOUR_MS });
    await sender.enqueue(queue(pages.name, text()), 'without an id', { ...ADA, delayMs: HOUR_MS });
    expect(await bus.tenant(pages, 'ada').erase()).toEqual({ ...NOTHING, jobs: 3 });
    expect(await bus.jobs(pages).counts()).toMatchObject({ completed: 2, cancelled: 0, delayed: 0 });
  });

  it.each([
    { erased: 'ada', expected: { runs: ['ada', 'bob'], aborted: [true, false], tenant: 'bob' } },
    { erased: 'bob', expected: { runs: ['ada'], aborted: [false], tenant: 'ada' } },
  ])('erases only $erased, if a job of bob waits for the id of a running job of ada', async ({ erased, expected }) => {
    const pages = queue(kit.name('pages'), text(), TRACKED);
    const bus = await started(kit, 'admin');
    const [gate, runs, signals] = [new Gate(), [] as string[], [] as AbortSignal[]];
    bus.work(pages, async (page, { signal }) => {
      runs.push(page);
      signals.push(signal);
      await gate.passed;
    });
    await bus.enqueue(pages, 'ada', { ...ADA, id: 'same' });
    await atLeast(1, runs);
    await bus.enqueue(pages, 'bob', { tenant: 'bob', id: 'same', ifExists: 'after' });
    const result = await bus.tenant(pages, erased).erase();
    await until('the job is aborted', () => signals[0]!.aborted === expected.aborted[0], WAIT_MS);
    gate.open();
    expect({ result, left: (await bus.jobs(pages).list()).jobs.length }).toEqual({
      result: { ...NOTHING, jobs: 1 },
      left: 1,
    });
    await reaches(bus.job(pages, 'same'), 'completed');
    const { tenant } = (await bus.jobs(pages).list()).jobs[0]!;
    expect({ runs, aborted: signals.map(({ aborted }) => aborted), tenant }).toEqual(expected);
  });

  it('keeps the failed job, the dead letter and the large payload of another tenant that has reused an id', async () => {
    const { pages, admin, claims, box, work, run, fix } = await queueWithClaims(kit);
    work();
    await run('bad of ada', { ...ADA, id: 'same' });
    const job = await run('bad of bob', { tenant: 'bob', id: 'same' });
    expect(await admin.tenant(pages, 'ada').erase()).toEqual({ ...NOTHING, deadLetters: 1, claims: 1 });
    expect([await openLetters(box), claims.texts]).toEqual([['cannot read bad of bob'], ['bad of bob']]);
    fix();
    expect(await job.retry()).toBe(true);
    await reaches(job, 'completed');
  });

  it('deletes the large payload and result of a job whose id a completed job of another tenant has taken', async () => {
    const { pages, admin, claims, work, run } = await queueWithClaims(kit);
    work();
    await run('ask ada', { ...ADA, id: 'same' });
    await run('ask bob', { tenant: 'bob', id: 'same' });
    await admin.tenant(pages, 'ada').erase();
    expect(claims.texts).toEqual(['answer to ask bob', 'ask bob']);
  });
}

function describeLimits(kit: Kit): void {
  it('needs a tracked queue of the job store', async () => {
    const [bus, logBased] = [await started(kit, 'admin'), await logBasedBus(kit)];
    await expect(bus.tenant(queue(kit.name('plain'), text()), 'ada').erase()).rejects.toMatchObject(MISUSE);
    const logged = queue(kit.name('logged'), text(), TRACKED);
    await expect(logBased.tenant(logged, 'ada').erase()).rejects.toMatchObject(UNSUPPORTED);
  });
}
