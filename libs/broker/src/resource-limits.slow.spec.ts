import { afterEach, describe, expect, it } from '@jest/globals';
import { type CompressionType, concatBytes } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import {
  CreateTopics,
  DeleteGroups,
  DescribeConfigs,
  DescribeGroups,
  DescribeProducers,
  errorName,
  Fetch,
  FindCoordinator,
  JoinGroup,
  LeaveGroup,
  ListOffsets,
  OffsetCommit,
  OffsetFetch,
  Produce,
  SyncGroup,
} from '@trunkline/kafka-protocol';
import { BatchBuilder } from '@trunkline/kafka-records';
import { startTestBroker, type TestBroker } from '@trunkline/test-support';

const MIB = 1 << 20;
let broker: TestBroker;
afterEach(() => broker.stop());

async function start(config: Record<string, string> = {}): Promise<void> {
  const quick = { 'offsets.topic.num.partitions': '2', 'group.initial.rebalance.delay.ms': '0' };
  broker = await startTestBroker({ config: { ...quick, ...config } });
  const topics = [{ name: 't', numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }];
  await broker.send(CreateTopics, 4, { topics });
  await broker.send(FindCoordinator, 2, { key: 'g' });
}

const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, at) => make(at));
const distinctErrors = (items: readonly { errorCode: number }[]) => [
  ...new Set(items.map(({ errorCode }) => errorName(errorCode))),
];

function batchOf(bytes: number, type: CompressionType = 'none', producerId = -1n): Uint8Array {
  const producer = producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence: 0 };
  const builder = new BatchBuilder({ crc32c, codecs: compression, compression: type, ...producer });
  return builder.add({ value: new Uint8Array(bytes), timestampMs: Date.now() }).build();
}

async function produce(...batches: Uint8Array[]) {
  const topicData = [{ name: 't', partitionData: batches.map((records) => ({ index: 0, records })) }];
  const { responses } = await broker.send(Produce, 8, { acks: 1, timeoutMs: 30_000, topicData });
  return responses[0]!.partitionResponses;
}

async function commit(groupId: string, committedMetadata: string, partitionIndex = 0): Promise<string> {
  const topics = [{ name: 't', partitions: [{ partitionIndex, committedOffset: 1n, committedMetadata }] }];
  const response = await broker.send(OffsetCommit, 5, { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics });
  return errorName(response.topics[0]!.partitions[0]!.errorCode);
}

function join(groupId: string, metadataBytes: number, version = 3) {
  const protocols = [{ name: 'range', metadata: new Uint8Array(metadataBytes) }];
  const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 };
  return broker.send(JoinGroup, version, { groupId, ...timeouts, memberId: '', protocolType: 'consumer', protocols });
}

describe('wide requests', () => {
  const fetch = (topics: { topic: string; count: number }[], version: number) =>
    broker.send(Fetch, version, {
      maxWaitMs: 0,
      minBytes: 0,
      forgottenTopicsData: [],
      topics: topics.map(({ topic, count }) => ({
        topic,
        partitions: times(count, (partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 })),
      })),
    });

  it.each([4, 12])('may name every partition of a full cluster, and not many more (Fetch %d)', async (version) => {
    await start();
    const topics = times(20_000, (index) => ({ topic: `topic-${index}`.padEnd(100, 'x'), count: 1 }));
    expect((await fetch(topics, version)).responses).toHaveLength(20_000);
    await expect(fetch([{ topic: 't', count: 100_000 }], version)).rejects.toThrow('closed by the broker');
  });

  it.each([4, 12])('are charged for a long name once for each of its partitions (Fetch %d)', async (version) => {
    await start();
    const topic = 'x'.repeat(30_000);
    const topics = [
      { topic, count: 1 },
      { topic: 't', count: 1000 },
    ];
    expect((await fetch(topics, version)).responses).toHaveLength(2);
    await expect(fetch([{ topic, count: 1000 }], version)).rejects.toThrow('closed by the broker');
  });
});

describe('highly compressed batches', () => {
  it.each(['gzip', 'snappy', 'lz4'] as const)('are appended in the order of their connection (%s)', async (type) => {
    await start();
    const responses = await Promise.all([produce(batchOf(1), batchOf(4 * MIB, type), batchOf(1)), produce(batchOf(1))]);
    expect(responses.flat().map(({ baseOffset }) => Number(baseOffset))).toEqual([0, 1, 2, 3]);
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: 0n }] }];
    expect((await broker.send(ListOffsets, 4, { replicaId: -1, topics })).topics[0]!.partitions[0]!.offset).toBe(0n);
  });

  it('get a retriable error once their request has decompressed too much', async () => {
    await start();
    const batch = batchOf(32 * MIB, 'gzip');
    const responses = await produce(...times(12, () => batch));
    expect(distinctErrors(responses)).toEqual(['NONE', 'REQUEST_TIMED_OUT']);
    expect(responses.at(-1)!.errorMessage).toContain('decompresses to more than');
    expect(distinctErrors(await produce(batch))).toEqual(['NONE']);
  }, 30_000);

  it.each([
    ['snappy', 16, [0, 0, 0, 1, 0]],
    ['lz4', 7, [1, 0, 0, 0, 0]],
  ] as const)('may not consist of countless empty blocks (%s)', async (type, headerBytes, emptyBlock) => {
    await start();
    const stream = compression.compress(type, new Uint8Array(10));
    const blocks = Buffer.alloc(10_000 * emptyBlock.length, Uint8Array.from(emptyBlock));
    const padded = concatBytes([stream.subarray(0, headerBytes), blocks, stream.subarray(headerBytes)]);
    expect(() => compression.decompress(type, padded, MIB)).toThrow('decompresses to more than');
  });
});

describe('an item that a request repeats', () => {
  const ANSWERED_THEN_REJECTED = ['NONE', 'POLICY_VIOLATION'];

  it('is rejected by DescribeConfigs once the repeats grow large', async () => {
    await start();
    const resources = times(5000, () => ({ resourceType: 2, resourceName: 't', configurationKeys: null }));
    const { results } = await broker.send(DescribeConfigs, 3, { resources, includeDocumentation: true });
    expect(distinctErrors(results)).toEqual(ANSWERED_THEN_REJECTED);
  });

  it('is rejected by DescribeGroups', async () => {
    await start();
    const { memberId, generationId } = await join('g', MIB / 2);
    await broker.send(SyncGroup, 2, { groupId: 'g', generationId, memberId, assignments: [] });
    const { groups } = await broker.send(DescribeGroups, 2, { groups: times(20, () => 'g') });
    expect(distinctErrors(groups)).toEqual(ANSWERED_THEN_REJECTED);
  });

  it.each([null, [{ name: 't', partitionIndexes: [0] }]])('is rejected by OffsetFetch of %j', async (topics) => {
    await start();
    await commit('g', 'm'.repeat(4000));
    const { groups } = await broker.send(OffsetFetch, 8, { groups: times(2000, () => ({ groupId: 'g', topics })) });
    expect(distinctErrors(groups)).toEqual(ANSWERED_THEN_REJECTED);
  });

  it('is rejected by DescribeProducers', async () => {
    await start();
    await produce(...times(100, (id) => batchOf(1, 'none', BigInt(id))));
    const topics = [{ name: 't', partitionIndexes: times(300, () => 0) }];
    const response = await broker.send(DescribeProducers, 0, { topics });
    expect(distinctErrors(response.topics[0]!.partitions)).toEqual(ANSWERED_THEN_REJECTED);
  });
});

describe('group state', () => {
  const LIMIT = { 'trunkline.group.state.max.bytes': '40000' };
  const large = 'm'.repeat(4000);

  it('rejects new groups first, then growth, and never a plain commit of a known partition', async () => {
    await start(LIMIT);
    for (const groupId of ['a', 'b', 'c']) expect(await commit(groupId, large)).toBe('NONE');
    expect(await commit('d', large)).toBe('POLICY_VIOLATION');
    expect([await commit('a', large, 1), await commit('b', large, 1)]).toEqual(['NONE', 'POLICY_VIOLATION']);
    await broker.send(DeleteGroups, 1, { groupsNames: ['a', 'b'] });
    expect(await commit('d', large)).toBe('NONE');

    await broker.restart({ 'trunkline.group.state.max.bytes': '1' });
    const { topics } = await broker.send(OffsetFetch, 5, { groupId: 'c', topics: null });
    expect(topics[0]!.partitions[0]!.metadata).toBe(large);
    expect([await commit('c', ''), await commit('e', '')]).toEqual(['NONE', 'POLICY_VIOLATION']);
  });

  it.each([3, 5])('counts members and the ids handed out to them until they leave (JoinGroup %d)', async (version) => {
    await start(LIMIT);
    const { memberId } = await join('a', 20_000, version);
    expect(errorName((await join('b', 20_000, version)).errorCode)).toBe('POLICY_VIOLATION');
    await broker.send(LeaveGroup, 2, { groupId: 'a', memberId });
    expect(broker.broker.components.groups.memory.memberBytes).toBe(0);
    expect((await join('b', 20_000, version)).memberId).not.toBe('');
  });
});
