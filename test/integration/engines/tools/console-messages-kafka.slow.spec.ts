import { kafka } from '@trunkline/engine-kafka';
import { apacheKafkaVersion, describeUnless, freePorts, startApacheKafka, whyLeftOut } from '@trunkline/test-support';
import { describeConsoleMessages } from '../../console/messages.js';

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'Apache Kafka', () =>
  describeConsoleMessages('Apache Kafka', async () => {
    const server = await startApacheKafka({ port: await freePorts(2) });
    return { engine: kafka({ brokers: [server.bootstrap], compression: 'gzip' }), close: () => server.close() };
  }),
);
