import { describe, expect, it } from '@jest/globals';
import { SimRandom } from '../../simulation/sim-random.js';
import { type Kit, ticks } from '../kit.js';
import { started, trackedQueue } from './tracked-jobs.js';

export function describeJobRaces(kit: Kit): void {
  describe('racing tracked jobs', () => {
    const seed = Number(process.env['SEED'] ?? 1);
    it(`run once for each id that is not cancelled, and every process agrees (seed ${seed})`, async () => {
      const random = new SimRandom(seed);
      const reports = trackedQueue(kit);
      const buses = await Promise.all(['a', 'b', 'c'].map((name) => started(kit, name)));
      const ids = Array.from({ length: 20 }, (_, index) => `job-${index}`);
      await Promise.all(
        buses.map(async (bus) => {
          for (let step = 0; step < 4; step++) {
            await ticks(random.below(3));
            await Promise.all(
              ids.map((id) => {
                const choice = step === 0 ? 1 : random.below(4);
                if (choice === 0) return bus.job(reports, id).cancel();
                return bus.enqueue(reports, `${bus.service}${step}`, {
                  id,
                  key: 'k',
                  ifExists: choice === 3 ? 'replace' : 'skip',
                });
              }),
            );
          }
        }),
      );
      const [first, second, third] = [buses[0]!, buses[1]!, buses[2]!];
      const before = await third.jobs(reports).list();
      expect(await (await started(kit, 'late')).jobs(reports).list()).toEqual(before);
      const waiting = before.jobs.filter(({ state }) => state === 'waiting').map(({ id }) => id);
      expect(waiting.length).toBeGreaterThan(5);
      await first.enqueue(reports, 'last', { id: 'last', key: 'k' });
      const runs: [string, string][] = [];
      second.work(reports, (input, { jobId }) => (runs.push([jobId, input]), input));
      await first.job(reports, 'last').result();
      expect(runs.map(([id]) => id).sort()).toEqual([...waiting, 'last']);
      expect(await Promise.all(runs.map(([id]) => third.job(reports, id).result()))).toEqual(
        runs.map(([, input]) => input),
      );
    });
  });
}
