import { expect, it } from '@jest/globals';
import { until } from '../../until.js';
import type { Kit } from '../kit.js';
import { ERROR, NO_JOBS, TestQueue, leaseOf, valuesOf } from './test-queue.js';

/** What becomes of a record whose id is in use, or whose queue is full. */
export function describeJobAdmissions(kit: Kit): void {
  it('reports the admission of each record before its publish resolves', async () => {
    const queue = await TestQueue.open(kit);
    const id = 'a{b}:c';
    expect(await queue.admit({ id }, { id }, {}, { id, ifExists: 'replace' })).toEqual([
      'added',
      'taken',
      'added',
      'added',
    ]);
    expect(await queue.admit({ id, ifExists: 'after' })).toEqual(['taken']);
    expect(await queue.counts()).toEqual({ ...NO_JOBS, waiting: 2 });
  });

  it('rejects jobs beyond maxWaiting, unless they replace one, and does not count running jobs', async () => {
    const queue = await TestQueue.open(kit);
    const limit = { maxWaiting: 2 };
    expect(await queue.admit({ id: 'a', ...limit }, limit, limit, { id: 'b', ...limit })).toEqual([
      'added',
      'added',
      'full',
      'full',
    ]);
    expect(await queue.admit({ id: 'a', ...limit }, { id: 'a', ifExists: 'replace', ...limit })).toEqual([
      'taken',
      'added',
    ]);
    await (await queue.join()).claimOne();
    expect(await queue.admit(limit, limit)).toEqual(['added', 'full']);
    expect(await queue.counts()).toEqual({ ...NO_JOBS, waiting: 2, running: 1 });
  });

  it('runs the latest successor once the running job has finished, even after retries', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.send('first', { id: 'é' });
    const first = await worker.claimOne();
    for (const value of ['second', 'third']) await queue.send(value, { id: 'é', ifExists: 'after' });
    expect(await queue.counts()).toEqual({ ...NO_JOBS, delayed: 1, running: 1 });
    await worker.settle(first, { kind: 'retry', delayMs: 0, attempt: 2 });
    const again = await worker.claim();
    expect(valuesOf(again)).toEqual(['first']);
    await worker.settle(again[0]!, { kind: 'fail', error: ERROR });
    const next = await worker.claim();
    expect({ values: valuesOf(next), id: next[0]!.id }).toEqual({ values: ['third'], id: 'é' });
    expect(await queue.counts()).toEqual({ ...NO_JOBS, running: 1 });
  });

  it('cancels a successor with the job that it follows', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.send('first', { id: 'a' });
    const first = await worker.claimOne();
    expect(await queue.admit({ id: 'a', ifExists: 'after' })).toEqual(['added']);
    await queue.port.change('a', 'cancel');
    await until('the lease is revoked', () => worker.revoked.includes(first.token));
    await worker.settle(first);
    expect(await queue.counts()).toEqual({ ...NO_JOBS, cancelled: 1 });
  });

  it.each(['released', 'marked'])(
    'keeps a successor that arrives after a purge, if its job is then %s',
    async (how) => {
      const queue = await TestQueue.open(kit);
      const worker = await queue.join();
      await queue.send('k:purged', { id: 'a' });
      const leased = await worker.claimOne();
      expect(await queue.port.purge({ states: ['delayed', 'waiting', 'retrying'] })).toBe(0);
      await queue.send('k:successor', { id: 'a', ifExists: 'after' });
      if (how === 'marked') expect(await worker.port.mark(leaseOf(leased), 'waiting')).toBe(false);
      await worker.settle(leased, { kind: 'release', hasStarted: false });
      expect(await queue.counts()).toEqual({ ...NO_JOBS, waiting: 1 });
      const next = await worker.claim();
      expect({ values: valuesOf(next), id: next[0]!.id }).toEqual({ values: ['k:successor'], id: 'a' });
      await worker.settle(next[0]!);
      expect(await queue.counts()).toEqual({ ...NO_JOBS, completed: 1 });
    },
  );
}
