import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startProcess, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const WORKER = 'test/integration/engines/redis/queues/redis-worker.mjs';
const MAX_WORKERS = 12;
const WAIT_MS = 60_000;
const Jobs = queue('fatal', text(), { partitions: 1 });

describeUnless(whyLeftOut('redis-server'), 'a job on Redis that crashes its workers', () => {
  let server: RedisServer;
  let bus: Bus;
  beforeAll(async () => {
    server = await startRedis();
    bus = new Bus({ service: 'front', engine: redis({ url: server.url }), clock: nodeClock, random: nodeRandom });
    await bus.start();
  });
  afterAll(async () => {
    await bus.close();
    await server.close();
  });

  it(
    'is dead-lettered after five crashes, and later jobs are done',
    async () => {
      await bus.enqueue(Jobs, 'fatal', { key: 'a' });
      await bus.enqueue(Jobs, 'good', { key: 'a' });
      let killed = 0;
      for (let left = MAX_WORKERS; left > 0; left--) {
        const worker = await startProcess(WORKER, [server.url, Jobs.name]);
        const isDone = (): boolean => worker.lines.includes('done good');
        const hasExited = (): boolean => worker.child.exitCode !== null || worker.child.signalCode !== null;
        await until('the worker has finished or crashed', () => isDone() || hasExited(), WAIT_MS);
        const wasDone = isDone();
        await worker.kill();
        if (wasDone) break;
        killed += 1;
      }
      const deadLetters = [];
      for await (const letter of bus.deadLetters(`${Jobs.name}.workers`).list()) deadLetters.push(letter);
      expect([killed, deadLetters.length]).toEqual([5, 1]);
      expect(deadLetters[0]).toMatchObject({ error: { code: 'HANDLER_FAILED' } });
    },
    WAIT_MS * 2,
  );
});
