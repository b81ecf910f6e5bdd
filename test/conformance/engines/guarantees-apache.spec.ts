import { kafka } from '@trunkline/engine-kafka';
import { apacheKafkaVersion, describeUnless, startApacheKafka, whyLeftOut } from '@trunkline/test-support';
import { describeGuarantees } from '../guarantees/suite.mjs';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 190;

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'the bus', () =>
  describeGuarantees('apache', async () => {
    const server = await startApacheKafka({ port: PORT, heapMb: 768 });
    const address = { brokers: [server.bootstrap] };
    return { address, createEngine: () => kafka(address), close: () => server.close() };
  }),
);
