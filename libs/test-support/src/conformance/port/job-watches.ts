import { expect, it } from '@jest/globals';
import { INTERNAL_ID_PREFIX, type JobReport } from '@trunkline/bus/engine';
import { type Kit, WAIT_MS, bytesOf, rejection, textOf } from '../kit.js';
import { TestQueue, YEAR_MS, leaseOf } from './test-queue.js';

const ID = 'a{b}:c é';

/** Waits for the changes of one job, and for those of a queue. */
export function describeJobWatches(kit: Kit): void {
  describeWatch(kit);
  describeUpdates(kit);
}

function watchAfter(queue: TestQueue, { job, outputCount }: JobReport): ReturnType<TestQueue['watch']> {
  const { offset, state, starts, progress } = job;
  return queue.watch(ID, { offset, outputs: outputCount, state, starts, progress });
}

function describeWatch(kit: Kit): void {
  it('reports each change of a watched job: a replacement, its start, progress, output and end', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    expect(await queue.watch(ID)).toBeUndefined();
    await queue.send('old', { id: ID });
    let report = (await queue.watch(ID))!;
    const next = async <T>(change: () => Promise<T>): Promise<T> => {
      const waiting = watchAfter(queue, report);
      const result = await change();
      report = (await waiting)!;
      return result;
    };
    const { offset } = report.job;
    await next(() => queue.send('new', { id: ID, ifExists: 'replace' }));
    expect(report.job.offset).toBeGreaterThan(offset);
    const job = await next(() => worker.claimOne());
    expect(report.job).toMatchObject({ state: 'running', starts: 1 });
    await next(() => worker.port.progress(leaseOf(job), '50'));
    expect(report.job.progress).toBe('50');
    await next(() => worker.port.emit(leaseOf(job), 0, [bytesOf('row')]));
    expect(report.outputs.map(({ value }) => textOf(value))).toEqual(['row']);
    await next(() => worker.settle(job));
    expect(report).toMatchObject({ job: { state: 'completed' }, outputs: [], outputCount: 1 });
  });

  it('shows a wait that has begun the end of a job that is not retained', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join({ keepFinishedMs: YEAR_MS, keepFinishedCount: 0 });
    await queue.send('job', { id: ID });
    const job = await worker.claimOne();
    const waiting = watchAfter(queue, (await queue.watch(ID))!);
    // A wait has no acknowledgement, so a later one that has ended shows that it has begun.
    const start = await queue.port.updates(undefined, AbortSignal.timeout(WAIT_MS));
    await Promise.all([queue.port.updates(start.cursor, AbortSignal.timeout(WAIT_MS)), queue.send('x', { id: 'x' })]);
    await worker.settle(job, { kind: 'complete', result: bytesOf('result') });
    const { state, result } = (await waiting)!.job;
    expect([state, textOf(result!)]).toEqual(['completed', 'result']);
    expect(await queue.port.lookup(ID)).toBeUndefined();
  });

  it("ends waits with the signal's reason, and when the engine closes", async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('job', { id: ID });
    const report = (await queue.watch(ID))!;
    const controller = new AbortController();
    const { cursor } = await queue.port.updates(undefined, controller.signal);
    const aborted = rejection(queue.port.updates(cursor, controller.signal));
    const closed = rejection(watchAfter(queue, report));
    const reason = new Error('no longer needed');
    controller.abort(reason);
    expect(await aborted).toBe(reason);
    await queue.engine.close();
    expect(await closed).toMatchObject({ code: 'CLOSED' });
  });
}

function describeUpdates(kit: Kit): void {
  it('reports the states and progress of tracked jobs after a cursor, in order', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    const signal = AbortSignal.timeout(WAIT_MS);
    const start = await queue.port.updates(undefined, signal);
    expect(start).toMatchObject({ updates: [], hasGap: false });
    const waiting = queue.port.updates(start.cursor, signal);
    await queue.admit({}, { id: `${INTERNAL_ID_PREFIX}x` }, { id: ID, kind: 'mail' });
    const first = await waiting;
    expect(first.updates).toEqual([{ id: ID, kind: 'mail', state: 'waiting', starts: 0 }]);
    const job = await worker.claimOne({ kinds: ['mail'] });
    await worker.port.progress(leaseOf(job), '50');
    await worker.settle(job);
    const seen: unknown[] = [];
    for (let { cursor } = first; seen.length < 3;) {
      const page = await queue.port.updates(cursor, signal);
      expect(page.hasGap).toBe(false);
      seen.push(...page.updates.map(({ state, starts, progress }) => [state, starts, progress]));
      cursor = page.cursor;
    }
    expect(seen).toEqual([
      ['running', 1, undefined],
      ['running', 1, '50'],
      ['completed', 1, undefined],
    ]);
  });

  it('reports a gap for a cursor that it did not issue', async () => {
    const { port } = await TestQueue.open(kit);
    expect(await port.updates('a{b}:c', AbortSignal.timeout(WAIT_MS))).toMatchObject({ hasGap: true });
  });
}
