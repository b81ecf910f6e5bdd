import { describe, expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS } from '../kit.js';
import { started } from './tracked-jobs.js';

const HOUR_MS = 3_600_000;
/**
 * A short lease, because a remote store reports waiting jobs only when a lease is renewed, after a third of this time.
 */
const LEASE_MS = 3_000;

/** A worker with free slots is stalled while a job waits in the store for a running job of its key. */
export function describeKeyStalls(kit: Kit): void {
  async function startBlockedJob(options: { readonly tenant?: string } = {}) {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true, priorities: true });
    const [bus, gate] = [await started(kit, 'shop'), new Gate()];
    const worker = bus.work(jobs, (job) => (job === 'long' ? gate.passed : undefined), { leaseMs: LEASE_MS });
    await worker.ready();
    await bus.enqueue(jobs, 'long', { ...options, id: 'long', key: 'account' });
    await until('the job runs', () => worker.health().inFlight === 1, WAIT_MS);
    return { jobs, bus, gate, worker, stalledMs: () => worker.health().stalledMs };
  }

  describe('a long job stalls its worker', () => {
    it.each([
      ['the same priority', {}, {}],
      ['another priority', {}, { priority: 'high' }],
      ['the same tenant', { tenant: 'acme' }, { tenant: 'acme' }],
      ['the same tenant and another priority', { tenant: 'acme' }, { tenant: 'acme', priority: 'high' }],
    ] as const)('while a job of its key with %s waits', async (_, first, second) => {
      const { jobs, bus, gate, stalledMs } = await startBlockedJob(first);
      await bus.enqueue(jobs, 'next', { ...second, id: 'next', key: 'account' });
      await until('the stall', () => stalledMs() > 0, WAIT_MS);
      await bus.job(jobs, 'next').cancel();
      await until('the end of the stall', () => stalledMs() === 0, WAIT_MS);
      gate.open();
    });

    it('that ignores its cancellation while a job of its key waits', async () => {
      const { jobs, bus, gate, stalledMs } = await startBlockedJob();
      await bus.job(jobs, 'long').cancel();
      await bus.enqueue(jobs, 'next', { key: 'account' });
      await until('the stall', () => stalledMs() > 0, WAIT_MS);
      gate.open();
    });

    it('only if a job waits for it', async () => {
      const { jobs, bus, gate, worker, stalledMs } = await startBlockedJob();
      const startedMs = Date.now();
      await bus.enqueue(jobs, 'delayed', { key: 'account', delayMs: HOUR_MS });
      await bus.enqueue(jobs, 'of another key', { key: 'other' });
      await bus.enqueue(jobs, 'of a tenant', { key: 'account', tenant: 'acme' });
      await until('the others have run', () => worker.health().handled === 2, WAIT_MS);
      await until(
        'the lease was renewed',
        () => stalledMs() > 0 || Date.now() > startedMs + (2 * LEASE_MS) / 3,
        WAIT_MS,
      );
      expect(stalledMs()).toBe(0);
      gate.open();
    });
  });
}
