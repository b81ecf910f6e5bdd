import { afterEach, expect, it } from '@jest/globals';
import { Bus, text, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';

const Events = topic('events', text());
/** Redis extrapolates from the bytes that it has read, so slow small keys before a large one inflate its estimate. */
const FILL = "for i = 1, 8000 do redis.call('set', i, '') end redis.call('set', 'large', string.rep('x', 2e7))";
const SLOW_LOAD = ['--key-load-delay', '300'];
/** Half of the 10 s for which ioredis trusts that estimate by default. */
const RECONNECT_MS = 5_000;

describeUnless(whyLeftOut('redis-server'), 'a Redis that loads its data after a restart', () => {
  let server: RedisServer;
  let bus: Bus;
  afterEach(() => bus.close().finally(() => server.close()));

  it('is used as soon as it has finished, whatever time it has estimated', async () => {
    server = await startRedis(...SLOW_LOAD);
    bus = new Bus({ service: 'shop', engine: redis({ url: server.url }), clock: nodeClock, random: nodeRandom });
    await bus.start();
    await bus.publish(Events, 'before');
    server.cli('eval', FILL, '0');
    await server.kill();
    await server.start();
    const loadedMs = performance.now();
    await bus.publish(Events, 'after');
    expect(performance.now() - loadedMs).toBeLessThan(RECONNECT_MS);
  }, 60_000);
});
