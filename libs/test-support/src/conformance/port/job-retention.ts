import { expect, it } from '@jest/globals';
import type { Kit } from '../kit.js';
import { ERROR, NO_JOBS, TestQueue, YEAR_MS } from './test-queue.js';

/** The separate retention of failed jobs, and `clean`. */
export function describeJobRetention(kit: Kit): void {
  it.each([
    { keepFinishedCount: 0, keepCount: 2, kept: ['failed-1', 'failed-2'] },
    { keepFinishedCount: 1, keepCount: 0, kept: ['done-2'] },
  ])(
    'keeps $keepFinishedCount completed and $keepCount failed jobs',
    async ({ keepFinishedCount, keepCount, kept }) => {
      const queue = await TestQueue.open(kit);
      const worker = await queue.join({
        keepFinishedMs: YEAR_MS,
        keepFinishedCount,
        failed: { keepMs: YEAR_MS, keepCount },
      });
      await queue.admit(...[0, 1, 2].flatMap((index) => [{ id: `failed-${index}` }, { id: `done-${index}` }]));
      for (const job of await worker.claim()) {
        await worker.settle(job, job.id!.startsWith('done') ? { kind: 'complete' } : { kind: 'fail', error: ERROR });
      }
      const { jobs } = await queue.port.list({ order: 'id', limit: 10 });
      expect(jobs.map(({ id }) => id)).toEqual(kept);
    },
  );

  it('cleans the finished jobs of one state that are old enough', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.admit({ id: 'a' }, { id: 'b' }, { id: 'c' }, { id: 'd' });
    const [a, b, c] = await worker.claim({ count: 3 });
    for (const job of [a!, b!]) await worker.settle(job);
    await worker.settle(c!, { kind: 'fail', error: ERROR });
    expect(await queue.port.clean({ state: 'completed', olderThanMs: YEAR_MS })).toBe(0);
    expect(await queue.port.clean({ state: 'completed', olderThanMs: 0 })).toBe(2);
    expect(await queue.counts()).toEqual({ ...NO_JOBS, waiting: 1, failed: 1 });
    expect(await queue.port.lookup('a')).toBeUndefined();
  });
}
