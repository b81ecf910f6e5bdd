import { expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import { describeAdmin, eventually } from './admin-fixture.js';
import { codeOf } from './client-fixture.js';
import { apacheKafka, itSinceKafka4, kafkaBrokers } from './brokers.js';

const SOME_UUID = '_WNvW5yCQju7sVk4NrvR7A' as Uuid;

describeAdmin('cluster administration', (fixture, tested) => {
  it('describes the cluster id, the controller and the brokers', async () => {
    const { clusterId, controllerId, brokers, authorizedOperations } = await fixture().admin.cluster.describe();
    expect(clusterId).toEqual(expect.any(String));
    expect(brokers.map(({ nodeId }) => nodeId)).toContain(controllerId);
    expect(brokers[0]).toMatchObject({ host: '127.0.0.1', port: expect.any(Number), isFenced: false });
    expect(authorizedOperations).toBeUndefined();
  });

  it('returns the authorized operations on request', async () => {
    const { authorizedOperations } = await fixture().admin.cluster.describe({ includeAuthorizedOperations: true });
    expect(authorizedOperations).toEqual(expect.arrayContaining(['create', 'alter', 'describe']));
  });

  itSinceKafka4(tested, 'includes fenced brokers on request', async () => {
    const { brokers } = await fixture().admin.cluster.describe({ includeFencedBrokers: true });
    expect(brokers.some(({ isFenced }) => !isFenced)).toBe(true);
  });

  it('reports finalized feature levels that are within the supported ranges', async () => {
    const { finalized, supported, finalizedEpoch } = await fixture().admin.cluster.describeFeatures();
    expect(finalizedEpoch).toBeGreaterThan(0);
    expect(finalized.has('metadata.version')).toBe(true);
    for (const [name, { max }] of finalized) expect(max).toBeLessThanOrEqual(supported.get(name)!.max);
  });

  it('describes the replicas in each log directory', async () => {
    const { admin } = fixture();
    const topic = await fixture().topic({ partitions: 2 });
    await fixture().send(topic, ['a'.repeat(1_000)]);
    const byBroker = await admin.cluster.describeLogDirs();
    const replicas = byBroker.values().flatMap((dirs) => dirs.flatMap((dir) => dir.replicas));
    const own = replicas.filter((replica) => replica.topic === topic);
    expect(new Set(own.map(({ partition }) => partition))).toEqual(new Set([0, 1]));
    expect(own.find(({ partition }) => partition === 0)!.sizeBytes).toBeGreaterThan(1_000);
    expect(own.every(({ isFuture, offsetLag }) => !isFuture && offsetLag === 0)).toBe(true);
  });

  it('describes only the requested partitions of a log directory', async () => {
    const topic = await fixture().topic({ partitions: 2 });
    const partitions = [{ topic, partition: 1 }];
    const described = async () =>
      (await fixture().admin.cluster.describeLogDirs(undefined, { partitions })).values().flat();
    await eventually(
      async () => (await described()).flatMap(({ replicas }) => replicas.map((replica) => replica.partition)),
      [1],
    );
    expect((await described())[0]).toMatchObject({
      error: undefined,
      totalBytes: expect.any(Number),
      usableBytes: expect.any(Number),
    });
  });

  it('fails with UNREACHABLE when describing the log directories of an unknown broker', async () => {
    const call = fixture().admin.cluster.describeLogDirs([4711], { timeoutMs: 400 });
    expect(await codeOf(call)).toBe('UNREACHABLE');
  });

  it('returns results for the existing brokers when one requested broker is unknown', async () => {
    const { nodeId } = (await fixture().admin.cluster.describe()).brokers[0]!;
    const dirs = await fixture().admin.cluster.describeLogDirs([nodeId, 4711], { timeoutMs: 3_000 });
    expect(dirs.get(nodeId)?.ok).toBe(true);
    expect(dirs.get(4711)?.error?.code).toBe('UNREACHABLE');
  });

  it('rejects pending and later calls when the admin client closes', async () => {
    const admin = fixture().newAdmin();
    const call = codeOf(admin.cluster.describeLogDirs([4711]));
    await admin.close();
    expect(await call).toBe('CLOSED');
    expect(await codeOf(admin.topics.list())).toBe('CLOSED');
  });

  it('aborts a call through its signal', async () => {
    const stop = new AbortController();
    const call = codeOf(fixture().admin.cluster.describeLogDirs([4711], { signal: stop.signal }));
    stop.abort();
    expect(await call).toBe('ABORTED');
  });
});

describeAdmin(
  'a cluster that lacks some admin APIs',
  (fixture, tested) => {
    const missing = [
      'DescribeQuorum',
      'ElectLeaders',
      'ListPartitionReassignments',
      'DescribeAcls',
      'ListTransactions',
    ];
    it(`names the API that ${tested.name} does not support`, async () => {
      const { cluster, acls, transactions } = fixture().admin;
      const calls = [
        () => cluster.describeQuorum(),
        () => cluster.electLeaders('preferred'),
        () => cluster.listReassignments(),
        () => acls.describe(),
        () => transactions.list(),
      ];
      for (const [index, call] of calls.entries()) {
        const error = await call().then(String, String);
        if (error.includes('UNSUPPORTED_BROKER')) expect(error).toContain(missing[index]);
      }
      expect(await codeOf(cluster.unregisterBroker(4711))).toMatch(/UNSUPPORTED_BROKER|BROKER_ID_NOT_REGISTERED/);
    });
  },
  kafkaBrokers().filter((tested) => tested !== apacheKafka),
);

const kraft = kafkaBrokers().filter((tested) => tested === apacheKafka);

describeAdmin(
  'quorum, features and replica placement',
  (fixture, tested) => {
    it('describes the quorum', async () => {
      const { leaderId, voters, nodes, highWatermark } = await fixture().admin.cluster.describeQuorum();
      expect(voters.map(({ nodeId }) => nodeId)).toEqual([leaderId]);
      expect(nodes[0]!.listeners[0]).toMatchObject({ name: 'CONTROLLER', host: '127.0.0.1' });
      expect(highWatermark).toBeGreaterThan(0);
    });

    itSinceKafka4(tested, 'validates a feature update without applying it', async () => {
      const { cluster } = fixture().admin;
      const level = (await cluster.describeFeatures()).finalized.get('group.version')!.max;
      const checked = await cluster.updateFeatures([{ feature: 'group.version', level: 0, kind: 'safe_downgrade' }], {
        validateOnly: true,
      });
      expect(checked.size).toBe(1);
      expect((await cluster.describeFeatures()).finalized.get('group.version')!.max).toBe(level);
    });

    it('rejects an unknown feature', async () => {
      const results = await fixture().admin.cluster.updateFeatures([{ feature: 'no.such.version', level: 1 }]);
      expect(results.get('no.such.version')?.error?.code).toMatch(/INVALID_UPDATE_VERSION|INVALID_REQUEST/);
    });

    it('rejects an unsupported feature level', async () => {
      const results = await fixture().admin.cluster.updateFeatures([{ feature: 'group.version', level: 99 }]);
      expect(results.get('group.version')?.error?.code).toBe('INVALID_UPDATE_VERSION');
    });

    it('reports ELECTION_NOT_NEEDED when the preferred replica already leads', async () => {
      const topic = await fixture().topic({ partitions: 1 });
      const elected = await fixture().admin.cluster.electLeaders('preferred', [{ topic, partition: 0 }]);
      expect(elected.get({ topic, partition: 0 })?.error?.code).toBe('ELECTION_NOT_NEEDED');
    });

    it('rejects an election for an unknown partition', async () => {
      const key = { topic: 'admin-no-such-topic', partition: 0 };
      const elected = await fixture().admin.cluster.electLeaders('unclean', [key]);
      expect(elected.get(key)?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    });

    it('runs a preferred election for all partitions that need one', async () => {
      const elected = await fixture().admin.cluster.electLeaders('preferred');
      expect(elected.failures).toEqual([]);
    });

    it('accepts a reassignment to the current replicas', async () => {
      const topic = await fixture().topic({ partitions: 1 });
      const [key, { nodeId }] = [{ topic, partition: 0 }, (await fixture().admin.cluster.describe()).brokers[0]!];
      (await fixture().admin.cluster.alterReassignments([{ ...key, replicas: [nodeId] }])).check();
      expect((await fixture().admin.cluster.listReassignments([key])).size).toBe(0);
    });

    it('rejects a reassignment to an unknown broker and accepts the other reassignments', async () => {
      const topic = await fixture().topic({ partitions: 2 });
      const { nodeId } = (await fixture().admin.cluster.describe()).brokers[0]!;
      const moved = await fixture().admin.cluster.alterReassignments([
        { topic, partition: 0, replicas: [4711] },
        { topic, partition: 1, replicas: [nodeId] },
      ]);
      expect(moved.get({ topic, partition: 0 })?.error?.code).toBe('INVALID_REPLICA_ASSIGNMENT');
      expect(moved.get({ topic, partition: 1 })?.ok).toBe(true);
    });

    itSinceKafka4(tested, 'rejects a change of the replication factor when the caller forbids it', async () => {
      const key = { topic: await fixture().topic({ partitions: 1 }), partition: 0 };
      const moved = await fixture().admin.cluster.alterReassignments([{ ...key, replicas: [1, 2] }], {
        allowReplicationFactorChange: false,
      });
      expect(moved.get(key)?.error?.code).toMatch(/INVALID_REPLICATION_FACTOR|INVALID_REPLICA_ASSIGNMENT/);
    });

    it('rejects cancelling a reassignment that is not in progress', async () => {
      const key = { topic: await fixture().topic({ partitions: 1 }), partition: 0 };
      const cancelled = await fixture().admin.cluster.alterReassignments([{ ...key, replicas: null }]);
      expect(cancelled.get(key)?.error?.code).toBe('NO_REASSIGNMENT_IN_PROGRESS');
    });

    it('lists the reassignments in progress', async () => {
      expect((await fixture().admin.cluster.listReassignments()).failures).toEqual([]);
    });

    it('rejects a replica move to an unknown log directory', async () => {
      const topic = await fixture().topic({ partitions: 1 });
      const { nodeId } = (await fixture().admin.cluster.describe()).brokers[0]!;
      const replica = { topic, partition: 0, nodeId };
      const moved = await fixture().admin.cluster.alterReplicaLogDirs([{ ...replica, path: '/no/such/directory' }]);
      expect(moved.get(replica)?.error?.code).toBe('LOG_DIR_NOT_FOUND');
    });

    it('accepts a replica move to its current log directory', async () => {
      const topic = await fixture().topic({ partitions: 1 });
      const described = await fixture().admin.cluster.describeLogDirs();
      const nodeId = described.keys()[0]!;
      const { path } = described.value(nodeId)[0]!;
      const replica = { topic, partition: 0, nodeId };
      (await fixture().admin.cluster.alterReplicaLogDirs([{ ...replica, path }])).check();
    });

    it('rejects unregistering an unknown broker', async () => {
      expect(await codeOf(fixture().admin.cluster.unregisterBroker(4711))).toBe('BROKER_ID_NOT_REGISTERED');
    });

    it('rejects removing an unknown voter', async () => {
      const voter = { nodeId: 4711, directoryId: SOME_UUID };
      expect(await codeOf(fixture().admin.cluster.removeRaftVoter(voter))).toBe('VOTER_NOT_FOUND');
    });

    it('rejects adding an existing voter', async () => {
      const { nodeId, directoryId } = (await fixture().admin.cluster.describeQuorum()).voters[0]!;
      const listeners = [{ name: 'CONTROLLER', host: '127.0.0.1', port: 1 }];
      const call = fixture().admin.cluster.addRaftVoter({ nodeId, directoryId: directoryId!, listeners });
      expect(await codeOf(call)).toBe('DUPLICATE_VOTER');
    });

    it('rejects adding a voter with a different cluster id', async () => {
      const voter = { nodeId: 9, directoryId: SOME_UUID, clusterId: 'another', listeners: [] };
      expect(await codeOf(fixture().admin.cluster.addRaftVoter(voter))).toBe('INCONSISTENT_CLUSTER_ID');
    });
  },
  kraft,
);
