import { afterEach, describe, expect, it } from '@jest/globals';
import {
  AlterPartitionReassignments,
  CreateTopics,
  DeleteTopics,
  DescribeCluster,
  ElectLeaders,
  FindCoordinator,
  IncrementalAlterConfigs,
  InitProducerId,
  DescribeConfigs,
  ListPartitionReassignments,
  Metadata,
  UnregisterBroker,
  UpdateFeatures,
  errorName,
} from '@trunkline/kafka-protocol';
import { ZERO_UUID } from '@trunkline/kernel';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

const ascending = (left: number, right: number): number => left - right;

async function create(node: number, name: string, numPartitions = 3, replicationFactor = 3): Promise<number> {
  const topic = { name, numPartitions, replicationFactor, assignments: [], configs: [] };
  const { topics } = await cluster!.send(node, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  return topics[0]!.errorCode;
}

async function brokersAt(node: number): Promise<readonly number[]> {
  const { brokers } = await cluster!.send(node, Metadata, 12, { topics: [] });
  return brokers.map(({ nodeId }) => nodeId).toSorted(ascending);
}

async function partitionsAt(node: number, name: string): Promise<readonly string[] | number> {
  const { topics } = await cluster!.send(node, Metadata, 12, {
    topics: [{ name }],
    allowAutoTopicCreation: false,
  });
  const [topic] = topics;
  if (topic!.errorCode !== 0) return topic!.errorCode;
  return topic!.partitions.map(
    ({ partitionIndex, leaderId, isrNodes }) =>
      `${partitionIndex}: ${leaderId} of ${isrNodes.toSorted(ascending).join(' ')}`,
  );
}

describe.each([1, 3])('a cluster of three brokers with %i voters', (voters) => {
  it('lists all three brokers on every node', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    for (const node of [1, 2, 3]) expect(await brokersAt(node)).toEqual([1, 2, 3]);
  });

  it('creates topics through any broker, visible on all by the time of the response', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    for (const node of [1, 2, 3]) {
      expect(await create(node, `from-${node}`)).toBe(0);
      for (const other of [1, 2, 3]) expect(await partitionsAt(other, `from-${node}`)).toHaveLength(3);
    }
  });

  it('fences a killed broker well before its session expires, and unfences it after a restart', async () => {
    cluster = await startTestCluster({ nodes: 3, voters, config: { 'broker.session.timeout.ms': '20000' } });
    await create(1, 't');
    const startedMs = performance.now();
    await cluster.crash(3);
    await until('3 is fenced', async () => (await brokersAt(1)).join() === '1,2');
    expect(performance.now() - startedMs).toBeLessThan(10_000);
    await cluster.restart(3);
    await until('3 is back', async () => (await brokersAt(2)).join() === '1,2,3');
  });

  it('fences a silent broker when its session expires', async () => {
    cluster = await startTestCluster({ nodes: 3, voters, config: { 'broker.session.timeout.ms': '1500' } });
    cluster.partition(1, 3);
    cluster.partition(2, 3);
    await until('3 is fenced', async () => (await brokersAt(1)).join() === '1,2');
    cluster.heal();
    await until('3 is back', async () => (await brokersAt(1)).join() === '1,2,3');
  });

  it('moves leaders away before a broker shuts down', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    await create(1, 't', 6);
    await cluster.stopNode(3);
    const partitions = await partitionsAt(1, 't');
    expect(partitions).toHaveLength(6);
    expect(JSON.stringify(partitions)).not.toMatch(/: (3|-1) of/);
  });

  it('keeps working after its controller restarts', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    await create(2, 'before');
    const controller = cluster.node(1).broker.components.metadata.role.leaderId;
    await cluster.crash(controller);
    await cluster.restart(controller);
    expect(await create(3, 'after')).toBe(0);
    for (const node of [1, 2, 3]) {
      await until('all brokers are unfenced', async () => (await brokersAt(node)).join() === '1,2,3');
      expect(await partitionsAt(node, 'before')).toHaveLength(3);
    }
  });

  it('gives each producer a unique id, whichever broker it uses', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    const request = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1n, producerEpoch: -1 };
    const answers = await Promise.all([1, 2, 3, 2, 3].map((node) => cluster!.send(node, InitProducerId, 4, request)));
    expect(answers.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0, 0, 0]);
    expect(new Set(answers.map(({ producerId }) => producerId)).size).toBe(5);
  });

  it('auto-creates topics and the offsets topic through any broker', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    const { topics } = await cluster.send(3, Metadata, 12, {
      topics: [{ name: 'used' }],
      allowAutoTopicCreation: true,
    });
    expect(topics[0]).toMatchObject({ errorCode: 0, name: 'used' });
    const found = await cluster.send(2, FindCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] });
    expect(found.coordinators[0]).toMatchObject({ errorCode: 0 });
    expect(await partitionsAt(1, '__consumer_offsets')).toHaveLength(50);
  });

  it('alters and deletes topics through any broker, visible on all by the time of the response', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    await create(1, 't');
    const change = { name: 'retention.ms', configOperation: 0, value: '12345' };
    const altered = { resourceType: 2, resourceName: 't', configs: [change] };
    await cluster.send(2, IncrementalAlterConfigs, 1, { resources: [altered], validateOnly: false });
    const requested = { resourceType: 2, resourceName: 't', configurationKeys: ['retention.ms'] };
    const { results } = await cluster.send(3, DescribeConfigs, 4, { resources: [requested] });
    expect(results[0]?.configs[0]).toMatchObject({ value: '12345' });
    await cluster.send(3, DeleteTopics, 6, { topics: [{ name: 't', topicId: ZERO_UUID }], timeoutMs: 5_000 });
    for (const node of [1, 2, 3]) expect(await partitionsAt(node, 't')).toBe(3);
  });

  it('returns the controller’s errors through any broker', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    await create(1, 't');
    for (const node of [1, 2]) expect(await create(node, 't')).toBe(36);
    const features = [{ feature: 'metadata.version', maxVersionLevel: 29, upgradeType: 1 }];
    const response = await cluster.send(2, UpdateFeatures, 2, { featureUpdates: features });
    expect(errorName(response.errorCode)).toBe('INVALID_UPDATE_VERSION');
  });

  it('elects and reassigns through any broker', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    await create(1, 't', 1, 1);
    const [was] = (await partitionsAt(1, 't')) as readonly string[];
    const target = was!.includes(': 3') ? 2 : 3;
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [target] }] }];
    const { responses } = await cluster.send(2, AlterPartitionReassignments, 1, { topics });
    expect(responses[0]?.partitions[0]).toMatchObject({ errorCode: 0 });
    const listed = await cluster.send(3, ListPartitionReassignments, 0, {});
    const elected = await cluster.send(3, ElectLeaders, 2, { electionType: 0, topicPartitions: null });
    expect([listed.errorCode, elected.errorCode]).toEqual([0, 0]);
  });

  it('describes its controllers on a controller listener', async () => {
    cluster = await startTestCluster({ nodes: 3, voters });
    const request = { includeClusterAuthorizedOperations: false, endpointType: 2 };
    const all = voters === 1 ? [1] : [1, 2, 3];
    await until('all have registered', () => cluster!.node(1).broker.components.metadata.image.controllers.size === all.length); // prettier-ignore
    const response = await cluster.send(1, DescribeCluster, 1, request);
    expect(response.endpointType).toBe(2);
    expect(response.controllerId).toBe(cluster.node(1).broker.components.metadata.role.leaderId);
    expect(response.brokers.map(({ brokerId }) => brokerId)).toEqual(all);
    const { errorCode } = await cluster.send(3, DescribeCluster, 1, request);
    expect(errorName(errorCode)).toBe(voters === 1 ? 'MISMATCHED_ENDPOINT_TYPE' : 'NONE');
  });
});

describe('a node that cannot join', () => {
  it('is rejected with a clear message if a live broker has its id, and disturbs no other node', async () => {
    cluster = await startTestCluster({ nodes: 2, config: { 'broker.session.timeout.ms': '1500' } });
    const twin = cluster.startTwin(2);
    await expect(twin).rejects.toThrow(/another running process is registered with this id/);
    expect(await brokersAt(1)).toEqual([1, 2]);
  });

  it('is rejected if its directory belongs to another cluster', async () => {
    cluster = await startTestCluster({ nodes: 2 });
    await cluster.stopNode(2);
    await expect(cluster.restart(2, { clusterId: 'AnotherAnotherAnotherA' })).rejects.toThrow(
      /is configured for cluster/,
    );
    expect(await brokersAt(1)).toEqual([1]);
  });

  it('is rejected if its clock is skewed, with a message that names the controller', async () => {
    let aheadMs = 20_000;
    const skewMs = (node: number): number => (node === 2 ? aheadMs : 0);
    cluster = await startTestCluster({ nodes: 2, skewMs });
    const { metrics } = cluster.node(2).broker;
    expect(metrics.clockSkewMs).toBeGreaterThan(19_000);
    expect(metrics.clockSkewMs).toBeLessThanOrEqual(20_000);
    await cluster.stopNode(2);
    aheadMs = -3_600_000;
    const timeout = cluster.restart(2);
    await expect(timeout).rejects.toThrow(
      /clock of node 2 is 3\d{3}(\.\d+)? s behind that of node 1, the active controller/,
    );
    expect(await brokersAt(1)).toEqual([1]);
  });

  it('stops with a clear message when it is unregistered', async () => {
    cluster = await startTestCluster({ nodes: 2 });
    const { errorCode } = await cluster.send(1, UnregisterBroker, 0, { brokerId: 2 });
    expect(errorCode).toBe(0);
    await until('broker 2 stops', () => cluster!.ended.some((why) => /was unregistered/.test(why)));
    expect(await brokersAt(1)).toEqual([1]);
  });
});
