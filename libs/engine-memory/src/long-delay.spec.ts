import { expect, it } from '@jest/globals';
import { Bus, RetryLater, json, queue } from '@trunkline/bus';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { MemoryEngine } from './engine.js';

it('does not fire a retry of 30 days before a short one, on its default clock', async () => {
  const Jobs = queue('jobs', json<number>(), { partitions: 1 });
  const bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom });
  const firstRetried = new Promise<number>((resolve) => {
    bus.work(Jobs, (delayMs, { attempt }) => {
      if (attempt === 1) throw new RetryLater(delayMs);
      resolve(delayMs);
    });
  });
  await bus.start();
  try {
    await Promise.all([30 * 86_400_000, 20].map((delayMs) => bus.enqueue(Jobs, delayMs)));
    expect(await firstRetried).toBe(20);
  } finally {
    await bus.close();
  }
});
