import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { crc32c, NodeNetwork } from '@trunkline/platform';
import { buildBatch, buildEndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import {
  apacheKafkaJars,
  itUnless,
  startTestBroker,
  type TestBroker,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import kafkajs from 'kafkajs';
import { recordOf, TestQueue, YEAR_MS } from '../../../libs/broker/test/test-queue.js';
import { nodePorts } from '../../conformance/client/brokers.js';
import { CLIENTS, ConsumerProcess, run } from './client-process.js';
import { KafkaTools } from './kafka-tools.js';

const jars = apacheKafkaJars();
const javaSkipReason =
  jars === undefined ? 'the Apache Kafka jars are missing: run npm run kafka:jars' : whyLeftOut('Apache Kafka', '4');
const VISIBLE = {
  read_committed: ['first', 'second', 'last'],
  read_uncommitted: ['first', 'aborted', 'second', 'last'],
} as const;

describe('real clients on a queue of the job store', () => {
  let node: TestBroker;
  let address: string;

  beforeAll(async () => {
    node = await startTestBroker({ network: new NodeNetwork(), config: { 'offsets.topic.num.partitions': '1' } });
    address = `127.0.0.1:${node.broker.addresses[0]!.advertised.port}`;
    const queue = new TestQueue(() => node);
    await queue.create();
    // The log then starts with a copy and a snapshot.
    await queue.add([{ value: 'copied', dueAtMs: Date.now() + YEAR_MS }, { value: 'x'.repeat(10_000) }]);
    await queue.drain();
    await queue.applyRetention(Date.now() + YEAR_MS / 2);
    await queue.add([{ id: 'first', value: 'first' }]);
    const [first] = await queue.claim();
    const producer = { crc32c, producerId: 1n, producerEpoch: 0 };
    const aborted = buildBatch([recordOf({ value: 'aborted' })], {
      ...producer,
      baseSequence: 0,
      isTransactional: true,
    });
    queue.partition.append(RecordBatch.parse(aborted), undefined);
    // The result lies inside the transaction, and fills a default fetch by itself.
    await queue.settle({ token: first!.token, kind: 'complete', result: utf8('r'.repeat(2_000_000)) });
    const marker = buildEndTransactionMarker({ type: 'ABORT', coordinatorEpoch: 0 }, Date.now(), producer);
    queue.partition.append(RecordBatch.parse(marker), undefined);
    for (const value of ['second', 'last']) {
      await queue.add([{ value }], { compression: 'gzip' });
      await queue.drain();
    }
  });
  afterAll(() => node?.stop());

  for (const client of CLIENTS) {
    itUnless(client.skipReason, `${client.name} skips the journal, results and copies`, async () => {
      const consumer = new ConsumerProcess(client, address, 'q', client.name.replace(/\W+/g, '-'));
      try {
        await until('it has read the last job', () => consumer.values.includes('last'), 30_000);
        expect(consumer.values.filter((value) => value !== 'aborted')).toEqual(VISIBLE.read_committed);
      } finally {
        await consumer.kill();
      }
    });
  }

  describe.each(['read_committed', 'read_uncommitted'] as const)('with %s', (isolationLevel) => {
    const lines = `${VISIBLE[isolationLevel].join('\n')}\n`;

    it('our client skips them', async () => {
      const client = new KafkaClient({ bootstrap: address }, nodePorts());
      const values: string[] = [];
      try {
        const consumer = client.consumer({ reset: 'earliest', isolationLevel });
        await consumer.assign([{ topic: 'q', partition: 0 }]);
        while (!values.includes('last'))
          values.push(...(await consumer.poll(10_000)).map(({ value }) => fromUtf8(value!)));
        expect(values).toEqual(VISIBLE[isolationLevel]);
      } finally {
        await client.close();
      }
    });

    it('KafkaJS skips them', async () => {
      const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING });
      const readUncommitted = isolationLevel === 'read_uncommitted';
      const consumer = kafka.consumer({ groupId: isolationLevel, readUncommitted, maxWaitTimeInMs: 100 });
      const values: string[] = [];
      try {
        await consumer.subscribe({ topic: 'q', fromBeginning: true });
        await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) });
        await until('it has read the last job', () => values.includes('last'), 30_000);
        expect(values).toEqual(VISIBLE[isolationLevel]);
      } finally {
        await consumer.disconnect();
      }
    });

    itUnless(whyLeftOut('kcat'), 'kcat skips them, and reaches the end', async () => {
      const options = ['-C', '-t', 'q', '-o', 'beginning', '-e', '-X', `isolation.level=${isolationLevel}`];
      expect(await run('kcat', ['-b', address, ...options])).toBe(lines);
    });

    itUnless(javaSkipReason, 'the Java consumer skips them', async () => {
      const tools = new KafkaTools(jars!, address);
      try {
        const range = `--partition 0 --offset earliest --max-messages ${VISIBLE[isolationLevel].length}`;
        const output = await tools.run(`kafka-console-consumer --topic q ${range} --isolation-level ${isolationLevel}`);
        expect(output).toContain(lines);
      } finally {
        await tools.close();
      }
    });
  });
});
