import { kafka } from '@trunkline/engine-kafka';
import {
  apacheKafkaVersion,
  describeEngine,
  describeUnless,
  startApacheKafka,
  whyLeftOut,
} from '@trunkline/test-support';
import { KAFKA_FEATURES } from '../kafka-features.js';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) - 30;

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'the bus', () =>
  describeEngine('kafka, on Apache Kafka', {
    features: KAFKA_FEATURES,
    open: async () => {
      const server = await startApacheKafka({ port: PORT });
      return {
        engine: () => kafka({ brokers: [server.bootstrap] }),
        restart: async () => {
          await server.kill();
          await server.start();
        },
        close: () => server.close(),
      };
    },
  }),
);
