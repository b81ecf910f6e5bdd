import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { kafka } from '@trunkline/engine-kafka';
import {
  type ApacheKafka,
  apacheKafkaVersion,
  describeUnless,
  startApacheKafka,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { describeChangedTopics } from '../changed-topics.js';
import { describeFailures } from './kafka-failures.js';

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'failures under the bus', () => {
  let server: ApacheKafka;
  beforeAll(async () => {
    server = await startApacheKafka({ port: 19_515 });
  });
  afterAll(() => server.close());

  describe('changed topics on Apache Kafka', () => describeChangedTopics(() => server.bootstrap));
  describe('a transaction on Apache Kafka', () => {
    it("sends a message above the producer's default request size", async () => {
      const size = 9 * 1024 * 1024;
      const engine = kafka({ brokers: [server.bootstrap], maxMessageBytes: size });
      await engine.start();
      try {
        await engine.ensure(['uploads', 'scans'].map((channel) => ({ channel, partitions: 1 })));
        await engine.publish([{ channel: 'uploads', value: null, headers: new Map() }]);
        const mode = { kind: 'group', group: 'scanners' } as const;
        const scan = { channel: 'scans', value: new Uint8Array(size), headers: new Map() };
        let outcome: string | undefined;
        await engine.subscribe(
          { channels: ['uploads'], mode, order: 'partition', concurrency: 1, from: 'earliest', transactional: true },
          async ({ transaction }) => {
            outcome = await transaction!.publish([scan]).then(() => 'sent', String);
          },
        );
        expect(await until('the handler has run', () => outcome, 60_000)).toBe('sent');
      } finally {
        await engine.close();
      }
    });
  });
  describeFailures('Apache Kafka', async () => server);
});
