import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const WAIT_MS = 60_000;

describeUnless(whyLeftOut('redis-server'), 'a global rate limit on Redis', () => {
  let server: RedisServer;
  beforeAll(async () => {
    server = await startRedis();
  }, WAIT_MS);
  afterAll(() => server.close());

  const jobs = queue('letters', json<number>(), { partitions: 1 });
  const rate = { count: 2, perMs: 500, global: true };

  it('makes handlers wait during a Redis outage, without losing or failing a job', async () => {
    const bus = new Bus({
      service: 'post',
      engine: redis({ url: server.url }),
      clock: nodeClock,
      random: nodeRandom,
    });
    try {
      const seen: { readonly job: number; readonly attempt: number }[] = [];
      const handler = bus.work(jobs, (job, { attempt }) => void seen.push({ job, attempt }), { rate });
      await bus.start();
      for (let job = 0; job < 12; job++) await bus.enqueue(jobs, job);
      await until('some jobs are done', () => seen.length >= 4, WAIT_MS);
      await server.kill();
      const doneBeforeOutage = seen.length;
      await until('the handler reports the failure', () => handler.health().state === 'failed', WAIT_MS);
      const outageStartMs = performance.now();
      await until('two rate windows have passed', () => performance.now() - outageStartMs > 2 * rate.perMs, WAIT_MS);
      expect(seen.length).toBeLessThanOrEqual(doneBeforeOutage + 1); // One job may have had its permit when the server died.
      await server.start();
      await until('all jobs are done', () => new Set(seen.map(({ job }) => job)).size === 12, WAIT_MS);
      expect(handler.health()).toMatchObject({ retried: 0, deadLettered: 0 });
    } finally {
      await bus.close();
    }
  }, 120_000);

  it('leaves no keys in Redis after its window has passed', async () => {
    const engine = redis({ url: server.url });
    await engine.start();
    try {
      const keys = (): string[] => server.cli('keys', 'tl:{g}:rate:*').split('\n').filter(Boolean);
      for (const name of ['', 'a', 'x'.repeat(100_000)]) {
        await engine.capabilities.rates!.acquire({ group: 'g', name, count: 2, perMs: 4_000 }); // Outlasts the stalls of a busy machine.
      }
      expect(keys()).toHaveLength(3);
      expect(Math.max(...keys().map((key) => key.length))).toBeLessThan(200);
      await until('the keys have expired', () => keys().length === 0, WAIT_MS);
    } finally {
      await engine.close();
    }
  }, 60_000);
});
