import { describe, expect, it } from '@jest/globals';
import { type JobHistory, jobHistoryHeader } from '@trunkline/bus/engine';
import { type Kit, textOf } from '../kit.js';
import { ERROR, NO_JOBS, TestQueue, YEAR_MS, valuesOf } from './test-queue.js';

const HOUR_MS = 3_600_000;

function header(history: JobHistory): string {
  return textOf(jobHistoryHeader(history))!;
}

/** The past of a job that started twice, an hour ago. */
function pastOf(): JobHistory & { readonly startedAtMs: number } {
  const enqueuedAtMs = Date.now() - HOUR_MS;
  const failedAttempts = [{ attempt: 1, startedAtMs: enqueuedAtMs + 1, failedAtMs: enqueuedAtMs + 2, error: ERROR }];
  return { enqueuedAtMs, starts: 2, startedAtMs: enqueuedAtMs + 3, progress: '{"é":5}', failedAttempts };
}

/** Records with the header `tl-job-history`. */
export function describeJobImports(kit: Kit): void {
  describe('an imported job', () => {
    describeImportedStates(kit);
    describeImportRules(kit);
  });
}

function describeImportedStates(kit: Kit): void {
  it('keeps its outcome, its result and its past, also over a restart', async () => {
    const before = await TestQueue.open(kit);
    const past = { ...pastOf(), finishedAtMs: Date.now() - 1_000 };
    const results = { small: 'k:result', large: 'r'.repeat(200_000), none: '' };
    for (const [id, result] of Object.entries(results))
      await before.send(result, { id, history: header({ ...past, state: 'completed' }) });
    await before.send('k:payload', { id: 'failed', history: header({ ...past, state: 'failed', error: ERROR }) });
    await before.send('', { id: 'cancelled', history: header({ ...past, state: 'cancelled' }) });
    expect((await before.port.stats()).counts).toEqual({ ...NO_JOBS, completed: 3, failed: 1, cancelled: 1 });
    await kit.restart();
    const queue = await TestQueue.open(kit, before.channel);
    for (const [id, result] of Object.entries(results)) {
      const job = await queue.finished(id);
      expect(job).toMatchObject({ ...past, state: 'completed' });
      expect(textOf(job?.result) ?? '').toBe(result);
    }
    expect((await queue.port.lookup('small', { withRecord: true }))?.record).toBeUndefined();
    expect(await queue.port.lookup('cancelled')).toMatchObject({ ...past, state: 'cancelled' });
    expect(await queue.port.lookup('failed')).toMatchObject({ ...past, state: 'failed', error: ERROR });
    expect(await queue.port.change('failed', 'retry')).toBe(true);
    const jobs = await (await queue.join()).claim();
    expect(valuesOf(jobs)).toEqual(['k:payload']);
    expect(jobs[0]).toMatchObject({ id: 'failed', attempt: 1, isRestarted: true });
  });

  it('waits or is delayed like any other if it is unfinished, and continues its count of starts', async () => {
    const queue = await TestQueue.open(kit);
    const past = { ...pastOf(), error: ERROR };
    await queue.send('later', { id: 'later', dueAt: Date.now() + YEAR_MS, history: header(past) });
    await queue.send('now', { id: 'now', history: header(past) });
    expect(await queue.port.lookup('later')).toMatchObject({ ...past, state: 'delayed', finishedAtMs: 0 });
    expect(await queue.port.lookup('now')).toMatchObject({ ...past, state: 'waiting' });
    expect(valuesOf(await (await queue.join()).claim())).toEqual(['now']);
    const { enqueuedAtMs, failedAttempts } = past;
    const running = await queue.port.lookup('now');
    expect(running).toMatchObject({ state: 'running', starts: 3, enqueuedAtMs, failedAttempts });
    expect(running?.error).toBeUndefined();
  });

  it('is kept for the time that its retention has left', async () => {
    const queue = await TestQueue.open(kit);
    await queue.join({ keepFinishedCount: 100, keepFinishedMs: HOUR_MS });
    for (const [id, ageMs] of Object.entries({ old: 2 * HOUR_MS, recent: HOUR_MS / 2, future: -YEAR_MS })) {
      const history = header({ state: 'completed', enqueuedAtMs: 1, finishedAtMs: Date.now() - ageMs });
      await queue.send('result', { id, history });
    }
    const { jobs } = await queue.port.list({ order: 'oldest', limit: 10 });
    expect(jobs.map(({ id }) => id)).toEqual(['recent', 'future']);
    expect(jobs[1]!.finishedAtMs).toBeLessThanOrEqual(Date.now());
  });
}

function describeImportRules(kit: Kit): void {
  it('is skipped unless its id is free or has an earlier finished job', async () => {
    const queue = await TestQueue.open(kit);
    const { enqueuedAtMs } = pastOf();
    await queue.send('first', { id: 'a', history: header({ enqueuedAtMs }) });
    await queue.send('unfinished', { id: 'a', ifExists: 'replace', history: header({ enqueuedAtMs: Date.now() }) });
    const worker = await queue.join();
    const first = await worker.claimOne();
    await worker.settle(first);
    await queue.send('repeated', { id: 'a', history: header({ enqueuedAtMs }) });
    await queue.send('earlier', { id: 'a', history: header({ enqueuedAtMs: enqueuedAtMs - 1 }) });
    expect((await queue.port.stats()).counts).toEqual({ ...NO_JOBS, completed: 1 });
    await queue.send('later', { id: 'a', history: header({ enqueuedAtMs: enqueuedAtMs + 1 }) });
    expect(valuesOf([first, ...(await worker.claim())])).toEqual(['first', 'later']);
  });

  it('runs as a new job if its history is unusable, if it has no id, or if it is a redriven dead letter', async () => {
    const queue = await TestQueue.open(kit);
    const usable = { state: 'completed', enqueuedAtMs: 1, finishedAtMs: Date.now() } as const;
    const changes = [
      { state: 'running' },
      { enqueuedAtMs: undefined },
      { enqueuedAtMs: -1 },
      { finishedAtMs: '1' },
      { starts: 1.5 },
      { progress: 5 },
      { error: { code: 'REJECTED' } },
      { failedAttempts: [null] },
      { padding: 'x'.repeat(65_536) },
    ];
    const unusable = ['{', 'null', '[]', ...changes.map((change) => JSON.stringify({ ...usable, ...change }))];
    for (const [index, history] of unusable.entries()) await queue.send('job', { id: `job-${index}`, history });
    await queue.send('job', { history: header(usable) });
    await queue.send('job', { id: 'redriven', redrives: 1, history: header(usable) });
    const { jobs } = await queue.port.list({ order: 'oldest', limit: 100, state: 'waiting' });
    expect(jobs.filter(({ enqueuedAtMs }) => enqueuedAtMs > 1)).toHaveLength(unusable.length + 2);
  });

  it('keeps its queue in the store', async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('', {
      id: 'a',
      history: header({ state: 'cancelled', enqueuedAtMs: 1, finishedAtMs: Date.now() }),
    });
    expect(await queue.engine.capabilities.jobs!.disown(queue.channel)).toBe(false);
  });
}
