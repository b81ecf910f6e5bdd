import { redis } from '@trunkline/engine-redis';
import { describeEngine, describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { REDIS_FEATURES } from './redis-features.js';

describeUnless(whyLeftOut('redis-server'), 'the bus', () =>
  describeEngine('redis, on one server', {
    features: REDIS_FEATURES,
    routesCalls: true,
    open: async () => {
      const server = await startRedis();
      return {
        engine: () => redis({ url: server.url }),
        restart: async () => {
          await server.kill();
          await server.start();
        },
        close: () => server.close(),
      };
    },
  }),
);
