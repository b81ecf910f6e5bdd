import { afterEach, describe, expect, it } from '@jest/globals';
import { AddRaftVoter, DescribeQuorum, RemoveRaftVoter, Vote, errorName } from '@trunkline/kafka-protocol';
import { ZERO_UUID } from '@trunkline/kernel';
import { type TestBroker, type TestCluster, startTestBroker, startTestCluster } from '@trunkline/test-support';

let broker: TestBroker | undefined;
let cluster: TestCluster | undefined;
afterEach(async () => {
  await broker?.stop();
  await cluster?.stop();
  broker = undefined;
  cluster = undefined;
});

describe('a single node', () => {
  it('describes a quorum of one', async () => {
    broker = await startTestBroker();
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }];
    const response = await broker.send(DescribeQuorum, 2, { topics });
    const { nodeId } = broker.broker.components.config;
    const { directoryId } = broker.broker.components;
    expect(response.topics[0]!.partitions[0]).toMatchObject({
      errorCode: 0,
      leaderId: nodeId,
      currentVoters: [{ replicaId: nodeId, replicaDirectoryId: directoryId }],
      observers: [],
    });
  });

  it.each([0, 1])('describes it without directory ids in version %i', async (version) => {
    broker = await startTestBroker();
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }];
    const response = await broker.send(DescribeQuorum, version, { topics });
    const { nodeId } = broker.broker.components.config;
    expect(response.errorCode).toBe(0);
    expect(response.topics[0]!.partitions[0]).toMatchObject({
      leaderId: nodeId,
      currentVoters: [{ replicaId: nodeId }],
    });
  });

  it('accepts no voters, and does not vote', async () => {
    broker = await startTestBroker();
    const voter = { clusterId: null, voterId: 2, voterDirectoryId: broker.broker.components.directoryId };
    const listeners = [{ name: 'CONTROLLER', host: '127.0.0.1', port: 1 }];
    const add = async (changed: object) =>
      errorName((await broker!.send(AddRaftVoter, 1, { ...voter, timeoutMs: 1, listeners, ...changed })).errorCode);
    expect(await add({})).toBe('UNSUPPORTED_VERSION');
    expect(await add({ voterId: 1 })).toBe('DUPLICATE_VOTER');
    expect(await add({ voterDirectoryId: ZERO_UUID })).toBe('INVALID_REQUEST');
    expect(await add({ clusterId: 'other' })).toBe('INCONSISTENT_CLUSTER_ID');
    expect(errorName((await broker.send(RemoveRaftVoter, 0, voter)).errorCode)).toBe('VOTER_NOT_FOUND');
    await expect(broker.connect().send(Vote, 2, { topics: [] })).rejects.toThrow(/closed by the broker/);
  });

  it('does not start on the directory of a cluster node, or vice versa', async () => {
    cluster = await startTestCluster({ nodes: 1 });
    const { dataDir } = cluster.node(1);
    await cluster.stopNode(1);
    const config = { 'node.id': '1' };
    await expect(startTestBroker({ dataDir, config })).rejects.toThrow(/is a replica of a cluster's metadata/);
    broker = await startTestBroker();
    const voters = { ...config, 'controller.quorum.voters': '1@127.0.0.1:9092' };
    await expect(broker.restart(voters)).rejects.toThrow(/holds the metadata of a cluster of one/);
  });
});
