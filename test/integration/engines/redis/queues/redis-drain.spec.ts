import { fork } from 'node:child_process';
import { once } from 'node:events';
import { expect, it } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const Reports = queue('reports', text());

describeUnless(whyLeftOut('redis-server'), 'draining a queue on Redis', () => {
  it.concurrent.each([
    ['succeeds if its only worker has crashed', 'SIGKILL', /^drained$/],
    ['times out while its only worker is frozen', 'SIGSTOP', /TIMED_OUT.*a job is still leased/],
  ] as const)('%s', async (_, signal, expected) => {
    const server = await startRedis();
    const bus = new Bus({ service: 'admin', engine: redis({ url: server.url }), clock: nodeClock, random: nodeRandom });
    const worker = fork('test/integration/engines/redis/queues/redis-busy-worker.mjs', [server.url, Reports.name]);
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

  it('does not apply the replay limits of a process that only drains', async () => {
    const server = await startRedis();
    const createBus = (replayMs: number): Bus =>
      new Bus({ service: 'shop', engine: redis({ url: server.url, replayMs }), clock: nodeClock, random: nodeRandom });
    const [worker, admin] = [createBus(86_400_000), createBus(0)];
    try {
      let hasRun = false;
      worker.work(Reports, () => void (hasRun = true));
      await Promise.all([worker.start(), admin.start()]);
      await worker.enqueue(Reports, 'finished');
      await until('the job has run', () => hasRun);
      await admin.group(Reports).drain();
      await admin.close(); // Trims the partitions that it has used.
      expect(await Array.fromAsync(worker.history(Reports))).toHaveLength(1);
    } finally {
      await Promise.all([worker.close(), admin.close()]);
      await server.close();
    }
  });
});
