import { describe, expect, it } from '@jest/globals';
import { JOB_HEADER, type JobQuery } from '@trunkline/bus/engine';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, bytesOf, rejection, textOf } from '../kit.js';
import { describeInternalJobs } from './internal-jobs.js';
import { describeJobAdmissions } from './job-admissions.js';
import { describeJobImports } from './job-imports.js';
import { describeJobKeys } from './job-keys.js';
import { describeLateCalls } from './job-late-calls.js';
import { describeJobListings } from './job-listings.js';
import { describeJobOutput } from './job-output.js';
import { describeJobRetention } from './job-retention.js';
import { describeJobSets } from './job-sets.js';
import { describeJobTenants } from './job-tenants.js';
import { describeJobWatches } from './job-watches.js';
import { describeQueueMoves } from './queue-moves.js';
import { ERROR, NO_JOBS, TestQueue, YEAR_MS, leaseOf, valuesOf } from './test-queue.js';

/** The port `JobStore`. The scheduling rules themselves are tested against a model, in `@trunkline/job-store`. */
export function describeJobStore(kit: Kit): void {
  describe('the job store', () => {
    describeOwnership(kit);
    describeLifeCycle(kit);
    describeScheduling(kit);
    describeJobKeys(kit);
    describeLateCalls(kit);
    describeChanges(kit);
    describeQueries(kit);
    describeJobListings(kit);
    describeJobAdmissions(kit);
    describeJobRetention(kit);
    describeInternalJobs(kit);
    describeJobTenants(kit);
    describeJobSets(kit);
    describeJobOutput(kit);
    describeJobWatches(kit);
    describeJobImports(kit);
    describeQueueMoves(kit);
  });
}

function describeOwnership(kit: Kit): void {
  it('owns the channels that it creates, and no others', async () => {
    const { engine, channel } = await TestQueue.open(kit);
    const jobs = engine.capabilities.jobs!;
    const [plain, missing] = [await kit.channel(engine), kit.name('missing')];
    expect(await jobs.find(channel)).toBeDefined();
    expect(await jobs.open({ channel: plain, isWork: true })).toBeUndefined();
    expect(await jobs.find(missing)).toBeUndefined();
    expect((await engine.capabilities.listChannels()).map((each) => each.channel)).not.toContain(missing);
    expect(await engine.capabilities.hasChannel(missing)).toBe(false);
    await engine.ensure([{ channel: missing }]);
    expect(await engine.capabilities.hasChannel(missing)).toBe(true);
  });

  it('gives up a queue only while its records tell the whole state', async () => {
    const [fresh, used] = [await TestQueue.open(kit), await TestQueue.open(kit)];
    const jobs = fresh.engine.capabilities.jobs!;
    for (const queue of [fresh, used]) await queue.send('a', { id: 'a' });
    await used.port.change('a', 'cancel');
    expect({ fresh: await jobs.disown(fresh.channel), used: await jobs.disown(used.channel) }).toEqual({
      fresh: true,
      used: false,
    });
    expect(await rejection(fresh.port.lookup('a'))).toMatchObject({ code: 'UNSUPPORTED' });
    expect(await jobs.open({ channel: fresh.channel, isWork: true })).toBeUndefined();
    expect(await used.port.lookup('a')).toMatchObject({ state: 'cancelled' });
  });

  it('runs the records of other partitions', async () => {
    const queue = await TestQueue.open(kit, kit.name('jobs'), 3);
    for (const partition of [0, 1, 2]) await queue.send(`in ${partition}`, {}, partition);
    expect((await queue.port.stats()).counts.waiting).toBe(3);
    const worker = await queue.join();
    const jobs = [await worker.claimOne(), await worker.claimOne(), await worker.claimOne()];
    for (const job of jobs) await worker.settle(job);
    expect(new Set(valuesOf(jobs))).toEqual(new Set(['in 0', 'in 1', 'in 2']));
    expect((await queue.port.stats()).counts).toEqual(NO_JOBS);
  });

  it('lists the jobs of all partitions in pages, and finds their records', async () => {
    const queue = await TestQueue.open(kit, kit.name('jobs'), 3);
    const sent = [0, 0, 1, 1, 1, 2].map((partition, index) => ({ partition, value: `job ${index}` }));
    for (const { partition, value } of sent) await queue.send(value, {}, partition);
    const listAll = async (order: 'oldest' | 'newest'): Promise<unknown[]> => {
      const values: unknown[] = [];
      for (let after: number | undefined, hasMore = true; hasMore;) {
        const page = await queue.port.list({ order, limit: 2, after });
        for (const { offset } of page.jobs) values.push(textOf((await queue.port.record(offset))!.value));
        [after, hasMore] = [page.jobs.at(-1)?.offset, page.hasMore];
      }
      return values;
    };
    expect(await listAll('oldest')).toEqual(sent.map(({ value }) => value));
    expect(await listAll('newest')).toEqual(sent.map(({ value }) => value).toReversed());
    const { jobs, skipped = 0 } = await queue.port.list({ order: 'oldest', limit: 1, skip: 3 });
    expect(textOf((await queue.port.record(jobs[0]!.offset))!.value)).toBe(`job ${skipped}`);
  });

  it('keeps every state over a restart', async () => {
    const before = await TestQueue.open(kit);
    for (const id of ['completed', 'failed', 'retrying']) await before.send(id, { id });
    const worker = await before.join();
    await worker.settle(await worker.claimOne(), { kind: 'complete', result: bytesOf('result') });
    await worker.settle(await worker.claimOne(), { kind: 'fail', error: ERROR });
    const last = await worker.claimOne();
    await worker.settle(last, { kind: 'retry', delayMs: YEAR_MS, attempt: 2, error: ERROR });
    await before.send('delayed', { id: 'delayed', dueAt: Date.now() + YEAR_MS });
    await before.send('waiting', { id: 'waiting' });
    const listed = await before.port.list({ order: 'id', limit: 10 });
    await kit.restart();
    const after = await TestQueue.open(kit, before.channel);
    expect(await after.port.list({ order: 'id', limit: 10 })).toEqual(listed);
    expect(listed.jobs.map(({ state }) => state)).toEqual(listed.jobs.map(({ id }) => id));
    expect(textOf((await after.finished('completed'))?.result)).toBe('result');
    const next = await (await after.join()).claimOne();
    expect({ id: next.id, hasHigherToken: next.token > last.token }).toEqual({ id: 'waiting', hasHigherToken: true });
  });
}

function describeLifeCycle(kit: Kit): void {
  it.each([6, 200_000])('takes a job from waiting to completed, with a result of %i bytes', async (size) => {
    const queue = await TestQueue.open(kit);
    const id = '{é} 😀:\u0001/x';
    await queue.send('k:payload', { id });
    expect(await queue.port.lookup(id)).toMatchObject({ id, state: 'waiting', starts: 0, startedAtMs: 0 });
    const finished = queue.finished(id);
    const worker = await queue.join();
    const job = await worker.claimOne();
    expect(job).toMatchObject({ id, kind: '', attempt: 1, crashes: 0, failures: undefined, isRestarted: false });
    expect([job.record.key, job.record.value, job.record.headers.get(JOB_HEADER.id)].map(textOf)).toEqual([
      'k',
      'k:payload',
      id,
    ]);
    await worker.port.progress(leaseOf(job), '{"rows":5}');
    expect(await queue.port.lookup(id)).toMatchObject({ state: 'running', starts: 1, progress: '{"rows":5}' });
    await worker.settle(job, { kind: 'complete', result: bytesOf('r'.repeat(size)) });
    for (const seen of [await finished, await queue.finished(id)]) {
      expect({ state: seen?.state, result: textOf(seen?.result) }).toEqual({
        state: 'completed',
        result: 'r'.repeat(size),
      });
    }
    expect(await queue.finished('unknown')).toBeUndefined();
  });

  it('keeps the attempt and the errors of a retry, and restarts a failed job on request', async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('payload', { id: 'a' });
    const worker = await queue.join();
    const failures = { count: 1, firstMs: Date.now() };
    await worker.settle(await worker.claimOne(), { kind: 'retry', delayMs: 30, attempt: 2, failures, error: ERROR });
    const second = await worker.claimOne();
    expect(second).toMatchObject({ attempt: 2, failures });
    await worker.settle(second, { kind: 'fail', error: ERROR });
    const failed = await queue.port.lookup('a', { withRecord: true });
    expect(failed).toMatchObject({
      state: 'failed',
      starts: 2,
      error: ERROR,
      failedAttempts: [{ attempt: 1, error: ERROR }],
    });
    expect(textOf(failed?.record?.value)).toBe('payload');
    expect([await queue.port.change('a', 'retry'), await queue.port.change('a', 'retry')]).toEqual([true, false]);
    expect(await worker.claimOne()).toMatchObject({ id: 'a', attempt: 1, failures: undefined, isRestarted: true });
  });

  it('counts an expiry as a crash but not a release, and fences the earlier lease', async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('a', { id: 'a' });
    const worker = await queue.join();
    const first = await worker.claimOne();
    await worker.settle(first, { kind: 'release', hasStarted: false });
    await worker.settle(await worker.claimOne(), { kind: 'expire' });
    const third = await worker.claimOne();
    await worker.settle(first);
    expect(await worker.port.renew([first, third].map(leaseOf))).toEqual({ lost: [leaseOf(first)], revoked: [] });
    expect({ crashes: third.crashes, hasHigherToken: third.token > first.token }).toEqual({
      crashes: 1,
      hasHigherToken: true,
    });
    expect(await queue.port.lookup('a')).toMatchObject({ state: 'running', starts: 2 });
  });

  it('forgets finished jobs, but reports each outcome to those that wait', async () => {
    const queue = await TestQueue.open(kit);
    for (const id of ['a', 'b', 'c']) await queue.send(id, { id });
    const worker = await queue.join({ keepFinishedCount: 1, keepFinishedMs: YEAR_MS });
    const waits = ['a', 'b', 'c'].map((id) => queue.finished(id));
    const jobs = await worker.claim();
    await queue.port.stats(); // The waits have reached the server.
    await worker.port.settle(jobs.map((job) => ({ kind: 'complete', result: job.record.value!, ...leaseOf(job) })));
    expect((await Promise.all(waits)).map((job) => textOf(job?.result))).toEqual(['a', 'b', 'c']);
    expect((await queue.port.list({ order: 'id', limit: 10 })).jobs.map(({ id }) => id)).toEqual(['c']);
  });
}

function describeScheduling(kit: Kit): void {
  it('wakes a waiting claim, and ends one that is aborted', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    const controller = new AbortController();
    const aborted = worker.claim({}, controller.signal);
    await queue.port.stats();
    controller.abort();
    expect(await aborted).toEqual([]);
    const waiting = worker.claim();
    await queue.port.stats();
    await queue.send('a');
    expect(valuesOf(await waiting)).toEqual(['a']);
  });

  it('keeps a key closed until its whole run has ended', async () => {
    const queue = await TestQueue.open(kit);
    for (const value of ['a:1', 'a:2', 'a:3', 'b:1']) await queue.send(value);
    const [first, second] = [await queue.join(), await queue.join()];
    const leased = await first.claim({ count: 2, perKeyMax: 2 });
    await first.settle(leased[0]!);
    expect({ leased: valuesOf(leased), others: valuesOf(await second.claim()) }).toEqual({
      leased: ['a:1', 'a:2'],
      others: ['b:1'],
    });
    const waiting = second.claim();
    await first.settle(leased[1]!);
    expect(valuesOf(await waiting)).toEqual(['a:3']);
  });

  it('postpones a job that is released with a delay, with its key, its attempt and its crashes', async () => {
    const queue = await TestQueue.open(kit);
    for (const value of ['a:1', 'a:2', 'b:1', 'c:1']) await queue.send(value, { id: value });
    const worker = await queue.join();
    await worker.settle(await worker.claimOne(), { kind: 'expire' });
    const [soon, late] = await worker.claim({ count: 2 });
    await worker.settle(late!, { kind: 'release', hasStarted: false, delayMs: YEAR_MS });
    const releasedMs = Date.now();
    await worker.settle(soon!, { kind: 'release', hasStarted: false, delayMs: 200 });
    expect((await queue.port.stats()).counts).toEqual({ ...NO_JOBS, waiting: 4 });
    const jobs = [await worker.claimOne(), await worker.claimOne()];
    expect(Date.now() - releasedMs).toBeGreaterThanOrEqual(199);
    expect(jobs).toMatchObject([{ id: 'c:1' }, { id: 'a:1', attempt: 1, crashes: 1 }]);
    const { jobs: waiting } = await queue.port.list({ order: 'id', limit: 9, state: 'waiting' });
    expect(waiting).toMatchObject([{ id: 'a:2' }, { id: 'b:1', state: 'waiting', starts: 0 }]);
    expect(await queue.port.purge({ states: ['waiting', 'retrying'] })).toBe(2);
  });

  it('leases the jobs of one key together if the claim ignores keys', async () => {
    const queue = await TestQueue.open(kit);
    for (const value of ['a:1', 'a:2', 'a:3']) await queue.send(value);
    expect(valuesOf(await (await queue.join()).claim({ ignoresKeys: true }))).toEqual(['a:1', 'a:2', 'a:3']);
  });

  it('makes delayed jobs available in the order of their times, with no worker running', async () => {
    const queue = await TestQueue.open(kit);
    const dueAt = Date.now() + 300;
    await queue.send('k:never', { dueAt: dueAt + YEAR_MS });
    await Promise.all([2, 0, 1].map((index) => queue.send(`k:${index}`, { dueAt: dueAt + index })));
    const sentMs = Date.now();
    await until('three due jobs', async () => (await queue.port.stats()).counts.waiting === 3, WAIT_MS);
    expect(Date.now()).toBeGreaterThanOrEqual(dueAt);
    const values = valuesOf(await (await queue.join()).claim({ perKeyMax: 10 }));
    // On a stalled machine a job may be overdue when it arrives, and is then available at that moment.
    if (sentMs < dueAt) expect(values).toEqual(['k:0', 'k:1', 'k:2']);
    expect(values).toHaveLength(3);
  });

  it('leases by priority, and only the kinds of the claim', async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('other kind', { kind: '{a} é', priority: 1 });
    await queue.send('normal');
    for (let index = 0; index < 8; index++) await queue.send('high', { priority: 1 });
    const worker = await queue.join();
    expect(valuesOf(await worker.claim()).join(' ')).toBe('high high high high high high high normal high');
    expect(await worker.claimOne({ kinds: ['{a} é'] })).toMatchObject({ kind: '{a} é' });
  });
}

function describeChanges(kit: Kit): void {
  it('skips a job whose id is taken, unless it replaces', async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('first', { id: 'kept' });
    await queue.send('second', { id: 'kept' });
    await queue.send('first', { id: 'replaced', dueAt: Date.now() + YEAR_MS });
    const finished = queue.finished('replaced');
    await queue.send('second', { id: 'replaced', ifExists: 'replace' });
    const worker = await queue.join();
    const jobs = await worker.claim();
    expect(valuesOf(jobs)).toEqual(['first', 'second']);
    await worker.settle(jobs[1]!);
    expect(await finished).toMatchObject({ state: 'completed' });
  });

  it('revokes the lease of a cancelled job, and keeps its key closed until it is settled', async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('k:1', { id: 'a' });
    await queue.send('k:2');
    const worker = await queue.join();
    const job = await worker.claimOne();
    expect([await queue.port.change('a', 'cancel'), await queue.port.change('a', 'cancel')]).toEqual([true, false]);
    await until('the revocation', () => worker.revoked.includes(job.token), WAIT_MS);
    expect(await worker.port.renew([leaseOf(job)])).toEqual({
      lost: [],
      revoked: [leaseOf(job)],
      ...(worker.port.hasSuccessor === undefined && { blocking: [leaseOf(job)] }),
    });
    await queue.send('free');
    expect(valuesOf(await worker.claim())).toEqual(['free']);
    await worker.settle(job);
    expect(valuesOf(await worker.claim())).toEqual(['k:2']);
    expect(await queue.finished('a')).toMatchObject({ state: 'cancelled' });
  });

  it('runs a delayed job early, and purges what is not running', async () => {
    const queue = await TestQueue.open(kit);
    for (const id of ['early', 'late']) await queue.send(id, { id, dueAt: Date.now() + YEAR_MS });
    const claimed = (await queue.join()).claim();
    expect(await queue.port.change('early', 'runNow')).toBe(true);
    expect(valuesOf(await claimed)).toEqual(['early']);
    await queue.send('tracked', { id: 'waiting' });
    await queue.send('untracked');
    expect(await queue.port.purge({ states: ['waiting', 'retrying'] })).toBe(2);
    expect(await queue.port.purge({ states: ['delayed', 'waiting', 'retrying'] })).toBe(1);
    expect((await queue.port.stats()).counts).toEqual({ ...NO_JOBS, running: 1, cancelled: 2 });
  });

  it('counts a leased job as waiting on request, and cancels one that a purge has passed unless it starts', async () => {
    const queue = await TestQueue.open(kit);
    for (const id of ['marked', 'late', 'released', 'started']) await queue.send(id, { id });
    const worker = await queue.join();
    const [marked, late, released, started] = (await worker.claim()).map(leaseOf);
    expect(await worker.port.mark(marked!, 'waiting')).toBe(true);
    expect(await queue.port.lookup('marked')).toMatchObject({ state: 'waiting', starts: 0 });
    expect(await worker.port.renew([marked!])).toEqual({ lost: [], revoked: [] });
    expect(await queue.port.purge({ states: ['waiting', 'retrying'] })).toBe(1);
    expect(await worker.port.mark(marked!, 'running')).toBe(false);
    expect(await worker.port.mark(late!, 'waiting')).toBe(false);
    await worker.port.settle([
      { ...released!, kind: 'release', hasStarted: false },
      { ...started!, kind: 'release', hasStarted: true },
    ]);
    expect((await queue.port.stats()).counts).toEqual({ ...NO_JOBS, waiting: 1, cancelled: 3 });
  });

  it('adopts a job under a free id', async () => {
    const queue = await TestQueue.open(kit);
    for (const value of ['first', 'second']) await queue.send(value);
    const worker = await queue.join();
    const adopted = [];
    for (const job of await worker.claim()) adopted.push(await worker.port.adopt(leaseOf(job), 'a'));
    expect(adopted).toEqual([true, false]);
    expect(await queue.port.lookup('a')).toMatchObject({ state: 'running' });
  });
}

function describeQueries(kit: Kit): void {
  it('pages by id and by age, and reads the record of a listed job', async () => {
    const queue = await TestQueue.open(kit);
    for (const id of ['b', 'é', 'a', 'Z'])
      await queue.send(id, { id, ...(id === 'a' && { dueAt: Date.now() + YEAR_MS }) });
    await queue.send('untracked', { kind: 'x' });
    const page = async (query: JobQuery): Promise<string> => {
      const { jobs, hasMore } = await queue.port.list(query);
      return `${jobs.map(({ id }) => id ?? '-').join(' ')}${hasMore ? ' …' : ''}`;
    };
    expect(await page({ order: 'id', limit: 2 })).toBe('Z a …');
    expect(await page({ order: 'id', limit: 2, after: 'a' })).toBe('b é');
    expect(await page({ order: 'oldest', limit: 9, state: 'waiting' })).toBe('b é Z -');
    const { offset } = (await queue.port.list({ order: 'newest', limit: 1, kind: 'x' })).jobs[0]!;
    expect(await page({ order: 'newest', limit: 2, after: offset })).toBe('Z a …');
    expect(textOf((await queue.port.record(offset))?.value)).toBe('untracked');
  });

  it('passes over the jobs before a page without returning them', async () => {
    const queue = await TestQueue.open(kit);
    const ids = Array.from({ length: 1_500 }, (_, index) => `job-${1_000 + index}`);
    await queue.admit(...ids.map((id, index) => ({ id, kind: index < 1_200 ? 'early' : 'late' })));
    await Promise.all(['job-1070', 'job-2400'].map((id) => queue.port.change(id, 'cancel')));
    await queue.port.admin.change('job-2400', 'remove');
    const page = async (query: Omit<JobQuery, 'limit'>): Promise<string> => {
      const { jobs, hasMore, skipped } = await queue.port.list({ ...query, limit: 2 });
      return [skipped, ...jobs.map(({ id }) => id), ...(hasMore ? ['…'] : [])].join(' ');
    };
    expect(await page({ order: 'oldest', skip: 1_400 })).toBe('1400 job-2401 job-2402 …');
    expect(await page({ order: 'oldest', skip: 1_400, state: 'waiting' })).toBe('1400 job-2402 job-2403 …');
    expect(await page({ order: 'newest', skip: 1_497 })).toBe('1497 job-1001 job-1000');
    expect(await page({ order: 'newest', skip: 1_100, kind: 'early' })).toBe('1100 job-1099 job-1098 …');
    expect(await page({ order: 'id', skip: 1_100, after: 'job-1009' })).toBe('1100 job-2110 job-2111 …');
    expect(await page({ order: 'oldest', skip: 2_000 })).toBe('1499');
    const { offset: after } = (await queue.port.lookup('job-1009'))!;
    expect(await page({ order: 'oldest', skip: 200, after })).toBe('200 job-1210 job-1211 …');
  });

  it('reports the backlog, its age and the workers', async () => {
    const queue = await TestQueue.open(kit);
    const { members, lag } = queue.engine.capabilities;
    const group = `${queue.channel}.workers`;
    expect(await queue.port.stats()).toEqual({ counts: NO_JOBS, oldestWaitingMs: 0, workers: 0 });
    for (const value of ['a', 'b']) await queue.send(value);
    await until('an age', async () => (await queue.port.stats()).oldestWaitingMs >= 20, WAIT_MS);
    const worker = await queue.join();
    await worker.claimOne();
    expect(await queue.port.stats()).toMatchObject({ counts: { ...NO_JOBS, waiting: 1, running: 1 }, workers: 1 });
    expect({ members: await members.count(queue.channel, group), lag: await lag(queue.channel, group) }).toEqual({
      members: 1,
      lag: 2,
    });
    await worker.port.close();
    await until('no workers', async () => (await queue.port.stats()).workers === 0, WAIT_MS);
  });

  it('ends a wait for a job when its signal is aborted or the engine closes', async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('a', { id: 'a' });
    const controller = new AbortController();
    const [aborted, closed] = [rejection(queue.port.finished('a', controller.signal)), rejection(queue.finished('a'))];
    await queue.port.stats();
    controller.abort(new Error('enough'));
    expect(await aborted).toMatchObject({ message: 'enough' });
    await queue.engine.close();
    expect(await closed).toMatchObject({ code: 'CLOSED' });
  });
}
