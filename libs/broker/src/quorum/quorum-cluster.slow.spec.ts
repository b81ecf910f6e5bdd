import { afterEach, describe, expect, it } from '@jest/globals';
import {
  AddRaftVoter,
  CreateTopics,
  DescribeQuorum,
  Metadata,
  RemoveRaftVoter,
  errorName,
} from '@trunkline/kafka-protocol';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

const start = (nodes = 3, voters = 3): Promise<TestCluster> =>
  startTestCluster({ nodes, voters, config: { 'min.insync.replicas': '2' } });

async function create(node: number, name: string): Promise<number> {
  const topic = { name, numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] };
  const { topics } = await cluster!.send(node, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  return topics[0]!.errorCode;
}

async function topicsAt(node: number): Promise<readonly string[]> {
  const { topics } = await cluster!.send(node, Metadata, 12, { topics: null });
  return topics.map(({ name }) => name ?? '').toSorted();
}

async function quorumAt(node: number) {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }];
  const response = await cluster!.send(node, DescribeQuorum, 2, { topics });
  return { ...response.topics[0]!.partitions[0]!, nodes: response.nodes };
}

const votersAt = async (node: number): Promise<ReadonlyMap<number, string>> =>
  new Map((await quorumAt(node)).currentVoters.map(({ replicaId, replicaDirectoryId }) => [replicaId, replicaDirectoryId])); // prettier-ignore

const others = (id: number): readonly number[] => [1, 2, 3].filter((each) => each !== id);

/** The id of the active controller. */
function active(): Promise<number> {
  return until(
    'a controller is active',
    () => cluster!.running.find(({ broker }) => broker.components.metadata.role.isActive)?.id,
  );
}

describe('three voters', () => {
  it('elect a leader, and create topics through any node', async () => {
    cluster = await start();
    const leader = await active();
    for (const { id, broker } of cluster.running) {
      expect(broker.components.metadata.role).toMatchObject({ leaderId: leader, isActive: id === leader });
      expect(await create(id, `from-${id}`)).toBe(0);
    }
    for (const { id } of cluster.running) expect(await topicsAt(id)).toEqual(['from-1', 'from-2', 'from-3']);
  });

  it('continue without the active controller, and let it rejoin', async () => {
    // The closed connection must start the election, well before this timeout.
    const config = { 'min.insync.replicas': '2', 'controller.quorum.fetch.timeout.ms': '16000' };
    cluster = await startTestCluster({ nodes: 3, voters: 3, config });
    const first = await active();
    expect(await create(first, 'before')).toBe(0);
    const startedMs = performance.now();
    await cluster.crash(first);
    const second = await active();
    expect(performance.now() - startedMs).toBeLessThan(8_000);
    expect(second).not.toBe(first);
    for (const node of others(first)) {
      expect(await create(node, `from-${node}`)).toBe(0);
    }
    await cluster.restart(first);
    await until('it has caught up', async () => (await topicsAt(first)).length === 3);
    expect(await create(first, 'after')).toBe(0);
  });

  it('lose nothing when all of them are killed', async () => {
    cluster = await start();
    expect(await create(await active(), 'kept')).toBe(0);
    for (const id of [1, 2, 3]) await cluster.crash(id);
    await Promise.all([1, 2, 3].map((id) => cluster!.restart(id)));
    for (const id of [1, 2, 3]) expect(await topicsAt(id)).toEqual(['kept']);
  });

  it('transfer leadership before the leader shuts down', async () => {
    cluster = await start();
    const first = await active();
    const { broker } = cluster.node(first);
    const { epoch } = broker.components.metadata.role;
    await cluster.stopNode(first);
    const second = cluster.node(await active()).broker.components.metadata.role;
    expect(second).toMatchObject({ isActive: true, epoch: epoch + 1 });
    expect(broker.components.metadata.role.leaderId).toBe(second.leaderId);
  });

  it('describe the quorum through any node', async () => {
    cluster = await start(4, 3);
    const leader = await active();
    for (const { id } of cluster.running) {
      const response = await quorumAt(id);
      expect(response).toMatchObject({ errorCode: 0, leaderId: leader });
      expect(response.currentVoters.map(({ replicaId }) => replicaId)).toEqual([1, 2, 3]);
      expect(response.observers.map(({ replicaId }) => replicaId)).toEqual([4]);
      expect(response.nodes.map(({ nodeId, listeners }) => `${nodeId} ${listeners[0]?.port}`)).toEqual([
        '1 9092',
        '2 9093',
        '3 9094',
      ]);
      for (const { logEndOffset } of [...response.currentVoters, ...response.observers]) {
        expect(Number(logEndOffset)).toBeGreaterThan(0);
      }
    }
    const other = await cluster.send(1, DescribeQuorum, 2, {
      topics: [{ topicName: 't', partitions: [{ partitionIndex: 0 }] }],
    });
    expect(errorName(other.topics[0]!.partitions[0]!.errorCode)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('let a voter that lost its disk rejoin', async () => {
    cluster = await start();
    const leader = await active();
    expect(await create(leader, 'kept')).toBe(0);
    const wiped = others(leader)[0]!;
    const before = await votersAt(leader);
    await cluster.crash(wiped);
    await cluster.restart(wiped, { wiped: true });
    const now = cluster.node(wiped).broker.components.directoryId;
    expect(now).not.toBe(before.get(wiped));
    await until('it votes', async () => (await votersAt(leader)).get(wiped) === now, 20_000);
    expect(await topicsAt(wiped)).toEqual(['kept']);
    // Its vote counts: without the other follower, the majority needs it.
    await cluster.crash(others(leader)[1]!);
    expect(await create(leader, 'with-it')).toBe(0);
  }, 60_000); // prettier-ignore

  it('treat a wiped disk as a new replica, although it was formatted as an initial voter', async () => {
    cluster = await start();
    const leader = await active();
    expect(await create(leader, 'kept')).toBe(0);
    const wiped = others(leader)[0]!;
    const before = await votersAt(leader);
    await cluster.crash(wiped);
    await cluster.restart(wiped, { wiped: true, asFirst: true });
    const now = cluster.node(wiped).broker.components.directoryId;
    expect(now).not.toBe(before.get(wiped));
    await until('it votes', async () => (await votersAt(leader)).get(wiped) === now, 20_000);
    expect(await topicsAt(wiped)).toEqual(['kept']);
  }, 60_000); // prettier-ignore

  it('grow to five, and then tolerate the loss of two', async () => {
    const voters = (self: number): string => [1, 2, 3, self].map((id) => `${id}@127.0.0.1:${9091 + id}`).join();
    const configOf = (id: number): Readonly<Record<string, string>> =>
      id > 3 ? { 'process.roles': 'broker,controller', 'controller.quorum.voters': voters(id) } : {};
    cluster = await startTestCluster({ nodes: 5, voters: 3, configOf });
    const leader = await active();
    for (const voterId of [4, 5]) {
      const { directoryId: voterDirectoryId } = cluster.node(voterId).broker.components;
      const listeners = [{ name: 'PLAINTEXT', host: '127.0.0.1', port: 9091 + voterId }];
      const request = { clusterId: null, timeoutMs: 10_000, voterId, voterDirectoryId, listeners };
      expect(await cluster.send(leader, AddRaftVoter, 1, request)).toMatchObject({ errorCode: 0 });
    }
    expect([...(await votersAt(leader)).keys()]).toEqual([1, 2, 3, 4, 5]);
    for (const id of [1, 2]) await cluster.crash(id);
    await until('the others accept changes', async () => (await create(4, 'after')) === 0);
    // A node that restarts with its old settings finds the new voters.
    for (const id of [1, 2]) await cluster.restart(id);
    for (const id of [3, 4]) await cluster.crash(id);
    await until('the restarted and the remaining voters accept changes', async () => (await create(1, 'later')) === 0);
  }, 60_000); // prettier-ignore

  it('do not re-add a voter that the operator removed', async () => {
    cluster = await start();
    const leader = await active();
    const removed = others(leader)[0]!;
    const voterDirectoryId = cluster.node(removed).broker.components.directoryId;
    const response = await cluster.send(leader, RemoveRaftVoter, 0, {
      clusterId: null,
      voterId: removed,
      voterDirectoryId,
    });
    expect(response).toMatchObject({ errorCode: 0 });
    await cluster.restart(removed);
    expect([...(await votersAt(leader)).keys()]).toEqual([1, 2, 3].filter((id) => id !== removed));
    expect(await create(removed, 'through-it')).toBe(0);
  });
});

describe('a node that does not belong to the quorum', () => {
  it('is rejected with an unformatted directory, and told how to format it', async () => {
    cluster = await start();
    const blank = cluster.restart(3, { formattedFor: '' });
    await expect(blank).rejects.toThrow(/is not formatted: run "trunkline-broker format .* --node-id 3"; add --join/);
  });

  it('is rejected if it was formatted for another cluster, and disturbs no other node', async () => {
    cluster = await start();
    const leader = await active();
    const { epoch } = cluster.node(leader).broker.components.metadata.role;
    const foreignNode = others(leader)[0]!;
    const odd = cluster.restart(foreignNode, { formattedFor: 'AnotherAnotherAnotherA' });
    await expect(odd).rejects.toThrow(
      /belongs to cluster AnotherAnotherAnotherA, but the voters belong to another cluster/,
    );
    expect(await create(leader, 'undisturbed')).toBe(0);
    expect(cluster.node(leader).broker.components.metadata.role).toMatchObject({ isActive: true, epoch });
  });
});
