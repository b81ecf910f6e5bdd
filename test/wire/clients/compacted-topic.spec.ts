import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { NodeNetwork } from '@trunkline/platform';
import type { BatchOptions } from '@trunkline/kafka-records';
import { apacheKafkaJars, itUnless, type TestBroker, until, whyLeftOut } from '@trunkline/test-support';
import { batchOf, createTopic, fetch, produce, startDataBroker } from '../data-fixture.js';
import { CLIENTS, ConsumerProcess } from './client-process.js';
import { KafkaTools } from './kafka-tools.js';

const jars = apacheKafkaJars();
const javaSkipReason =
  jars === undefined ? 'the Apache Kafka jars are missing: run npm run kafka:jars' : whyLeftOut('Apache Kafka', '4');
/** It fills a segment and a default fetch, so a read of the empty batches before it has no room for it. */
const LARGE = 'x'.repeat(1_048_480);
const SURVIVORS = ['first', LARGE, 'beside a tombstone', 'last'];

describe('real clients on a compacted topic', () => {
  let broker: TestBroker;
  let address: string;

  beforeAll(async () => {
    const config = { 'log.cleaner.backoff.ms': '10', 'offsets.topic.num.partitions': '1' };
    broker = await startDataBroker({ network: new NodeNetwork(), config });
    address = `127.0.0.1:${broker.broker.addresses[0]!.advertised.port}`;
    const topic = await createTopic(broker, 'table', {
      'cleanup.policy': 'compact',
      'segment.bytes': '1048576',
      'max.compaction.lag.ms': '100',
      'delete.retention.ms': '0',
    });
    const write = async (pairs: readonly (readonly [string, string | null])[], options: Partial<BatchOptions> = {}) => {
      const records = pairs.map(([key, value]) => ({
        key: utf8(key),
        value: value === null ? null : utf8(value),
        timestampMs: Date.now(),
      }));
      await produce(broker, topic, batchOf(records, options));
    };
    await write([['a', 'old']]);
    await write(
      [
        ['b', 'first'],
        ['a', 'old'],
        ['a', 'old'],
      ],
      { compression: 'gzip' },
    );
    await write([['a', 'old']], { producerId: 7n, producerEpoch: 0, baseSequence: 0, compression: 'gzip' });
    await write([['a', 'old']]);
    await write([['a', LARGE]]);
    await write([['c', 'old']]);
    await write([
      ['c', null],
      ['d', 'beside a tombstone'],
    ]);
    await write([['e', 'last']]);
    await until(
      'the topic is compacted',
      async () => (await fetch(broker, topic, { offset: 8 })).values.join() === SURVIVORS.slice(2).join(),
    );
  });
  afterAll(() => broker?.stop());

  for (const client of CLIENTS) {
    itUnless(client.skipReason, `${client.name} reads past placeholders and emptied batches`, async () => {
      const consumer = new ConsumerProcess(client, address, 'table', client.name.replace(/\W+/g, '-'));
      try {
        await consumer.read(SURVIVORS.length);
        expect(consumer.records.map(({ offset }) => Number(offset))).toEqual([1, 6, 9, 10]);
        expect(consumer.values.map(({ length }) => length)).toEqual(SURVIVORS.map(({ length }) => length));
      } finally {
        await consumer.kill();
      }
    });
  }

  itUnless(javaSkipReason, 'the Java consumer reads past placeholders and emptied batches', async () => {
    const tools = new KafkaTools(jars!, address);
    try {
      const output = await tools.run('kafka-console-consumer --topic table --partition 0 --offset 0 --max-messages 4');
      expect(output.replace(LARGE, 'large')).toContain('first\nlarge\nbeside a tombstone\nlast\n');
    } finally {
      await tools.close();
    }
  });
});
