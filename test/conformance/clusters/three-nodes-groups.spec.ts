import { afterAll, beforeAll, beforeEach, expect, it } from '@jest/globals';
import type { Consumer, GroupOptions } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { describeUnless, until } from '@trunkline/test-support';
import { apacheKafka, itSinceKafka4, ownKafkaSkipReason } from '../client/brokers.js';
import {
  BackgroundConsumer,
  MIN_ISR_2,
  THREE_PARTITIONS,
  ThreeNodes,
  BackgroundProducer,
} from '../client/three-nodes-fixture.js';

const PORT = 31_020;
const PARTITIONS = 3;
const PROTOCOLS = apacheKafka.has.consumerGroups ? (['classic', 'consumer'] as const) : (['classic'] as const);

describeUnless(ownKafkaSkipReason, 'coordinators on three nodes of Apache Kafka', () => {
  let nodes: ThreeNodes;
  beforeAll(async () => {
    nodes = await ThreeNodes.start(PORT);
  }, 120_000);
  beforeEach(() => nodes.waitUntilHealthy(), 90_000);
  afterAll(() => nodes?.close());

  /** Starts two members that share the partitions, and records every loss or revocation. */
  async function group(topic: string, protocol: 'classic' | 'consumer') {
    const options: GroupOptions = { groupId: nodes.name('group'), topics: [topic], protocol };
    const lost: string[] = [];
    const consumers: Consumer[] = [];
    for (let n = 0; n < 2; n++) {
      const consumer = nodes.newClient().consumer({ reset: 'earliest', autoCommitIntervalMs: 200 });
      const recordLoss = () => void lost.push(`member ${n} of ${protocol}`);
      await consumer.subscribe(options, { onLost: recordLoss, onRevoked: recordLoss });
      consumers.push(consumer);
    }
    const reader = new BackgroundConsumer(consumers);
    await until('the members share the partitions', () => {
      const counts = consumers.map(({ assignment }) => assignment.length);
      return counts.includes(1) && counts.includes(2);
    });
    return { options, lost, reading: reader };
  }

  async function committed(groupId: string, topic: string): Promise<number[]> {
    const offsets = (await nodes.client.admin().groups.listOffsets([{ groupId }])).value(groupId);
    return Array.from({ length: PARTITIONS }, (_, partition) => offsets.get({ topic, partition })!.value!.offset);
  }

  it.each(PROTOCOLS)(
    'members of a %s group keep their partitions when their coordinator is killed',
    async (protocol) => {
      const topic = await nodes.topic(THREE_PARTITIONS, MIN_ISR_2);
      const { options, lost, reading: reader } = await group(topic, protocol);
      lost.length = 0;
      const writer = new BackgroundProducer(nodes.newClient().producer(), topic, PARTITIONS);
      await writer.waitForMoreAcks();
      const coordinator = await nodes.client.cluster.coordinator('group', options.groupId);
      await nodes.cluster.node(coordinator).kill();
      await writer.waitForMoreAcks();
      const values = await writer.stop();
      await reader.waitForValue(values.at(-1)!, PARTITIONS);
      expect(reader.values).toEqual([values, values, values]);
      await until('the commits are accepted', async () => {
        nodes.client.cluster.forgetCoordinator('group', options.groupId);
        return (await committed(options.groupId, topic)).every((offset) => offset === values.length);
      });
      expect(lost).toEqual([]);
      await reader.stop();
    },
  );

  it('producers, consumers and groups continue through a rolling restart of all three nodes', async () => {
    const topic = await nodes.topic(THREE_PARTITIONS, MIN_ISR_2);
    const groups = await Promise.all(PROTOCOLS.map((protocol) => group(topic, protocol)));
    const standalone = nodes.newClient().consumer({ reset: 'earliest' });
    await standalone.assign(THREE_PARTITIONS.map((_, partition) => ({ topic, partition, offset: 0 })));
    const readers = [new BackgroundConsumer([standalone]), ...groups.map(({ reading: reader }) => reader)];
    const writer = new BackgroundProducer(nodes.newClient().producer(), topic, PARTITIONS);
    for (const nodeId of [1, 2, 3]) {
      await writer.waitForMoreAcks(100);
      await nodes.cluster.node(nodeId).stop();
      await nodes.waitUntilHealthy();
    }
    await writer.waitForMoreAcks(100);
    const values = await writer.stop();
    expect(writer.failures).toEqual([]);
    for (const reader of readers) {
      await reader.waitForValue(values.at(-1)!, PARTITIONS);
      await reader.stop();
      expect(reader.values).toEqual([values, values, values]);
    }
  });

  it('commits and aborts transactions that were open when their coordinator was killed', async () => {
    const topic = await nodes.topic(THREE_PARTITIONS, MIN_ISR_2);
    const transactionalId = nodes.name('transaction');
    const producer = nodes.newClient().producer({ transactionalId });
    await producer.initTransactions();
    const sendAll = (value: string) =>
      Promise.all(THREE_PARTITIONS.map((_, partition) => producer.send({ topic, partition, value })));
    const killCoordinator = async (): Promise<void> => {
      nodes.client.cluster.forgetCoordinator('transaction', transactionalId);
      await nodes.cluster.node(await nodes.client.cluster.coordinator('transaction', transactionalId)).kill();
    };
    producer.beginTransaction();
    await sendAll('before the first');
    await killCoordinator();
    await sendAll('after the first');
    await producer.commitTransaction();
    await nodes.waitUntilHealthy();
    producer.beginTransaction();
    await sendAll('taken back');
    await killCoordinator();
    await producer.abortTransaction();
    await producer.transaction(async () => await sendAll('the end'));
    await nodes.waitUntilHealthy();
    for (let partition = 0; partition < PARTITIONS; partition++)
      expect(await nodes.values(topic, partition)).toEqual(['before the first', 'after the first', 'the end']);
  });

  itSinceKafka4(apacheKafka, 'a share group receives every record when the partition leader is killed', async () => {
    const topic = await nodes.topic([[1, 2, 3]], MIN_ISR_2);
    const groupId = nodes.name('share');
    const { configs } = nodes.client.admin();
    (await configs.alter([{ type: 'group', name: groupId, set: { 'share.auto.offset.reset': 'earliest' } }])).check();
    const consumer = nodes.newClient().shareConsumer({ groupId });
    consumer.subscribe([topic]);
    const writer = new BackgroundProducer(nodes.newClient().producer(), topic, 1);
    const received = new Set<string>();
    const pollUntil = (what: string, isEnough: () => boolean) =>
      until(
        what,
        async () => {
          for (const { value } of await consumer.poll(200)) received.add(fromUtf8(value!));
          return isEnough();
        },
        60_000,
      );
    await pollUntil('the first records arrive', () => received.size > 100);
    const killedAt = received.size;
    await nodes.cluster.node(1).kill();
    await pollUntil('more records arrive', () => received.size > killedAt + 300);
    const values = await writer.stop();
    expect(writer.failures).toEqual([]);
    await pollUntil('everything', () => received.size === values.length);
    expect([...received].toSorted()).toEqual(values.toSorted());
    await consumer.close();
  });
});
