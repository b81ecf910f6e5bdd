import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { OutgoingMessage } from '@trunkline/bus/engine';
import { KafkaClient } from '@trunkline/kafka-client';
import { silentLogger } from '@trunkline/kernel';
import { crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { InitProducerId, Produce } from '@trunkline/kafka-protocol';
import { ScriptedCluster } from '@trunkline/test-support';
import { kafkaSettings } from './options.js';
import { Publisher } from './publisher.js';

const BUFFER_BYTES = 100_000;
let brokers: ScriptedCluster;
let client: KafkaClient;
let publisher: Publisher;

const message = (partition?: number, bytes = 1): OutgoingMessage => ({
  channel: 'mail',
  value: new Uint8Array(bytes),
  headers: new Map(),
  ...(partition !== undefined && { partition }),
});

describe('a publisher that is cut from the leader of partition 0', () => {
  beforeEach(async () => {
    brokers = new ScriptedCluster(2);
    brokers.topics = [{ name: 'mail', leaders: [1, 2].map((leader) => ({ leader, epoch: 0 })) }];
    for (const broker of brokers.brokers)
      broker.on(InitProducerId, () => ({ throttleTimeMs: 0, errorCode: 0, producerId: 7n, producerEpoch: 0 }));
    const partitionResponses = [{ index: 1, errorCode: 0, baseOffset: 0n }];
    brokers.brokers[1]!.on(Produce, () => ({ throttleTimeMs: 0, responses: [{ name: 'mail', partitionResponses }] }));
    const ports = { network: brokers.network, clock: nodeClock, random: nodeRandom, crc32c, logger: silentLogger };
    client = new KafkaClient({ bootstrap: brokers.bootstrap }, ports);
    await client.cluster.topic('mail');
    client.cluster.isUnreachable = (nodeId) => nodeId === 1;
    const options = { brokers: brokers.bootstrap, maxBufferBytes: BUFFER_BYTES, maxMessageBytes: 50_000, push: false };
    publisher = new Publisher(client.cluster, kafkaSettings(options), () => {});
  });

  afterEach(async () => {
    await client.close();
    await publisher.close();
  });

  it('reports a message of another partition as stored while its call is pending', async () => {
    const stored = await new Promise((resolve) => publisher.publish([message(0), message(1)], resolve).catch(() => {}));
    expect(stored).toBe(1);
  });

  it('sends messages without a key to the other partitions', async () => {
    await publisher.publish([message(), message(), message(), message()]);
    expect(brokers.brokers[0]!.count(Produce)).toBe(0);
  });

  it('keeps buffer space for the other partitions', async () => {
    for (let count = 0; count < 20; count++) publisher.publish([message(0, BUFFER_BYTES / 10)]).catch(() => {});
    await expect(publisher.publish([message(0)])).rejects.toThrow("the partition's leader is unreachable");
    await publisher.publish([message(1, BUFFER_BYTES / 10)]);
  });
});
