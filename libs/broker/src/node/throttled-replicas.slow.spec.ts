import { afterEach, describe, expect, it } from '@jest/globals';
import { compression, crc32c } from '@trunkline/platform';
import {
  AlterPartitionReassignments,
  CreateTopics,
  IncrementalAlterConfigs,
  Produce,
  errorName,
} from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

const TOPIC = 2;
const BROKER = 4;
const RATE = 1_000_000;
const BATCH_BYTES = 100_000;
const BATCHES = 30;

async function create(name: string, brokerIds: readonly number[]): Promise<void> {
  const assignments = [{ partitionIndex: 0, brokerIds }];
  const configs = [{ name: 'trunkline.flush', value: 'os' }];
  const topic = { name, numPartitions: -1, replicationFactor: -1, assignments, configs };
  const { topics } = await cluster!.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  expect(errorName(topics[0]!.errorCode)).toBe('NONE');
}

async function fill(name: string): Promise<void> {
  for (let batch = 0; batch < BATCHES; batch++) {
    const value = new Uint8Array(BATCH_BYTES).fill(batch);
    const records = buildBatch([{ value, timestampMs: 1_000 }], { crc32c, codecs: compression });
    const topicData = [{ name, partitionData: [{ index: 0, records }] }];
    const request = { transactionalId: null, acks: -1, timeoutMs: 5_000, topicData };
    const { responses } = await cluster!.send(1, Produce, 9, request);
    expect(errorName(responses[0]!.partitionResponses[0]!.errorCode)).toBe('NONE');
  }
}

async function set(resourceType: number, resourceName: string, name: string, value: string | null): Promise<void> {
  const configs = [{ name, configOperation: value === null ? 1 : 0, value }];
  const resources = [{ resourceType, resourceName, configs }];
  const { responses } = await cluster!.send(1, IncrementalAlterConfigs, 1, { resources, validateOnly: false });
  expect(responses[0]).toMatchObject({ errorCode: 0 });
}

async function move(name: string, replicas: readonly number[]): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, replicas }] }];
  const { responses } = await cluster!.send(1, AlterPartitionReassignments, 1, { topics });
  expect(responses[0]?.partitions[0]).toMatchObject({ errorCode: 0 });
}

const isrOf = (name: string): readonly number[] =>
  cluster!.node(1).broker.components.metadata.image.topics.byName(name)?.partitions[0]?.isr ?? [];
const hasJoined = (name: string) => (): boolean => isrOf(name).includes(3);

describe.each([
  ['leader', '0:1'],
  ['follower', '0:3'],
])('a reassignment that is throttled at the %s', (side, replicas) => {
  it('stays within the rate', async () => {
    cluster = await startTestCluster({ nodes: 3 });
    await create('slow', [1, 2]);
    await fill('slow');
    for (const id of ['1', '3']) await set(BROKER, id, `${side}.replication.throttled.rate`, `${RATE}`);
    await set(TOPIC, 'slow', `${side}.replication.throttled.replicas`, replicas);
    const startedMs = performance.now();
    await move('slow', [1, 2, 3]);
    await until('the replica is in sync', hasJoined('slow'));
    // One second's worth is sent immediately, and the last fetch is not delayed.
    const leastMs = (1000 * (BATCHES - 2) * BATCH_BYTES) / RATE - 1000;
    expect(performance.now() - startedMs).toBeGreaterThan(leastMs);
  });

  it('does not delay other partitions', async () => {
    // The first fetch exhausts the rate for minutes, so the result does not depend on the machine's speed.
    cluster = await startTestCluster({ nodes: 3, config: { 'replication.quota.window.num': '600' } });
    for (const name of ['slow', 'quick']) {
      await create(name, [1, 2]);
      await fill(name);
    }
    for (const id of ['1', '3']) await set(BROKER, id, `${side}.replication.throttled.rate`, '1000');
    await set(TOPIC, 'slow', `${side}.replication.throttled.replicas`, replicas);
    await move('slow', [1, 2, 3]);
    await move('quick', [1, 2, 3]);
    await until('the other replica is in sync', hasJoined('quick'));
    await fill('quick'); // In-sync replicas and other partitions of the same fetch continue.
    expect(hasJoined('slow')()).toBe(false);
  });

  it('resumes immediately when the throttle is removed', async () => {
    // The first fetch exhausts the rate for minutes.
    cluster = await startTestCluster({ nodes: 3, config: { 'replication.quota.window.num': '600' } });
    await create('slow', [1, 2]);
    await fill('slow');
    for (const id of ['1', '3']) await set(BROKER, id, `${side}.replication.throttled.rate`, '1000');
    await set(TOPIC, 'slow', `${side}.replication.throttled.replicas`, '*');
    await move('slow', [1, 2, 3]);
    const copied = (): number => cluster!.node(3).broker.components.flows.follower.bytes;
    await until('replication has started', () => copied() > 0);
    await set(TOPIC, 'slow', `${side}.replication.throttled.replicas`, null);
    await until('the replica is in sync', hasJoined('slow'));
    expect(copied()).toBeGreaterThan(BATCHES * BATCH_BYTES);
  });
});
