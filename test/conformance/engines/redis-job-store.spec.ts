import { redis } from '@trunkline/engine-redis';
import {
  describeEngineWithJobStore,
  describeUnless,
  startRedis,
  startRedisCluster,
  whyLeftOut,
} from '@trunkline/test-support';
import { REDIS_FEATURES } from './redis-features.js';

describeUnless(whyLeftOut('redis-server'), 'the bus', () => {
  describeEngineWithJobStore(
    'redis, on one server',
    {
      features: REDIS_FEATURES,
      open: async () => {
        const server = await startRedis();
        return {
          engine: () => redis({ url: server.url, jobStore: true }),
          engineWithoutJobStore: () => redis({ url: server.url, jobStore: false }),
          restart: async () => {
            await server.kill();
            await server.start();
          },
          close: () => server.close(),
        };
      },
    },
    { withBus: true },
  );

  describeEngineWithJobStore(
    'redis, on a cluster of three masters',
    {
      features: REDIS_FEATURES,
      open: async () => {
        const servers = await startRedisCluster();
        const nodes = servers.map(({ port }) => `127.0.0.1:${port}`);
        return {
          engine: () => redis({ nodes, jobStore: true }),
          engineWithoutJobStore: () => redis({ nodes, jobStore: false }),
          restart: async () => {
            await Promise.all(servers.map((server) => server.kill()));
            await Promise.all(servers.map((server) => server.start()));
          },
          close: async () => void (await Promise.all(servers.map((server) => server.close()))),
        };
      },
    },
    { withBus: false },
  );
});
