import { expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { Cluster, Redis } from 'ioredis';

describeUnless(whyLeftOut('redis-server'), 'bus.native() on Redis', () => {
  it("returns the engine's ioredis client", async () => {
    const server = await startRedis();
    const bus = new Bus({ service: 'shop', engine: redis({ url: server.url }), clock: nodeClock, random: nodeRandom });
    try {
      expect(() => bus.native(Redis)).toThrow('[CLOSED] native: the bus of shop has not started');
      await bus.start();
      await bus.enqueue(queue('email.send', json<number>(), { partitions: 1 }), 7);
      expect(await bus.native(Redis).xlen('tl:{email.send/0}:log')).toBe(1);
      expect(() => bus.native(Cluster)).toThrow('[MISUSE] native: the client of the redis engine is not a Cluster');
    } finally {
      await bus.close();
      await server.close();
    }
  });
});
