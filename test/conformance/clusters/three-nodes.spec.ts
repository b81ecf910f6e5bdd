import { afterAll, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { Consumer } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { describeUnless, until } from '@trunkline/test-support';
import { ownKafkaSkipReason } from '../client/brokers.js';
import {
  BackgroundConsumer,
  MIN_ISR_2,
  THREE_PARTITIONS,
  ThreeNodes,
  BackgroundProducer,
} from '../client/three-nodes-fixture.js';

const PORT = 31_000;
/** The port of a node that restarts at a new address. */
const OTHER_PORT = 31_010;

describeUnless(ownKafkaSkipReason, 'records on three nodes of Apache Kafka', () => {
  let nodes: ThreeNodes;
  beforeAll(async () => {
    nodes = await ThreeNodes.start(PORT);
  }, 120_000);
  beforeEach(() => nodes.waitUntilHealthy(), 90_000);
  afterAll(() => nodes?.close());

  async function expectValues(topic: string, partitions: number, values: readonly string[]): Promise<void> {
    for (let partition = 0; partition < partitions; partition++)
      expect(await nodes.values(topic, partition)).toEqual(values);
  }

  async function startReader(topic: string, partitions: number): Promise<BackgroundConsumer> {
    const consumer = nodes.newClient().consumer({ reset: 'earliest' });
    await consumer.assign(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, offset: 0 })));
    return new BackgroundConsumer([consumer]);
  }

  it('writes each record once and in order, and keeps reading, when the leader is killed', async () => {
    const topic = await nodes.topic(THREE_PARTITIONS, MIN_ISR_2);
    const reading = await startReader(topic, 3);
    const writing = new BackgroundProducer(nodes.newClient().producer(), topic, 3);
    await writing.waitForMoreAcks();
    await nodes.cluster.node(1).kill();
    await until('another node leads', async () => ![-1, 1].includes(await nodes.leader(topic)));
    await writing.waitForMoreAcks();
    const values = await writing.stop();
    expect(writing.failures).toEqual([]);
    await reading.waitForValue(values.at(-1)!, 3);
    await reading.stop();
    expect(reading.values).toEqual([values, values, values]);
    await expectValues(topic, 3, values);
  });

  it('follows the leadership back to the preferred replica', async () => {
    const topic = await nodes.topic([[1, 2, 3]], MIN_ISR_2);
    const reading = await startReader(topic, 1);
    const writing = new BackgroundProducer(nodes.newClient().producer(), topic, 1);
    await writing.waitForMoreAcks(50);
    await nodes.cluster.node(1).stop();
    await writing.waitForMoreAcks(50);
    await nodes.waitUntilHealthy();
    expect(await nodes.leader(topic)).not.toBe(1);
    const elected = await nodes.client.admin().cluster.electLeaders('preferred', [{ topic, partition: 0 }]);
    elected.check();
    await until('node 1 leads again', async () => (await nodes.leader(topic)) === 1);
    await writing.waitForMoreAcks(50);
    const values = await writing.stop();
    expect(writing.failures).toEqual([]);
    await reading.waitForValue(values.at(-1)!, 1);
    await reading.stop();
    expect(reading.values).toEqual([values]);
    await expectValues(topic, 1, values);
  });

  it('finds a broker that restarts on another port', async () => {
    const topic = await nodes.topic([[3]]);
    const client = nodes.newClient({ metadataMaxAgeMs: 300_000 });
    const writing = new BackgroundProducer(client.producer(), topic, 1);
    await writing.waitForMoreAcks(50);
    await nodes.cluster.node(3).kill();
    await nodes.cluster.node(3).start(OTHER_PORT);
    await writing.waitForMoreAcks(50);
    expect(client.cluster.image.brokers.get(3)!.port).toBe(OTHER_PORT);
    await nodes.cluster.node(3).kill();
    await nodes.cluster.node(3).start(PORT + 4);
    await writing.waitForMoreAcks(50);
    const values = await writing.stop();
    expect(writing.failures).toEqual([]);
    await expectValues(topic, 1, values);
  });

  it('reads from the replica in its rack, and from the leader when that replica is killed', async () => {
    const topic = await nodes.topic([[1, 2, 3]], MIN_ISR_2);
    const served = new Set<number>();
    const observer = {
      responseReceived: (api: string, nodeId: number, _tookMs: number, bytes: number) => {
        if (api === 'Fetch' && bytes > 5_000) served.add(nodeId);
      },
    };
    const consumer = nodes.newClient({ observer }).consumer({ clientRack: 'rack-3', reset: 'earliest' });
    await consumer.assign([{ topic, partition: 0, offset: 0 }]);
    const reading = new BackgroundConsumer([consumer]);
    const producer = nodes.newClient().producer();
    const values: string[] = [];
    const sendAndRead = async (value: string): Promise<void> => {
      values.push(value.padEnd(10_000));
      await producer.send({ topic, partition: 0, value: values.at(-1)! });
      await reading.waitForValue(values.at(-1)!, 1);
    };
    await until('the follower serves fetches', async () => {
      await sendAndRead('a');
      return served.has(3);
    });
    served.clear();
    for (const value of 'bcdef') await sendAndRead(value);
    expect([...served]).toEqual([3]);
    served.clear();
    await nodes.cluster.node(3).kill();
    for (const value of 'ghi') await sendAndRead(value);
    expect([...served]).toEqual([1]);
    await reading.stop();
    expect(reading.values).toEqual([values]);
  });

  it('retries after NOT_ENOUGH_REPLICAS until the node has restarted', async () => {
    const topic = await nodes.topic([[1, 2, 3]], { 'min.insync.replicas': '3' });
    const client = nodes.newClient();
    const producer = client.producer();
    await producer.send({ topic, value: 'first' });
    await nodes.cluster.node(3).kill();
    await until('two replicas are in sync', async () => (await nodes.isr(topic)).length === 2);
    const sent = producer.send({ topic, value: 'second' });
    const impatient = client.producer({ deliveryTimeoutMs: 1_000 }).send({ topic, value: 'never' });
    await expect(impatient).rejects.toThrow(/TIMED_OUT.*last error: \[NOT_ENOUGH_REPLICAS\]/);
    await nodes.cluster.node(3).start();
    expect(await sent).toMatchObject({ offset: 1 });
    await expectValues(topic, 1, ['first', 'second']);
  });

  it('reports to a consumer that the log was truncated below its position (KIP-320)', async () => {
    const topic = await nodes.topic([[1, 2]], { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' });
    const client = nodes.newClient();
    const producer = client.producer();
    const send = (values: string) =>
      producer.sendAll(values.split('').map((value) => ({ topic, partition: 0, value })));
    const consumer = client.consumer({ reset: 'none' });
    await consumer.assign([{ topic, partition: 0, offset: 0 }]);
    const read: string[] = [];
    const readUntil = (count: number) =>
      until(`${count} records are read`, async () => {
        for (const { value } of await consumer.poll(100)) read.push(fromUtf8(value!));
        return read.length >= count;
      });
    await send('abc');
    await readUntil(3);
    await nodes.cluster.node(2).kill();
    await until('one replica is in sync', async () => (await nodes.isr(topic)).length === 1);
    await send('xyz');
    await readUntil(6);
    await nodes.cluster.node(1).kill();
    await nodes.cluster.node(2).start();
    await until('node 2 leads', async () => (await nodes.leader(topic)) === 2, 40_000);
    await send('defghi');
    const failure = await until('the consumer reports the truncation', async () => {
      try {
        for (const { value } of await consumer.poll(100)) read.push(fromUtf8(value!));
        return undefined;
      } catch (reason) {
        return reason;
      }
    });
    expect(failure).toMatchObject({ code: 'LOG_TRUNCATED' });
    expect(read.join('')).toBe('abcxyz');
    consumer.seek(topic, 0, 3);
    await readUntil(12);
    expect(read.join('')).toBe('abcxyzdefghi');
    await consumer.close();
  });

  it('writes to 1,000 partitions and reads them', async () => {
    const count = 1_000;
    const topic = await nodes.topic(Array.from({ length: count }, (_, n) => [(n % 3) + 1]));
    const client = nodes.newClient();
    const producer = client.producer();
    const sent = [0, 1, 2].flatMap((round) =>
      Array.from({ length: count }, (_, partition) =>
        producer.send({ topic, partition, value: `${partition}:${round}` }),
      ),
    );
    expect(await Promise.all(sent)).toHaveLength(3 * count);
    const consumer = new Consumer(client.cluster, { reset: 'earliest', maxPollRecords: 5_000 });
    await consumer.assign(Array.from({ length: count }, (_, partition) => ({ topic, partition, offset: 0 })));
    const read = Array.from({ length: count }, (): string[] => []);
    let total = 0;
    await until('all records are read', async () => {
      for (const { partition, value } of await consumer.poll(500)) {
        read[partition]!.push(fromUtf8(value!));
        total += 1;
      }
      return total >= 3 * count;
    });
    await consumer.close();
    expect(read).toEqual(read.map((_, partition) => [0, 1, 2].map((round) => `${partition}:${round}`)));
    await nodes.deleteTopic(topic);
  });

  it('continues when a topic is deleted and re-created under load', async () => {
    const topic = await nodes.topic(THREE_PARTITIONS, MIN_ISR_2);
    const reading = await startReader(topic, 3);
    const writing = new BackgroundProducer(nodes.newClient().producer(), topic, 3);
    await writing.waitForMoreAcks();
    await nodes.deleteTopic(topic);
    await until(
      'the topic is deleted',
      async () => !(await nodes.client.admin().topics.list()).some(({ name }) => name === topic),
    );
    await nodes.topic(THREE_PARTITIONS, MIN_ISR_2, topic);
    await writing.waitForMoreAcks();
    const values = await writing.stop();
    expect(writing.failures).toEqual([]);
    await reading.waitForValue(values.at(-1)!, 3);
    await reading.stop();
    for (const partition of [0, 1, 2]) {
      const kept = await nodes.values(topic, partition);
      expect(kept.length).toBeGreaterThan(0);
      expect(kept).toEqual(values.slice(-kept.length));
      expect(reading.values[partition]!.slice(-kept.length)).toEqual(kept);
    }
  });
});
