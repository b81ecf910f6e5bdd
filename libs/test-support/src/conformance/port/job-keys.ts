import { expect, it } from '@jest/globals';
import type { Kit } from '../kit.js';
import { TestQueue, valuesOf } from './test-queue.js';

/** Keys whose jobs have several priorities. */
export function describeJobKeys(kit: Kit): void {
  it.each([{}, { tenant: 't' }])(
    'closes a key for all priorities, and then starts the urgent job (%j)',
    async (owner) => {
      const queue = await TestQueue.open(kit);
      await Promise.all(['k:running', 'j:running', 'k:waiting'].map((value) => queue.send(value, owner)));
      const [first, second] = [await queue.join(), await queue.join()];
      const [running] = await first.claim();
      await Promise.all(['k:urgent', 'j:urgent'].map((value) => queue.send(value, { ...owner, priority: 1 })));
      await queue.send('k:other tenant', { tenant: 'other', priority: 1 });
      expect(valuesOf(await second.claim())).toEqual(['k:other tenant']);
      const waiting = second.claim();
      await first.settle(running!);
      const urgent = await waiting;
      expect(valuesOf(urgent)).toEqual(['k:urgent']);
      await second.settle(urgent[0]!);
      expect(valuesOf(await first.claim())).toEqual(['k:waiting']);
    },
  );

  it('starts a job that other priorities of its key have overtaken 32 times', async () => {
    const queue = await TestQueue.open(kit);
    const send = (length: number, value: string, priority: number): Promise<void>[] =>
      Array.from({ length }, () => queue.send(value, { priority }));
    // The last pick of each claim goes to a lower priority, when its first has closed the key.
    await Promise.all([...send(1, 'k:low', 9), ...send(40, 'k:high', 1), ...send(240, 'b', 2), ...send(40, 'c', 3)]);
    const worker = await queue.join();
    const firsts: unknown[] = [];
    while (firsts.length < 34) {
      const jobs = await worker.claim({ count: 8 });
      firsts.push(valuesOf(jobs)[0]);
      await worker.settle(jobs[0]!);
    }
    expect(firsts.indexOf('k:low')).toBe(32);
  });
}
