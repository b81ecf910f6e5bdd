// Without a router, the requests of a pattern share its topic with events and with the requests of earlier callers.
import { afterAll, beforeAll } from '@jest/globals';
import { kafka } from '@trunkline/engine-kafka';
import {
  type ApacheKafka,
  apacheKafkaVersion,
  describeUnless,
  freePorts,
  startApacheKafka,
  whyLeftOut,
} from '@trunkline/test-support';
import { requestCases } from '../../transport/requests.js';
import { System } from '../../transport/system.js';

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'the transport on Apache Kafka', () => {
  let server: ApacheKafka;
  beforeAll(async () => {
    server = await startApacheKafka({ port: await freePorts(2) });
  });
  afterAll(() => server.close());

  requestCases(new System(() => kafka({ brokers: [server.bootstrap] })));
});
