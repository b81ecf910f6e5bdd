import { expect } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { itUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { Redis } from 'ioredis';
import { startBus } from '../../../../libs/console/test/console-client.js';

itUnless(whyLeftOut('redis-server'), "a URL's keyPrefix applies to both keys and subscriptions", async () => {
  const server = await startRedis();
  const client = new Redis(server.url);
  const bus = await startBus(redis({ url: `${server.url}/0?keyPrefix=wiki:` }), { service: 'wiki' });
  try {
    const Double = queue('double', json<number>(), { tracked: true, result: json<number>() });
    await bus.work(Double, (number) => 2 * number).ready();
    await bus.enqueue(Double, 4, { id: 'a' });
    expect(await bus.job(Double, 'a').result()).toBe(8);
    const prefixes = (names: unknown[]) => [...new Set(names.map((name) => String(name).slice(0, 8)))];
    expect(prefixes(await client.keys('*'))).toEqual(['wiki:tl:']);
    expect(prefixes(await client.pubsub('CHANNELS', '*double*'))).toEqual(['wiki:tl:']);
  } finally {
    await bus.close();
    client.disconnect();
    await server.close();
  }
});
