import { redis } from '@trunkline/engine-redis';
import { describeEngine, describeUnless, startRedisCluster, whyLeftOut } from '@trunkline/test-support';
import { REDIS_FEATURES } from './redis-features.js';

describeUnless(whyLeftOut('redis-server'), 'the bus', () =>
  describeEngine('redis, on a cluster of three masters', {
    features: REDIS_FEATURES,
    routesCalls: true,
    open: async () => {
      const servers = await startRedisCluster();
      const nodes = servers.map(({ port }) => `127.0.0.1:${port}`);
      return {
        engine: () => redis({ nodes }),
        restart: async () => {
          await Promise.all(servers.map((server) => server.kill()));
          await Promise.all(servers.map((server) => server.start()));
        },
        close: async () => void (await Promise.all(servers.map((server) => server.close()))),
      };
    },
  }),
);
