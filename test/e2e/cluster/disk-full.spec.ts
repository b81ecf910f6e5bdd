import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { KafkaClient, Producer } from '@trunkline/client';
import { fromUtf8 } from '@trunkline/kernel';
import { describeUnless, until } from '@trunkline/testing';
import { type Nodes, startTrunklineNodes } from './nodes.js';
import { newClient } from './recorder.js';
import { whyNoVolumes } from './volume.js';

const PORT = Number(process.env['PORT'] ?? 23_192);
const TOPIC = 'on-one';
/** Less than the reserve of 64 MiB. */
const CROWDED_BYTES = 32 * 1024 * 1024;
const LIMIT_MS = 60_000;

describeUnless(whyNoVolumes(), 'a cluster of three whose disks run full', () => {
  /** Read whenever a node starts. */
  const settings: Record<string, string> = {};
  let nodes: Nodes;
  let client: KafkaClient;
  let producer: Producer;
  beforeAll(async () => {
    nodes = await startTrunklineNodes({ port: PORT, volumes: true, settings });
    client = newClient(nodes.bootstrap, 'full');
    producer = client.producer({ deliveryTimeoutMs: 3_000, requestTimeoutMs: 1_000 });
    const wanted = { name: TOPIC, assignments: [[1, 3, 2]], configs: { 'min.insync.replicas': '2' } };
    await until('the topic is made', async () => {
      const made = (await client.admin().topics.create([wanted])).get(TOPIC);
      return made?.ok === true || made?.error?.code === 'TOPIC_ALREADY_EXISTS';
    }, LIMIT_MS); // prettier-ignore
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
  const take = (what: string): Promise<unknown> => until(what, () => send(what).then(() => true), LIMIT_MS);
  const partition = async () => (await client.admin().topics.describe([TOPIC])).value(TOPIC).partitions[0]!;
  const isInSync = async (id: number): Promise<boolean> => (await partition()).isr.includes(id);

  it('refuses records in words while there is little room, and takes them again when there is more', async () => {
    await take('a first record');
    nodes.volume!(1).fill(CROWDED_BYTES);
    const refusal = await until('a record is refused', () => send('crowded').then(() => false, String), LIMIT_MS);
    expect(refusal).toContain('the disk is almost full; records are taken again once there is room');
    nodes.volume!(1).makeRoom();
    await take('a record, now that there is room');
  }, 200_000); // prettier-ignore

  it('goes on without a follower whose disk takes nothing more, and has it back when there is room', async () => {
    // With a reserve, the follower may notice the full volume before it writes, and wait instead of failing.
    settings['trunkline.disk.reserve.bytes'] = '0';
    await nodes.stop(3);
    await nodes.start(3);
    await until('it is in sync', () => isInSync(3), LIMIT_MS);
    const value = 'x'.repeat(10_000);
    nodes.volume!(3).fill(0);
    await until('it is not in sync any more', async () => {
      await send(value);
      return !(await isInSync(3));
    }, LIMIT_MS); // prettier-ignore
    await take('a record without it');
    expect(nodes.log(3)).toMatch(/a log failed and is closed until it can be recovered .*ENOSPC/);
    nodes.volume!(3).makeRoom();
    await until('it is in sync again', () => isInSync(3), LIMIT_MS);
  }, 200_000); // prettier-ignore

  it('has everything that was acknowledged when the one that was full leads', async () => {
    await nodes.kill(1);
    await until('it leads', async () => (await partition()).leader === 3, LIMIT_MS);
    const consumer = client.consumer({ reset: 'earliest' });
    await consumer.assign([{ topic: TOPIC, partition: 0, offset: 'earliest' }]);
    const read = new Map<number, string>();
    await until('all is read', async () => {
      for (const { offset, value } of await consumer.poll(200)) read.set(offset, fromUtf8(value!));
      return [...acknowledged.keys()].every((offset) => read.has(offset));
    }, LIMIT_MS); // prettier-ignore
    expect([...acknowledged].filter(([offset, value]) => read.get(offset) !== value)).toEqual([]);
  }, 200_000); // prettier-ignore
});
