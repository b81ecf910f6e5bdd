import { expect } from '@jest/globals';
import { Bus, Reject, queue, text, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { itUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const WAIT_MS = 30_000;
const Jobs = queue('renders', text());
const Events = topic('rendered', text(), { partitions: 1 });

/** Dead-letters a job and handles an event. The engine trims both channels when it closes. */
async function failOneJob(url: string, job: string): Promise<void> {
  const engine = redis({ url, replayMs: 0, maxReplayMessages: 0 });
  const bus = new Bus({ service: 'render', engine, clock: nodeClock, random: nodeRandom });
  const seen = new Set<string>();
  bus.work(Jobs, () => Promise.reject(new Reject('invalid page')));
  bus.onJobFailed(Jobs, (payload) => void seen.add(`failure ${payload}`));
  bus.subscribe(Events, (payload) => void seen.add(`event ${payload}`));
  try {
    await bus.start();
    await bus.enqueue(Jobs, job);
    await bus.publish(Events, job);
    await until('both are handled', () => seen.has(`failure ${job}`) && seen.has(`event ${job}`), WAIT_MS);
  } finally {
    await bus.drain(WAIT_MS);
  }
}

itUnless(whyLeftOut('redis-server'), 'Redis keeps the dead letters that a failure hook has handled', async () => {
  const server = await startRedis();
  const length = (channel: string): number => Number(server.cli('xlen', `tl:{${channel}/0}:log`));
  try {
    for (const job of ['first', 'second']) await failOneJob(server.url, job);
    expect(length('rendered')).toBeLessThan(2);
    expect(length('renders.workers.dead')).toBe(2);
  } finally {
    await server.close();
  }
});
