import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/testing';
import { describeOutages } from '../outages.js';

describeUnless(whyLeftOut('redis-server'), 'on Redis', () =>
  describeOutages(async () => {
    const server = await startRedis();
    return {
      address: `127.0.0.1:${server.port}`,
      engine: () => redis({ url: server.url, requestTimeoutMs: 1_000, deliveryTimeoutMs: 3_000 }),
      kill: () => server.kill(),
      start: () => server.start(),
      close: () => server.close(),
    };
  }),
);
