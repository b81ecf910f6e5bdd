import { afterEach, describe, expect, it } from '@jest/globals';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import {
  CreateTopics,
  DeleteRecords,
  errorName,
  Fetch,
  IncrementalAlterConfigs,
  ListOffsets,
  Metadata,
  OffsetForLeaderEpoch,
  Produce,
} from '@trunkline/kafka-protocol';
import { batchesIn, buildBatch } from '@trunkline/kafka-records';
import { startTestCluster, type TestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

const ALL = -1;
const NODES = [1, 2, 3];

async function started(config: Readonly<Record<string, string>> = {}): Promise<TestCluster> {
  cluster = await startTestCluster({
    nodes: 3,
    config: { 'min.insync.replicas': '2', ...config },
    configOf: (node) => ({ 'broker.rack': `rack-${node}` }),
  });
  // Node 1 is the controller, so it is not the one that crashes.
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 3, 1] }];
  const topic = { name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
  const { topics } = await cluster.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  expect(topics.map(({ errorCode }) => errorCode)).toEqual([0]);
  await until('node 2 leads the partition', async () => (await latest(2)) === 0);
  return cluster;
}

async function partitionAt(node: number) {
  const { topics } = await cluster!.send(node, Metadata, 12, {
    topics: [{ name: 't' }],
    allowAutoTopicCreation: false,
  });
  const { leaderId, isrNodes } = topics[0]!.partitions[0]!;
  return { leaderId, isr: isrNodes.toSorted((left, right) => left - right) };
}

async function produce(node: number, value: string, acks = ALL, timeoutMs = 10_000) {
  const records = buildBatch([{ value: utf8(value), timestampMs: Date.now() }], { crc32c });
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }];
  const { responses } = await cluster!.send(node, Produce, 9, { transactionalId: null, acks, timeoutMs, topicData });
  const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!;
  return errorCode === 0 ? Number(baseOffset) : errorName(errorCode);
}

async function fetched(node: number, fetchOffset = 0, more: { rackId?: string; maxWaitMs?: number } = {}) {
  const { rackId = '', maxWaitMs = 0 } = more;
  const { topics: reported } = await cluster!.send(node, Metadata, 12, { topics: [{ name: 't' }] });
  const partitions = [{ partition: 0, fetchOffset: BigInt(fetchOffset), partitionMaxBytes: 1 << 20 }];
  const topics = [{ topicId: reported[0]!.topicId, partitions }];
  const { responses } = await cluster!.send(node, Fetch, 17, {
    maxWaitMs,
    minBytes: 1,
    maxBytes: 1 << 20,
    topics,
    rackId,
  });
  const { errorCode, records, preferredReadReplica, highWatermark } = responses[0]!.partitions[0]!;
  const values: string[] = [];
  for (const batch of batchesIn(records ?? new Uint8Array())) {
    for (const { value, offset } of batch.records()) if (offset >= fetchOffset) values.push(fromUtf8(value!));
  }
  return { error: errorName(errorCode), values, preferredReadReplica, highWatermark: Number(highWatermark) };
}

/** The error name of a fetch before version 13, which identifies the topic by name. */
async function fetchEnds(node: number, version: number) {
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }];
  const topics = [{ topic: 't', partitions }];
  const params = { maxWaitMs: 0, minBytes: 1, maxBytes: 1 << 20, topics };
  const { responses } = await cluster!.send(node, Fetch, version, params);
  return errorName(responses[0]!.partitions[0]!.errorCode);
}

async function latest(node: number, timestamp = -1n) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp }] }];
  const response = await cluster!.send(node, ListOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
  const { errorCode, offset } = response.topics[0]!.partitions[0]!;
  return errorCode === 0 ? Number(offset) : errorName(errorCode);
}

describe('a partition with three replicas', () => {
  it('acknowledges what is on two of them, and serves it from all', async () => {
    await started();
    const { leaderId, isr } = await partitionAt(1);
    expect(isr).toEqual(NODES);
    for (const [at, value] of ['a', 'b', 'c'].entries()) expect(await produce(leaderId, value)).toBe(at);
    for (const node of NODES) {
      await until(`${node} serves all records`, async () => (await fetched(node, 0)).values.join() === 'a,b,c');
    }
    const other = NODES.find((node) => node !== leaderId)!;
    expect(await produce(other, 'd')).toBe('NOT_LEADER_OR_FOLLOWER');
    expect(await latest(other)).toBe('NOT_LEADER_OR_FOLLOWER');
    expect(await fetchEnds(other, 10)).toBe('NOT_LEADER_OR_FOLLOWER'); // This version predates KIP-392.
    expect([await fetchEnds(other, 11), await fetchEnds(leaderId, 10)]).toEqual(['NONE', 'NONE']);
    expect(await latest(leaderId)).toBe(3);
    const topics = [{ topic: 't', partitions: [{ partition: 0, leaderEpoch: 0 }] }];
    const { topics: ends } = await cluster!.send(leaderId, OffsetForLeaderEpoch, 4, { replicaId: other, topics });
    expect(ends[0]!.partitions[0]).toMatchObject({ leaderEpoch: 0, endOffset: 3n });
  });

  it('continues without its leader, loses nothing, and lets it rejoin', async () => {
    await started();
    const { leaderId } = await partitionAt(1);
    for (const value of ['a', 'b']) await produce(leaderId, value);
    await cluster!.crash(leaderId);
    const [left] = NODES.filter((node) => node !== leaderId);
    const next = await until('another broker leads', async () => {
      const now = await partitionAt(left!);
      return now.leaderId !== leaderId && now.leaderId > 0 ? now.leaderId : undefined;
    });
    await until('it accepts records', async () => typeof (await produce(next, 'c')) === 'number');
    expect((await fetched(next)).values.slice(0, 2)).toEqual(['a', 'b']);
    await cluster!.restart(leaderId);
    await until('all are in sync', async () => (await partitionAt(next)).isr.length === 3);
    const all = (await fetched(next)).values;
    await until('the first has everything', async () => (await fetched(leaderId)).values.join() === all.join());
  });

  it('is reported as leaderless while all of its replicas are down', async () => {
    await started();
    const assignments = [{ partitionIndex: 0, brokerIds: [3] }];
    const topic = { name: 'alone', numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    await cluster!.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
    const reported = async () => {
      const { topics } = await cluster!.send(1, Metadata, 12, { topics: [{ name: 'alone' }] });
      const { errorCode, leaderId } = topics[0]!.partitions[0]!;
      return { error: errorName(errorCode), leaderId };
    };
    expect(await reported()).toEqual({ error: 'NONE', leaderId: 3 });
    await cluster!.crash(3);
    const changed = await until('its leader is gone', async () => {
      const now = await reported();
      return now.leaderId === 3 ? undefined : now;
    });
    expect(changed).toEqual({ error: 'LEADER_NOT_AVAILABLE', leaderId: -1 });
    await cluster!.restart(3);
    await until('it has its leader again', async () => (await reported()).error === 'NONE');
  });

  it('rejects acks=all while too few replicas are in sync, and recovers when they return', async () => {
    await started();
    const { leaderId } = await partitionAt(1);
    expect(leaderId).toBe(2);
    await produce(2, 'a');
    await cluster!.crash(3);
    await until('one is out', async () => (await partitionAt(2)).isr.length === 2);
    expect(await produce(2, 'b')).toBe(1);
    const configs = [{ name: 'min.insync.replicas', configOperation: 0, value: '3' }];
    const resources = [{ resourceType: 2, resourceName: 't', configs }];
    await cluster!.send(2, IncrementalAlterConfigs, 1, { resources, validateOnly: false });
    await until('too few are in sync', async () => (await produce(2, 'c')) === 'NOT_ENOUGH_REPLICAS');
    expect(await produce(2, 'c', 1)).toBe(2);
    expect((await fetched(2)).values).toEqual(['a', 'b']);
    await cluster!.restart(3);
    await until('all are in sync', async () => (await partitionAt(2)).isr.length === 3);
    expect(await produce(2, 'd')).toBe(3);
    expect((await fetched(2)).values).toEqual(['a', 'b', 'c', 'd']);
  });

  it('never reports a lower end offset: a new leader waits for its watermark (KIP-207)', async () => {
    await started();
    await produce(2, 'a');
    await cluster!.crash(3);
    await until('one is out', async () => (await partitionAt(2)).isr.length === 2);
    const configs = [{ name: 'min.insync.replicas', configOperation: 0, value: '3' }];
    const resources = [{ resourceType: 2, resourceName: 't', configs }];
    await cluster!.send(2, IncrementalAlterConfigs, 1, { resources, validateOnly: false });
    await until('too few are in sync', async () => (await produce(2, 'b')) === 'NOT_ENOUGH_REPLICAS');
    expect(await produce(2, 'b', 1)).toBe(1);
    const { log } = cluster!.node(1).broker.components.replicas.partition('t', 0)!;
    await until('another has it, too', () => log.endOffset === 2);
    await cluster!.crash(2);
    await until('another broker leads', async () => (await partitionAt(1)).leaderId === 1);
    await until('it knows that it leads', async () => (await latest(1)) !== 'NOT_LEADER_OR_FOLLOWER');
    expect(await latest(1)).toBe('OFFSET_NOT_AVAILABLE');
    await Promise.all([2, 3].map((node) => cluster!.restart(node)));
    await until(
      'the watermark has reached the new epoch',
      async () => (await latest((await partitionAt(1)).leaderId)) === 2,
    );
  });

  it('deletes records on all replicas before it responds', async () => {
    await started();
    const { leaderId } = await partitionAt(1);
    for (const value of ['a', 'b', 'c']) await produce(leaderId, value);
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2n }] }];
    const response = await cluster!.send(leaderId, DeleteRecords, 2, { topics, timeoutMs: 10_000 });
    expect(response.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, lowWatermark: 2n });
    for (const node of NODES) {
      const partition = cluster!.node(node).broker.components.replicas.partition('t', 0)!;
      expect(partition.log.startOffset).toBe(2);
    }
  });

  it('sends a consumer to the replica in its rack, which serves records as soon as they are committed', async () => {
    await started({ 'replica.fetch.wait.max.ms': '5000' });
    const { leaderId } = await partitionAt(1);
    const [near] = NODES.filter((node) => node !== leaderId);
    await produce(leaderId, 'a');
    const sent = await until('it is sent there', async () => {
      const reported = await fetched(leaderId, 0, { rackId: `rack-${near}` });
      return reported.preferredReadReplica > 0 ? reported : undefined;
    });
    expect(sent).toMatchObject({ preferredReadReplica: near, values: [] });
    expect((await fetched(leaderId, 0, { rackId: `rack-${leaderId}` })).preferredReadReplica).toBe(-1);
    await until('the follower serves it', async () => (await fetched(near!, 0)).values.join() === 'a');
    const parked = fetched(near!, 1, { maxWaitMs: 20_000 });
    await until('the fetch is parked', () => cluster!.node(near!).broker.components.delayed.waiting > 0);
    const startedMs = performance.now();
    await produce(leaderId, 'b');
    expect((await parked).values).toEqual(['b']);
    expect(performance.now() - startedMs).toBeLessThan(2_500);
  });
});
