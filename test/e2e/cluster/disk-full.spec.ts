import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { KafkaClient, Producer } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { describeUnless, until } from '@trunkline/test-support';
import { type Nodes, startTrunklineNodes } from './nodes.js';
import { newClient } from './recorder.js';
import { volumesUnavailableReason } from './volume.js';

const PORT = Number(process.env['PORT'] ?? 23_192);
const TOPIC = 'on-one';
/** Less than the broker's disk reserve of 64 MiB. */
const CROWDED_BYTES = 32 * 1024 * 1024;
const TIMEOUT_MS = 60_000;

describeUnless(volumesUnavailableReason(), 'a three-node cluster with full disks', () => {
  /** Applied whenever a node starts. */
  const settings: Record<string, string> = {};
  let nodes: Nodes;
  let client: KafkaClient;
  let producer: Producer;
  beforeAll(async () => {
    nodes = await startTrunklineNodes({ port: PORT, volumes: true, settings });
    client = newClient(nodes.bootstrap, 'full');
    producer = client.producer({ deliveryTimeoutMs: 3_000, requestTimeoutMs: 1_000 });
    const topicSpec = { name: TOPIC, assignments: [[1, 3, 2]], configs: { 'min.insync.replicas': '2' } };
    await until('the topic is created', async () => {
      const created = (await client.admin().topics.create([topicSpec])).get(TOPIC);
      return created?.ok === true || created?.error?.code === 'TOPIC_ALREADY_EXISTS';
    }, TIMEOUT_MS); // prettier-ignore
  }, 120_000);
  afterAll(async () => {
    await client?.close();
    await nodes?.close();
  }, 60_000);

  const acknowledged = new Map<number, string>();
  const send = async (value: string): Promise<void> => {
    const { offset } = await producer.send({ topic: TOPIC, value });
    acknowledged.set(offset, value);
  };
  const sendUntilAccepted = (value: string): Promise<unknown> =>
    until(value, () => send(value).then(() => true), TIMEOUT_MS);
  const partition = async () => (await client.admin().topics.describe([TOPIC])).value(TOPIC).partitions[0]!;
  const isInSync = async (id: number): Promise<boolean> => (await partition()).isr.includes(id);

  it('moves the leadership away from a node whose disk space is low', async () => {
    await sendUntilAccepted('the first record');
    nodes.volume!(1).fill(CROWDED_BYTES);
    await until('node 3 is the leader', async () => (await partition()).leader === 3, TIMEOUT_MS);
    await sendUntilAccepted('a record on the new leader');
  }, 200_000); // prettier-ignore

  it('rejects records with a clear error while all disks are low, and accepts them after space is freed', async () => {
    for (const id of [2, 3]) nodes.volume!(id).fill(CROWDED_BYTES);
    await until('a record is rejected for lack of space', async () => {
      const outcome = await send('crowded').then(() => '', String);
      return outcome.includes('the disk is almost full; writes will resume once space is available');
    }, TIMEOUT_MS); // prettier-ignore
    for (const id of [1, 2, 3]) nodes.volume!(id).freeSpace();
    await sendUntilAccepted('a record after space was freed');
    await until('node 1 is the leader again', async () => {
      await client.admin().cluster.electLeaders('preferred', [{ topic: TOPIC, partition: 0 }]);
      return (await partition()).leader === 1;
    }, TIMEOUT_MS); // prettier-ignore
  }, 200_000); // prettier-ignore

  it('removes a follower with a full disk from the ISR, and adds it back after space is freed', async () => {
    // With a reserve, the follower may notice the full volume before it writes, and wait instead of failing.
    settings['trunkline.disk.reserve.bytes'] = '0';
    await nodes.stop(3);
    await nodes.start(3);
    await until('node 3 is in sync', () => isInSync(3), TIMEOUT_MS);
    const value = 'x'.repeat(10_000);
    nodes.volume!(3).fill(0);
    await until('node 3 has left the ISR', async () => {
      await send(value);
      return !(await isInSync(3));
    }, TIMEOUT_MS); // prettier-ignore
    await sendUntilAccepted('a record without node 3');
    expect(nodes.log(3)).toMatch(/a log failed and is closed until it can be recovered .*ENOSPC/);
    nodes.volume!(3).freeSpace();
    await until('node 3 is in sync again', () => isInSync(3), TIMEOUT_MS);
  }, 200_000); // prettier-ignore

  it('has every acknowledged record when that follower becomes the leader', async () => {
    await nodes.kill(1);
    await until('node 3 is the leader', async () => (await partition()).leader === 3, TIMEOUT_MS);
    const consumer = client.consumer({ reset: 'earliest' });
    await consumer.assign([{ topic: TOPIC, partition: 0, offset: 'earliest' }]);
    const read = new Map<number, string>();
    await until('every record is read', async () => {
      for (const { offset, value } of await consumer.poll(200)) read.set(offset, fromUtf8(value!));
      return [...acknowledged.keys()].every((offset) => read.has(offset));
    }, TIMEOUT_MS); // prettier-ignore
    expect([...acknowledged].filter(([offset, value]) => read.get(offset) !== value)).toEqual([]);
  }, 200_000); // prettier-ignore
});
