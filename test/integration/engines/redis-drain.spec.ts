import { fork } from 'node:child_process';
import { once } from 'node:events';
import { expect, it } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/testing';

const Reports = queue('reports', text());

describeUnless(whyLeftOut('redis-server'), 'draining a queue on Redis', () => {
  it.concurrent.each([
    ['succeeds if its only worker has crashed', 'SIGKILL', /^drained$/],
    ['times out while its only worker is frozen', 'SIGSTOP', /TIMED_OUT.*a job is still leased/],
  ] as const)('%s', async (_, signal, expected) => {
    const server = await startRedis();
    const bus = new Bus({ service: 'admin', engine: redis({ url: server.url }), clock: nodeClock, random: nodeRandom });
    const worker = fork('test/integration/engines/redis-busy-worker.mjs', [server.url, Reports.name]);
    try {
      await bus.start();
      await Promise.all([once(worker, 'message'), bus.enqueue(Reports, 'long')]);
      worker.kill(signal);
      const draining = bus.group(Reports).drain();
      expect(await draining.then(() => 'drained', String)).toMatch(expected);
    } finally {
      worker.kill('SIGKILL');
      await bus.close();
      await server.close();
    }
  });
});
