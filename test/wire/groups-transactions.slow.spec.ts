import { afterEach, describe, expect, it } from '@jest/globals';
import { ApiError } from '@trunkline/kernel';
import {
  CreateTopics,
  FindCoordinator,
  OffsetCommit,
  OffsetFetch,
  TxnOffsetCommit,
  errorName,
} from '@trunkline/kafka-protocol';
import { type TestBroker, type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { type Sender, createTopic } from './data-fixture.js';
import { commit, startGroupBroker } from './groups-fixture.js';

// These specs play the transaction coordinator themselves, so that they decide when it responds and writes markers.

const OFFSETS = '__consumer_offsets';
const ONE_SHARD = { 'offsets.topic.num.partitions': '1' };

type Node = Pick<TestBroker, 'broker'> & Sender;

let broker: TestBroker | undefined;
let cluster: TestCluster | undefined;
afterEach(async () => {
  await broker?.stop();
  await cluster?.stop();
  broker = cluster = undefined;
});

async function start(config: Record<string, string> = {}): Promise<TestBroker> {
  broker = await startGroupBroker({ config: { ...ONE_SHARD, ...config } });
  await createTopic(broker, 't', {}, 2);
  return broker;
}

interface Options {
  readonly version?: number;
  readonly producer?: number;
  readonly epoch?: number;
  readonly partition?: number;
  readonly metadata?: string;
  readonly verify?: (write: { verifyOnly: boolean }) => Promise<void>;
}

async function commitInTransaction(node: Node, offset: number, options: Options = {}): Promise<string> {
  const { version = 3, producer = 1, epoch = 0, partition = 0, metadata = '', verify = async () => {} } = options;
  node.broker.components.transactionVerifier.verify = verify;
  const partitions = [{ partitionIndex: partition, committedOffset: BigInt(offset), committedMetadata: metadata }];
  const { topics } = await node.send(TxnOffsetCommit, version, {
    transactionalId: `x${producer}`,
    groupId: 'g',
    producerId: BigInt(producer),
    producerEpoch: epoch,
    topics: [{ name: 't', partitions }],
  });
  return errorName(topics[0]!.partitions[0]!.errorCode);
}

function end(
  node: Node,
  type: 'COMMIT' | 'ABORT',
  { producer = 1, epoch = 0, coordinatorEpoch = 1, version = 1 } = {},
) {
  const marker = {
    producerId: BigInt(producer),
    producerEpoch: epoch,
    type,
    coordinatorEpoch,
    transactionVersion: version,
  };
  return node.broker.components.markers.write(marker, OFFSETS, 0);
}

/** The offset of a partition of `t`, or the name of the error. */
async function fetched(node: Sender, partition = 0, requireStable = true): Promise<number | string> {
  const topics = [{ name: 't', partitionIndexes: [partition] }];
  const response = await node.send(OffsetFetch, 7, { groupId: 'g', topics, requireStable });
  const { errorCode, committedOffset = -1n } = {
    committedOffset: undefined,
    ...(response.topics[0]?.partitions[0] ?? response),
  };
  return errorCode === 0 ? Number(committedOffset) : errorName(errorCode);
}

describe('TxnOffsetCommit', () => {
  it('keeps an offset pending across restarts, until its marker', async () => {
    const node = await start();
    await commit(node, { 't/0': 1 });
    expect(await commitInTransaction(node, 2)).toBe('NONE');
    expect(await commitInTransaction(node, 3, { producer: 2, partition: 1 })).toBe('NONE');
    await node.restart();
    expect([await fetched(node), await fetched(node, 0, false)]).toEqual(['UNSTABLE_OFFSET_COMMIT', 1]);
    await end(node, 'COMMIT');
    await end(node, 'ABORT', { producer: 2 });
    expect([await fetched(node), await fetched(node, 1)]).toEqual([2, -1]);
    await node.restart();
    expect([await fetched(node), await fetched(node, 1)]).toEqual([2, -1]);
  });

  it('verifies up to v4 and adds from v5, and returns only errors that the version knows', async () => {
    const node = await start();
    const errorsFor = async (code: string) => {
      const errors: string[] = [];
      const verify = () => Promise.reject(new ApiError(code));
      for (const version of [1, 3, 4, 5]) errors.push(await commitInTransaction(node, 1, { version, verify }));
      return errors.join(' ').replaceAll('COORDINATOR_', '');
    };
    expect(await errorsFor('TRANSACTION_ABORTABLE')).toBe(
      'INVALID_TXN_STATE INVALID_TXN_STATE TRANSACTION_ABORTABLE TRANSACTION_ABORTABLE',
    );
    expect(await errorsFor('NETWORK_EXCEPTION')).toBe(
      'NOT_AVAILABLE LOAD_IN_PROGRESS LOAD_IN_PROGRESS LOAD_IN_PROGRESS',
    );
    expect(await errorsFor('CONCURRENT_TRANSACTIONS')).toBe(
      'NOT_AVAILABLE LOAD_IN_PROGRESS LOAD_IN_PROGRESS CONCURRENT_TRANSACTIONS',
    );
    expect(await fetched(node)).toBe(-1);
    const modes: boolean[] = [];
    const verify = async ({ verifyOnly }: { verifyOnly: boolean }) => void modes.push(verifyOnly);
    for (const version of [4, 5]) await commitInTransaction(node, 1, { version, producer: version, verify });
    expect(modes).toEqual([true, false]);
  });

  it('is not verified up to v4 if verification is turned off', async () => {
    const node = await start({ 'transaction.partition.verification.enable': 'false' });
    const verify = () => Promise.reject(new ApiError('TRANSACTION_ABORTABLE'));
    expect(await commitInTransaction(node, 1, { version: 5, verify })).toBe('TRANSACTION_ABORTABLE');
    expect(await commitInTransaction(node, 2, { version: 4, verify })).toBe('NONE');
    // No marker could end these.
    expect(await commitInTransaction(node, 3, { producer: -1, verify })).toBe('INVALID_TXN_STATE');
    expect(await commitInTransaction(node, 3, { producer: 2, epoch: -1, verify })).toBe('INVALID_TXN_STATE');
    await end(node, 'COMMIT', { epoch: 1 });
    expect(await commitInTransaction(node, 4, { verify })).toBe('INVALID_PRODUCER_EPOCH');
    expect(await fetched(node)).toBe(2);
  });

  it('is rejected if the marker overtakes the verification, even while the marker is still queued', async () => {
    const node = await start();
    expect(await commitInTransaction(node, 1, { verify: () => end(node, 'ABORT') })).toBe('INVALID_TXN_STATE');
    const verify = async () => void end(node, 'ABORT');
    expect(await commitInTransaction(node, 1, { verify })).toBe('INVALID_TXN_STATE');
    expect(await fetched(node)).toBe(-1);
  });

  it('starts the next transaction of version 2 while the previous marker arrives', async () => {
    const node = await start();
    await commitInTransaction(node, 1, { version: 5 });
    let previous: Promise<void> | undefined;
    const verify = () => (previous ??= end(node, 'COMMIT', { epoch: 1, version: 2 }));
    expect(await commitInTransaction(node, 2, { version: 5, epoch: 1, verify })).toBe('NONE');
    await expect(end(node, 'COMMIT', { epoch: 1, version: 2 })).rejects.toThrow('INVALID_PRODUCER_EPOCH');
    await end(node, 'ABORT', { epoch: 2, version: 2 });
    expect(await fetched(node)).toBe(1);
  });

  it('fences old producers and old coordinators, and keeps serving', async () => {
    const node = await start();
    await end(node, 'ABORT', { epoch: 3, coordinatorEpoch: 5 });
    expect(await commitInTransaction(node, 1, { epoch: 2 })).toBe('INVALID_PRODUCER_EPOCH');
    expect(await commitInTransaction(node, 2, { epoch: 3 })).toBe('NONE');
    await expect(end(node, 'ABORT', { epoch: 3, coordinatorEpoch: 4 })).rejects.toThrow(
      'TRANSACTION_COORDINATOR_FENCED',
    );
    await end(node, 'COMMIT', { epoch: 3, coordinatorEpoch: 5 });
    expect(await fetched(node)).toBe(2);
  });

  it('counts pending offsets in the memory for groups, and lets a consumer keep its position at the limit', async () => {
    const node = await start({ 'trunkline.group.state.max.bytes': '10000' });
    const { memory } = node.broker.components.groups;
    await commit(node, { 't/0': 1 });
    const before = memory.storedBytes;
    let producers = 0;
    while (producers < 50 && (await commitInTransaction(node, 1, { producer: producers, partition: 1 })) === 'NONE') {
      producers += 1;
    }
    expect(producers).toBe(5);
    expect(await commitInTransaction(node, 2, { producer: 90 })).toBe('NONE');
    expect(await commitInTransaction(node, 3, { producer: 91 })).toBe('POLICY_VIOLATION');
    await end(node, 'COMMIT', { producer: 90 });
    for (let producer = 0; producer < producers; producer++) await end(node, 'ABORT', { producer });
    expect([await fetched(node), memory.storedBytes]).toEqual([2, before]);
  });

  it('completes on a new leader after the log start has passed the transaction’s first record', async () => {
    const nodes = (cluster = await startTestCluster({
      nodes: 4,
      configOf: (id): Record<string, string> => (id === 1 ? { 'process.roles': 'controller' } : {}),
      config: { ...ONE_SHARD, 'offsets.topic.replication.factor': '3', 'offsets.topic.segment.bytes': '1048576' },
    }));
    const topic = { name: 't', numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] };
    await nodes.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 5_000 });
    const first = await until('the group has a coordinator', async () => {
      const { nodeId } = await nodes.send(2, FindCoordinator, 2, { key: 'g' });
      return nodeId < 0 ? undefined : nodeId;
    });
    const nodeOf = (id: number): Node => ({
      broker: nodes.node(id).broker,
      send: (...args) => nodes.send(id, ...args),
    });
    const leader = nodeOf(first);
    await until('the shard is loaded', async () => (await commit(leader, { 't/0': 1 }))[0] === 'NONE');
    await commitInTransaction(leader, 2);
    await commitInTransaction(leader, 3, { partition: 1 });
    await commit(leader, { 't/1': 4 });
    const filler = { partitionIndex: 2, committedOffset: 1n, committedMetadata: 'x'.repeat(4_096) };
    const topics = [{ name: 't', partitions: Array.from({ length: 1_050 }, () => filler) }];
    await leader.send(OffsetCommit, 8, { groupId: 'g', memberId: '', topics });
    const others = [2, 3, 4].filter((id) => id !== first);
    const replicaOn = (id: number) => nodes.node(id).broker.components.replicas.partition(OFFSETS, 0)!;
    await until('the followers have the new start', () => others.every((id) => replicaOn(id).log.startOffset > 1_000));

    await nodes.crash(first);
    const next = nodeOf(await until('a new leader', () => others.find((id) => replicaOn(id).isLeader)));
    await until('it has loaded the pending offset', async () => (await fetched(next)) === 'UNSTABLE_OFFSET_COMMIT');
    await end(next, 'COMMIT');
    expect([await fetched(next), await fetched(next, 1)]).toEqual([2, 4]);
    const { lastStableOffset, highWatermark } = next.broker.components.replicas.partition(OFFSETS, 0)!;
    expect(lastStableOffset).toBe(highWatermark);
  });
});
