import { expect, it } from '@jest/globals';
import { INTERNAL_ID_PREFIX } from '@trunkline/bus/engine';
import type { Kit } from '../kit.js';
import { NAMES, NO_JOBS, TestQueue, YEAR_MS, valuesOf } from './test-queue.js';

const ID = `${INTERNAL_ID_PREFIX}a{b}:c`;

/** The jobs that stand for schedules and seals. */
export function describeInternalJobs(kit: Kit): void {
  it('hides internal jobs from stats, purges, lists and ordinary claims', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.send('internal', { id: ID });
    await queue.send('plain');
    expect(await queue.counts()).toEqual({ ...NO_JOBS, waiting: 1 });
    expect(valuesOf(await worker.claim())).toEqual(['plain']);
    expect(await queue.port.purge({ states: ['delayed', 'waiting', 'retrying'] })).toBe(0);
    expect((await queue.port.list({ order: 'id', limit: 10 })).jobs).toEqual([]);
    expect((await queue.port.list({ order: 'oldest', limit: 10 })).jobs).toHaveLength(1);
    await queue.send('urgent', { priority: 1 });
    const job = await worker.claimOne({ takesInternal: true });
    expect(job).toMatchObject({ id: ID, dueAtMs: 0 });
    await worker.settle(job);
    expect(await queue.port.lookup(ID)).toBeUndefined();
  });

  it('repeats an internal job at its next due time, with its record and without its failures', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    const claim = (): ReturnType<typeof worker.claimOne> => worker.claimOne({ takesInternal: true });
    await queue.send('schedule', { id: ID, dueAt: 1_000 });
    const first = await claim();
    expect(first.dueAtMs).toBe(1_000);
    await worker.settle(first, { kind: 'retry', delayMs: 0, attempt: 2, failures: { count: 1, firstMs: 5 } });
    await worker.settle(await claim(), { kind: 'repeat', dueAtMs: 2_000 });
    const second = await claim();
    expect(valuesOf([second])).toEqual(['schedule']);
    expect([second.dueAtMs, second.attempt, second.failures]).toEqual([2_000, 1, undefined]);
    await worker.settle(second, { kind: 'repeat', dueAtMs: 100 * YEAR_MS });
    expect(await queue.port.lookup(ID)).toMatchObject({ state: 'delayed', dueAtMs: 100 * YEAR_MS });
  });

  it('lists internal jobs by a prefix, and limits their number on its own', async () => {
    const queue = await TestQueue.open(kit);
    const ids = NAMES.map((name) => `${INTERNAL_ID_PREFIX}${name}`);
    const limit = { maxWaiting: ids.length };
    await queue.admit({ id: 'a:plain' }, ...ids.map((id) => ({ id, ...limit })));
    const more = [{ id: `${ID}+`, ...limit }, { id: ID, ifExists: 'replace', ...limit }, limit];
    expect(await queue.admit(...more)).toEqual(['full', 'added', 'added']);
    const list = async (prefix: string, after?: string): Promise<unknown[]> =>
      (await queue.port.list({ order: 'id', prefix, after, limit: 10 })).jobs.map(({ id }) => id);
    expect(await list(INTERNAL_ID_PREFIX)).toEqual(ids);
    expect(await list(`${INTERNAL_ID_PREFIX}a`, ids[0])).toEqual(ids.slice(1, 4));
    expect(await list('a:')).toEqual(['a:plain']);
  });
}
