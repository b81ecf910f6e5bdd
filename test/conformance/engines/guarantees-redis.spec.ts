import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { describeGuarantees } from '../guarantees/suite.mjs';

describeUnless(whyLeftOut('redis-server'), 'the bus', () =>
  describeGuarantees('redis', async () => {
    const server = await startRedis();
    const address = { url: server.url };
    return { address, createEngine: () => redis(address), close: () => server.close() };
  }),
);
