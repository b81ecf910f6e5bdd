import { describe, expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';
import { until } from '../../until.js';

export function describeGlobalConcurrency(kit: Kit): void {
  const jobsOf = () => queue(kit.name('jobs'), json<number>(), { partitions: 2, sharing: 'partitions' });

  describe('global concurrency', () => {
    if (kit.tested.features.globalConcurrency !== true) {
      it('is rejected at start-up with the reason', async () => {
        const starting = async (): Promise<void> => {
          const bus = kit.bus('shop');
          bus.work(jobsOf(), () => {}, { globalConcurrency: 1 });
          await bus.start();
        };
        await expect(starting()).rejects.toThrow(/needs the globalConcurrency feature/);
      });
      return;
    }

    it('limits two processes together, serves both, and uses no attempts', async () => {
      const jobs = jobsOf();
      const finishers: (() => void)[] = [];
      const started: { readonly by: number; readonly attempt: number; readonly running: number }[] = [];
      const workers = [0, 1].map((by) => {
        const bus = kit.bus('shop');
        const run = (attempt: number): Promise<void> =>
          new Promise((resolve) => started.push({ by, attempt, running: finishers.push(resolve) }));
        return { bus, handler: bus.work(jobs, (_, { attempt }) => run(attempt), { globalConcurrency: 3 }) };
      });
      await Promise.all(workers.map(({ bus }) => bus.start()));
      await until(
        'each has a partition',
        () => workers.every(({ handler }) => handler.health().assigned.length === 1),
        WAIT_MS,
      );
      await Promise.all(
        Array.from({ length: 12 }, (_, job) => workers[0]!.bus.enqueue(jobs, job, { key: `key${job}` })),
      );
      for (let finished = 0; finished < 12; finished++) {
        await atLeast(Math.min(12, finished + 3), started);
        finishers.shift()!();
      }
      expect(Math.max(...started.map(({ running }) => running))).toBe(3);
      expect(new Set(started.map(({ by }) => by)).size).toBe(2);
      expect(started.every(({ attempt }) => attempt === 1)).toBe(true);
    });

    it('hands permits to holders in turn, ignores late updates, and takes back those of a dead holder', async () => {
      const engine = await kit.engine();
      const group = kit.name('group');
      let next = 1;
      const update = (
        holderId: string,
        inUse: number,
        wanted: number,
        leaseMs = 60_000,
        sequence = next++,
      ): Promise<number> =>
        engine.capabilities.permits!.update({ group, holderId, sequence, limit: 2, inUse, wanted, leaseMs });
      expect(await update('a', 0, 5)).toBe(2);
      expect(await update('a', 0, 0, 60_000, 0)).toBe(0);
      expect(await update('a', 2, 0)).toBe(0);
      expect(await update('b', 0, 1)).toBe(0);
      expect(await update('a', 1, 1)).toBe(0);
      expect(await update('b', 0, 1, 100)).toBe(1);
      await until('the lease of b has ended', async () => (await update('a', 1, 5)) === 1, WAIT_MS);
      expect(await update('c', 0, 1)).toBe(0);
    });
  });
}
