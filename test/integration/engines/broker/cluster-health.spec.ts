import { rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { type Logger, silentLogger } from '@trunkline/kernel';
import { errorName, IncrementalAlterConfigs, RemoveRaftVoter } from '@trunkline/kafka-protocol';
import { startTestCluster, type TestCluster, type TestClusterOptions, until } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { createTopic, produce, valuesOf } from '../../../../libs/broker/test/requests.js';
import { FIRST_SEGMENT, TestPartition } from '../../../../libs/broker/test/test-partition.js';

const WAIT_MS = 30_000;
const FEW_SHARDS = { 'offsets.topic.num.partitions': '2' };

describe('a cluster node', () => {
  let cluster: TestCluster;
  const warnings: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (message) => void warnings.push(message), child: () => logger };
  const start = async (options: TestClusterOptions) => {
    warnings.length = 0;
    cluster = await startTestCluster({
      ...options,
      config: { ...FEW_SHARDS, ...options.config },
      logger: () => logger,
    });
  };
  const broker = (id: number) => cluster.node(id).broker;
  const problems = (id: number) =>
    broker(id)
      .problems()
      .map(({ message }) => message)
      .join('; ');
  const createTopics = async () => {
    const { autoTopics } = broker(1).components;
    await autoTopics.createOffsetsTopic();
    await autoTopics.createTransactionStateTopic();
    await autoTopics.createShareStateTopic();
    await autoTopics.createPermitsTopic();
    await autoTopics.create(['auto']);
    await createTopic((...request) => cluster.send(1, ...request), 'requested', 1, -1);
    const { metadata } = broker(1).components;
    await until('all topics exist', () => metadata.image.topics.size === 6, WAIT_MS);
    return [...metadata.image.topics].map(({ partitions }) => partitions[0]!.replicas.length);
  };
  afterEach(() => cluster.stop());

  it('replicates every topic by default, even while a node is shut down', async () => {
    await start({ nodes: 3, voters: 3, hasDefaultReplication: true });
    await cluster.stopNode(3);
    await until('node 1 has a quorum', () => broker(1).ready && broker(2).ready, WAIT_MS);
    expect(new Set(await createTopics())).toEqual(new Set([3]));
    expect(broker(1).components.replicas.mustFind('auto', 0).config.minInSyncReplicas).toBe(2);
    expect(broker(1).stats().tooFewReplicas).toEqual({ internal: [], unreplicated: [] });
  });

  it('caps the default at the number of brokers, and warns when a new broker allows more', async () => {
    await start({ nodes: 2, hasDefaultReplication: true });
    expect(new Set(await createTopics())).toEqual(new Set([2]));
    expect(warnings.join()).not.toContain('cluster balance');
    await cluster.restart(3);
    await until('the warning', () => /__consumer_offsets.*trunkline cluster balance/.test(warnings.join()), WAIT_MS);
    expect(broker(3).stats().tooFewReplicas?.internal).toHaveLength(4);
  });

  it('redirects requests for a partition of which it has no replica', async () => {
    await start({ nodes: 2 });
    const partition = new TestPartition(cluster);
    await partition.create([1]);
    await until('node 2 knows the topic', () => broker(2).components.replicas.topicId('t'), WAIT_MS);
    expect(await produce(partition.at(2), 't', 0, 'a')).toBe('NOT_LEADER_OR_FOLLOWER');
    await expect(valuesOf(partition.at(2), 't', 0)).rejects.toThrow('NOT_LEADER_OR_FOLLOWER');
    expect(await produce(partition.at(2), 't', 1, 'a')).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('reports committed records that have vanished from a replica', async () => {
    await start({ nodes: 2 });
    const partition = new TestPartition(cluster);
    await partition.create([2, 1]);
    await partition.produce(3);
    await broker(2).components.replicas.writeWatermarks();
    const { dataDir } = cluster.node(2);
    await cluster.crash(2);
    await truncate(join(dataDir, 't-0', FIRST_SEGMENT));
    await cluster.restart(2);
    expect(warnings).toContainEqual(expect.stringContaining('offsets 0 to 2 of t-0 were committed'));
  });

  it('replicates a log again whose only segment has vanished before any checkpoint', async () => {
    await start({ nodes: 2 });
    const partition = new TestPartition(cluster);
    await partition.create([1, 2]);
    await partition.produce(3);
    const { dataDir } = cluster.node(2);
    await cluster.crash(2);
    await rm(join(dataDir, 't-0', FIRST_SEGMENT));
    await cluster.restart(2);
    await until('the records are back', () => broker(2).components.replicas.partition('t', 0)?.log.endOffset === 3);
    expect(warnings).toContainEqual(expect.stringContaining('the records of t-0 from offset 0 on are missing'));
  });

  it('syncs the decisions of transactions whatever the flush mode', async () => {
    await start({ nodes: 1, config: { flush: 'os' } });
    await createTopics();
    const flushOf = (topic: string) => broker(1).components.replicas.mustFind(topic, 0).config.flush;
    expect({ state: flushOf('__transaction_state'), other: flushOf('auto') }).toEqual({
      state: 'group-commit',
      other: 'os',
    });
  });

  it('is not ready until its replicas are in sync', async () => {
    await start({ nodes: 3 });
    const partition = new TestPartition(cluster);
    await partition.create([1, 2, 3]);
    const set = (resourceType: number, resourceName: string, name: string, value: string) =>
      cluster.send(1, IncrementalAlterConfigs, 1, {
        resources: [{ resourceType, resourceName, configs: [{ name, configOperation: 0, value }] }],
        validateOnly: false,
      });
    await set(2, 't', 'follower.replication.throttled.replicas', '*');
    await set(4, '3', 'follower.replication.throttled.rate', '1');
    await cluster.stopNode(3);
    await partition.produce(450);
    await cluster.restart(3);
    expect({ ready: broker(3).ready, problems: problems(3) }).toEqual({
      ready: false,
      problems: 'replicas on this node are not in sync yet: t-0',
    });
    await set(4, '3', 'follower.replication.throttled.rate', '1000000000');
    await until('it is ready', () => broker(3).ready, WAIT_MS);
  });

  it('reports a dead voter, keeps the live ones in the quorum, and is not ready without a majority', async () => {
    await start({ nodes: 3, voters: 3 });
    const leader = cluster.running.find((node) => node.broker.stats().isActiveController)!.id;
    const [dead, live] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
    await cluster.crash(dead);
    await until('health names it', () => problems(leader).includes(`voter ${dead} `), WAIT_MS);
    expect(broker(leader).stats().quorum).toMatchObject({ hasQuorum: true, unreachableVoters: 1 });

    const { directoryId, metadata } = broker(live).components;
    const removal = { clusterId: metadata.image.clusterId, voterId: live, voterDirectoryId: directoryId };
    const { errorCode, errorMessage } = await cluster.send(leader, RemoveRaftVoter, 0, removal);
    expect({ error: errorName(errorCode), errorMessage }).toEqual({
      error: 'INVALID_REQUEST',
      errorMessage: expect.stringContaining(`first start or remove voter ${dead}`),
    });

    await cluster.crash(live);
    await until('it is not ready', () => !broker(leader).ready, WAIT_MS);
    expect(problems(leader)).toContain('no contact with an active controller');
    await cluster.restart(live);
    await until('it is ready again', () => broker(leader).ready, WAIT_MS);
  });
});

describe('the command line', () => {
  let cluster: EmbeddedCluster;
  const cli = new TestCli(() => cluster.bootstrap);
  const run = (line: string) => cli.run([...line.split(' '), '--yes']);
  afterEach(() => cluster.close());

  it('names the command that replicates the offsets of an existing cluster', async () => {
    const set = { ...FEW_SHARDS, 'offsets.topic.replication.factor': '1' };
    cluster = await EmbeddedCluster.start({ nodes: 3, memory: true, set });
    await cluster.coordinatorOf('group');
    const doctorSays = (text: RegExp) => until(`${text}`, async () => text.test((await run('doctor')).stdout), WAIT_MS);
    await doctorSays(/fewer than 3 replicas.*__consumer_offsets\n.*trunkline cluster balance\n/);
    await cli.output('cluster', 'balance', '--yes');
    await doctorSays(/every topic is replicated/);
  });

  it('names the command that raises a minimum of 1, and accepts the minimum that a topic has chosen', async () => {
    cluster = await EmbeddedCluster.start({ nodes: 3, memory: true, set: { 'min.insync.replicas': '1' } });
    await cli.output('topics', 'create', 'chosen', '--replicas', '3', '--set', 'min.insync.replicas=1');
    await cli.output('topics', 'create', 'inherited', '--replicas', '3');
    const warning = /from one disk: inherited\n.*trunkline cluster balance --replication-factor 3\n/;
    await until('the warning', async () => warning.test((await run('doctor')).stdout), WAIT_MS);
    await cli.output('cluster', 'balance', '--replication-factor', '3', '--yes');
    const isHealthy = ({ stdout }: { stdout: string }) => /no dead letters/.test(stdout) && !/one disk/.test(stdout);
    await until('the warning is gone', async () => isHealthy(await run('doctor')), WAIT_MS);
  });

  it('reports unreplicated topics, a dead voter and a lost quorum', async () => {
    cluster = await EmbeddedCluster.start({ nodes: 3, memory: true });
    await cli.output('topics', 'create', 'single', '--replicas', '1');
    await until(
      'doctor names the repair',
      async () => /single\n.*balance --replication-factor 3/.test((await run('doctor')).stdout),
      WAIT_MS,
    );
    await cli.output('topics', 'delete', 'single', '--yes');
    const [dead, live] = [1, 2, 3].filter((id) => id !== cluster.controller) as [number, number];
    await cluster.stop(dead);
    const unreachable = `unreachable voters of the metadata quorum: ${dead}; one more failure stops the quorum`;
    await until('it is described', async () => (await run('cluster describe')).stdout.includes(unreachable), WAIT_MS);
    expect(await run('doctor')).toMatchObject({ code: 1, stdout: expect.stringContaining(unreachable) });
    expect((await run(`quorum remove ${live}`)).stderr).toContain('would stop the quorum');

    await cluster.crash(live);
    const described = await until(
      'the quorum is lost',
      async () => {
        const result = await run('cluster describe');
        return result.stdout.includes('no reachable leader') && result;
      },
      WAIT_MS,
    );
    expect(described).toMatchObject({ code: 1, stdout: expect.not.stringContaining('are in sync') });
  });
});
