import { combined } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { apacheKafkaVersion, describeUnless, startApacheKafka, startRedis, whyLeftOut } from '@trunkline/test-support';
import { describeGuarantees } from '../guarantees/suite.mjs';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 184;

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()) ?? whyLeftOut('redis-server'), 'the bus', () =>
  describeGuarantees('combined', async () => {
    const [topics, rest] = await Promise.all([startApacheKafka({ port: PORT, heapMb: 768 }), startRedis()]);
    const address = { topics: { brokers: [topics.bootstrap] }, rest: { url: rest.url } };
    return {
      address,
      createEngine: () => combined({ topics: kafka(address.topics), rest: redis(address.rest) }),
      close: () => Promise.all([topics.close(), rest.close()]),
    };
  }),
);
