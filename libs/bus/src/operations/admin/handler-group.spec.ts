import { expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';

it('drains a queue whose idle workers keep jobs to retry them after an outage', async () => {
  const world = new BusWorld({ jobStore: true });
  const jobs = queue('jobs', json<number>(), { tracked: true });
  const store = { claim: () => Promise.reject(new Error('the store is down')), done() {}, release() {} };
  const [admin, ...workers] = [world.bus('admin'), world.bus('shop'), world.bus('shop')] as const;
  for (const bus of workers) bus.work(jobs, () => {}, { idempotent: { ttlMs: 60_000, store } });
  await Promise.all([admin, ...workers].map((bus) => bus.start()));
  for (let job = 0; job < 4; job++) await admin.enqueue(jobs, job);
  await world.pass(1_000);

  await Promise.all([admin.group(jobs).drain({ timeoutMs: 2_000 }), world.pass(3_000)]);
  expect(await admin.jobs(jobs).counts()).toMatchObject({ running: 4 });
  await world.close();
});
