import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { type Kit, atLeast } from '../kit.js';

export function describeAsyncContext(kit: Kit): void {
  it('runs handlers without the async context of the sender, the starter or an earlier message', async () => {
    const tenant = new AsyncLocalStorage<string>();
    const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 1 });
    const seen: (string | undefined)[] = [];
    const bus = kit.bus('shop');
    const handle = (job: number): void => {
      seen.push(tenant.getStore());
      tenant.enterWith(`job ${job}`);
    };
    bus.work(jobs, handle, { concurrency: 1 });
    await tenant.run('starter', () => bus.start());
    await tenant.run('sender', () => Promise.all([1, 2, 3].map((job) => bus.enqueue(jobs, job))));
    expect(await atLeast(3, seen)).toEqual([undefined, undefined, undefined]);
    tenant.disable();
  });
}
