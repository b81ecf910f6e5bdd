import { afterAll } from '@jest/globals';
import { kafka } from '@trunkline/engine-kafka';
import {
  type ApacheKafka,
  apacheKafkaVersion,
  describeUnless,
  freePorts,
  startApacheKafka,
  whyLeftOut,
} from '@trunkline/test-support';
import { deadLetterTests } from '../../../../libs/console/test/dead-letter-tests.js';
import { OperationsFixture, WAIT_MS } from '../../../../libs/console/test/operations-fixture.js';
import { queueTests } from '../../../../libs/console/test/queue-tests.js';
import { resetTests } from '../../../../libs/console/test/reset-tests.js';

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), "the console's operations API on Apache Kafka", () => {
  let server: ApacheKafka;
  const fixture = new OperationsFixture(async () => {
    const properties = { 'share.coordinator.state.topic.num.partitions': '1' };
    server = await startApacheKafka({ port: await freePorts(2), properties });
    return kafka({ brokers: [server.bootstrap], connectTimeoutMs: WAIT_MS, commitMs: 20 });
  });
  afterAll(() => server.close());
  queueTests(fixture);
  deadLetterTests(fixture);
  resetTests(fixture);
});
