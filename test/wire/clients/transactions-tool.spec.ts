import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { NodeNetwork } from '@trunkline/platform';
import { apacheKafkaJars, describeUnless, type TestBroker, whyLeftOut } from '@trunkline/test-support';
import { batchOf, createTopic, fetch, produce, startDataBroker } from '../data-fixture.js';
import { KafkaTools } from './kafka-tools.js';

const jars = apacheKafkaJars();
const skipReason =
  jars === undefined ? 'the Apache Kafka jars are missing: run npm run kafka:jars' : whyLeftOut('Apache Kafka', '4');

describeUnless(skipReason, 'kafka-transactions on the broker', () => {
  let broker: TestBroker;
  let tools: KafkaTools;

  beforeAll(async () => {
    const config = { 'transaction.partition.verification.enable': 'false' };
    broker = await startDataBroker({ network: new NodeNetwork(), config });
    const { port } = broker.broker.addresses[0]!.address as { port: number };
    tools = new KafkaTools(jars!, `127.0.0.1:${port}`);
  });
  afterAll(async () => {
    await tools?.close();
    await broker?.stop();
  });

  it('finds and aborts a transaction that no coordinator knows', async () => {
    const topic = await createTopic(broker, 'orders');
    const records = [{ value: null, timestampMs: Date.now() - 3_600_000 }];
    const options = { producerId: 4711n, producerEpoch: 2, baseSequence: 0, isTransactional: true };
    await produce(broker, topic, batchOf(['before']));
    await produce(broker, topic, batchOf(records, options), { transactionalId: 'lost' });
    await produce(broker, topic, batchOf(['after']));
    expect(await fetch(broker, topic, { isolationLevel: 1 })).toMatchObject({ values: ['before'] });

    const findHanging = 'kafka-transactions find-hanging --topic orders';
    expect(await tools.run(findHanging)).toMatch(/orders\s+0\s+4711\s+2\s+-1\s+1\s/);
    expect(await tools.run('kafka-transactions abort --topic orders --partition 0 --start-offset 1')).toBe('');

    expect(await tools.run(findHanging)).toMatch(/^Topic.*\s*$/);
    expect(await fetch(broker, topic, { isolationLevel: 1 })).toMatchObject({
      lastStableOffset: 4n,
      abortedTransactions: [{ producerId: 4711n, firstOffset: 1n }],
    });
  });
});
