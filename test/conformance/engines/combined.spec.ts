import { combined } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import {
  apacheKafkaVersion,
  describeEngine,
  describeUnless,
  startApacheKafka,
  startRedis,
  whyLeftOut,
} from '@trunkline/test-support';
import { REDIS_FEATURES } from './redis-features.js';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 180;

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()) ?? whyLeftOut('redis-server'), 'the bus', () =>
  describeEngine('combined, on Apache Kafka and Redis', {
    features: { ...REDIS_FEATURES, transactions: true },
    routesCalls: true,
    transactsOnlyTopics: true,
    open: async () => {
      const [topics, rest] = await Promise.all([startApacheKafka({ port: PORT }), startRedis()]);
      return {
        engine: () => combined({ topics: kafka({ brokers: [topics.bootstrap] }), rest: redis({ url: rest.url }) }),
        restart: async () => {
          await Promise.all([topics.kill(), rest.kill()]);
          await Promise.all([topics.start(), rest.start()]);
        },
        close: async () => void (await Promise.all([topics.close(), rest.close()])),
      };
    },
  }),
);
