import { describe, expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS } from '../kit.js';
import { started } from './tracked-jobs.js';

const HOUR_MS = 3_600_000;
const GAP_MS = 50;

/** What an autoscaler reads. */
export function describeBacklog(kit: Kit): void {
  describe('the backlog of a queue', () => {
    it.each([
      ['an untracked queue', { partitions: 2, priorities: true }],
      ['a tracked queue', { partitions: 1, tracked: true }],
      ['a queue whose workers own partitions', { partitions: 2, sharing: 'partitions' }],
    ] as const)('is read by a process without workers, for %s', async (_, options) => {
      const jobs = queue(kit.name('jobs'), json<string>(), options);
      const [scaler, shop] = await Promise.all([started(kit, 'scaler'), started(kit, 'shop')]);
      expect(await scaler.backlog(jobs)).toEqual({ jobs: 0, oldestWaitingMs: 0 });

      const beforeMs = Date.now();
      await shop.enqueue(jobs, 'first', { key: 'a' });
      const afterMs = Date.now();
      await until('the first job has waited', () => Date.now() > afterMs + GAP_MS);
      await shop.enqueue(jobs, 'second', { key: 'b', ...('priorities' in options && { priority: 'high' }) });
      await shop.enqueue(jobs, 'later', { delayMs: HOUR_MS });
      const backlog = await scaler.backlog(jobs);
      expect(backlog.jobs).toBe(2);
      expect(backlog.oldestWaitingMs).toBeGreaterThanOrEqual(GAP_MS);
      expect(backlog.oldestWaitingMs).toBeLessThanOrEqual(Date.now() - beforeMs + 1);

      const gate = new Gate();
      let starts = 0;
      shop.work(jobs, () => (starts++, gate.passed));
      await until('a job runs', () => starts > 0, WAIT_MS);
      expect((await scaler.backlog(jobs)).jobs).toBe(2);
      gate.open();
      await until('the backlog is empty', async () => (await scaler.backlog(jobs)).jobs === 0, WAIT_MS);
      expect(await scaler.backlog(jobs)).toEqual({ jobs: 0, oldestWaitingMs: 0 });

      // The age is not that of a finished job.
      await shop.handler(`work ${jobs.name}`)!.close(WAIT_MS);
      const againMs = Date.now();
      await shop.enqueue(jobs, 'third', { key: 'a' });
      const again = await scaler.backlog(jobs);
      expect(again.jobs).toBe(1);
      expect(again.oldestWaitingMs).toBeLessThanOrEqual(Date.now() - againMs + 1);
    });
  });
}
