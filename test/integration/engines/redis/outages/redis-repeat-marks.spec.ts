import { expect, it } from '@jest/globals';
import type { Delivery } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { describeUnless, startProcess, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const MEMBER = 'test/integration/engines/redis/redis-member.mjs';
const WAIT_MS = 60_000;
const message = (value: string) => ({ channel: 'edits', key: utf8(value), value: utf8(value), headers: new Map() });

describeUnless(whyLeftOut('redis-server'), 'a partition that moves again after a crash', () => {
  it('marks the possible repeats that its second owner has not started, and no later message', async () => {
    const server = await startRedis();
    const engine = redis({ url: server.url, graceMs: 3_000, defaultLeaseMs: 3_000 });
    const read = (deliver: (delivery: Delivery) => Promise<void>) =>
      engine.subscribe(
        {
          channels: ['edits'],
          mode: { kind: 'group', group: 'g' },
          order: 'key',
          concurrency: 1,
          from: 'earliest',
          countsCrashes: true,
        },
        deliver,
      );
    try {
      await engine.start();
      await engine.ensure([{ channel: 'edits', partitions: 1 }]);
      const victim = await startProcess(MEMBER, [server.url, 'edits', 'g', '3000']);
      await engine.publish([message('a'), message('b')]);
      await until('both have started', () => victim.lines.includes('started b'), WAIT_MS).finally(() => victim.kill());

      const [started, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const second = await read(() => (started.resolve(), held.promise));
      await started.promise;
      await engine.publish([message('c')]);
      const closing = second.close(WAIT_MS);
      held.resolve();
      await closing;

      const marks: Record<string, unknown> = {};
      await read(async ({ value, repeatReason }) => void (marks[fromUtf8(value!)] = repeatReason ?? 'none'));
      await until('the third owner has caught up', () => 'c' in marks, WAIT_MS);
      expect(marks).toEqual({ b: 'interrupted', c: 'none' });
    } finally {
      await engine.close();
      await server.close();
    }
  }, 120_000);
});
