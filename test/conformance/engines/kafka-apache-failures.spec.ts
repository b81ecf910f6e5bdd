import { afterAll, beforeAll, describe } from '@jest/globals';
import { type ApacheKafka, apacheKafkaVersion, describeUnless, startApacheKafka, whyLeftOut } from '@trunkline/testing';
import { describeChangedTopics } from '../changed-topics.js';
import { describeFailures } from './kafka-failures.js';

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'failures under the bus', () => {
  let server: ApacheKafka;
  beforeAll(async () => {
    server = await startApacheKafka({ port: 19_515 });
  });
  afterAll(() => server.close());

  describe('changed topics on Apache Kafka', () => describeChangedTopics(() => server.bootstrap));
  describeFailures('Apache Kafka', async () => server);
});
