import { expect, it } from '@jest/globals';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, bytesOf, textOf } from '../kit.js';
import { TestQueue, type TestWorker, leaseOf } from './test-queue.js';

const SHORT_LEASE_MS = 300;

/** What tells a slow worker from a crashed one. */
export function describeLateCalls(kit: Kit): void {
  it('accepts the calls of a worker that has outlasted its leases', async () => {
    const queue = await TestQueue.open(kit);
    for (const id of ['k:1', 'k:2']) await queue.send(id, { id });
    const worker = await queue.join(undefined, SHORT_LEASE_MS);
    const [first, second] = await worker.claim({ perKeyMax: 2 });
    await outlastLeases(queue, worker);
    const result = 'r'.repeat(1_000);
    await worker.settle(first!, { kind: 'complete', result: bytesOf(result) });
    expect(await worker.port.renew([leaseOf(second!)])).toEqual({ lost: [], revoked: [] });
    await worker.settle(second!);
    expect(await queue.port.lookup('k:2')).toMatchObject({ state: 'completed', starts: 1 });
    expect(textOf((await queue.finished('k:1'))?.result)).toBe(result);
  });

  it('reports starts, and counts crashes only since the latest new checkpoint', async () => {
    const queue = await TestQueue.open(kit);
    await queue.send('a');
    const worker = await queue.join();
    const seen: unknown[] = [];
    for (const checkpoint of ['1', '1', '2', '2']) {
      const job = await worker.claimOne();
      seen.push({ starts: job.starts, crashes: job.crashes });
      await worker.port.checkpoint(leaseOf(job), checkpoint);
      await worker.settle(job, { kind: 'expire' });
    }
    expect(seen).toEqual([0, 1, 2, 1].map((crashes, at) => ({ starts: at + 1, crashes })));
  });
}

/** A store in the worker's own process has no limit to outlast. */
async function outlastLeases(queue: TestQueue, { port }: TestWorker): Promise<void> {
  if (port.leaseMs > WAIT_MS) return;
  await until('the leases have expired', async () => (await queue.counts()).running === 0, WAIT_MS);
}
