import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect } from '@jest/globals';
import { itUnless, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../redis-fixture.js';

const fixture = new RedisFixture();

/** Sends a burst, and prints how many bytes each later send adds to the old generation. */
const SENDER = `
  import { GCProfiler } from 'node:v8';
  import { Bus, json, queue } from '@trunkline/bus';
  import { redis } from '@trunkline/engine-redis';
  import { nodeClock, nodeRandom } from '@trunkline/platform';
  const engine = redis({ url: process.argv[1], durability: 'none' });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  const [Mail, SENDS] = [queue('mail', json(), { tracked: true }), 50_000];
  async function send(inFlight) {
    let left = SENDS;
    const sender = async () => { while (left-- > 0) await bus.enqueue(Mail, { to: 'ada' }); };
    await Promise.all(Array.from({ length: inFlight }, sender));
  }
  await bus.start();
  await send(9_000);
  const profiler = new GCProfiler();
  profiler.start();
  await send(100);
  const sizes = profiler.stop().statistics.flatMap(({ beforeGC, afterGC }) => [beforeGC, afterGC])
    .map(({ heapSpaceStatistics }) => heapSpaceStatistics.find(({ spaceName }) => spaceName === 'old_space').spaceUsedSize);
  console.log(sizes.slice(1).reduce((sum, size, at) => sum + Math.max(0, size - sizes[at]), 0) / SENDS);
  await bus.close();`;

itUnless(
  whyLeftOut('redis-server'),
  "a burst of sends does not make V8 allocate a sender's later garbage in the old generation",
  async () => {
    const { url } = await fixture.server();
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', SENDER, url]);
    expect(Number.parseFloat(stdout)).toBeLessThan(600);
  },
);
