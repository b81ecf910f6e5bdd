import { afterEach, expect, it } from '@jest/globals';
import { CreateTopics, FindCoordinator, OffsetCommit, OffsetFetch, errorName } from '@trunkline/kafka-protocol';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

async function createTopic(name: string): Promise<void> {
  const topic = { name, numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] };
  await cluster!.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 5_000 });
}

async function commit(node: number, offset: bigint): Promise<string> {
  const partition = { partitionIndex: 0, committedOffset: offset, committedLeaderEpoch: -1, committedMetadata: '' };
  const member = { groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null };
  const topics = [{ name: 't', partitions: [partition] }];
  const response = await cluster!.send(node, OffsetCommit, 7, { ...member, topics });
  return errorName(response.topics[0]!.partitions[0]!.errorCode);
}

/** The group's offset according to a node, or the name of the error. */
async function shown(node: number): Promise<bigint | string> {
  const topics = [{ name: 't', partitionIndexes: [0] }];
  const response = await cluster!.send(node, OffsetFetch, 7, { groupId: 'g', topics, requireStable: false });
  return response.errorCode === 0 ? response.topics[0]!.partitions[0]!.committedOffset : errorName(response.errorCode);
}

it('returns no offset before it is committed, and does not block metadata updates meanwhile', async () => {
  const controllerOnly = { 'process.roles': 'controller' };
  cluster = await startTestCluster({
    nodes: 4,
    config: {
      'offsets.topic.replication.factor': '3',
      'offsets.topic.num.partitions': '1',
      'min.insync.replicas': '2',
    },
    configOf: (node): Readonly<Record<string, string>> => (node === 1 ? controllerOnly : {}),
  });
  const offsets = () =>
    cluster!.node(1).broker.components.metadata.image.topics.byName('__consumer_offsets')!.partitions[0]!;
  const replica = (node: number, topic: string) => cluster!.node(node).broker.components.replicas.partition(topic, 0);
  await createTopic('t');
  await cluster.send(2, FindCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] });
  const [old, next, third] = offsets().replicas as readonly number[] as [number, number, number];
  await until('an offset is committed', async () => (await commit(old, 5n)) === 'NONE');

  cluster.partition(third, old);
  cluster.partition(third, next);
  const timeout = commit(old, 10n).catch(() => 'its node died');
  await until('one of two followers has it', () => replica(next, '__consumer_offsets')!.log.endOffset === 2);
  await cluster.crash(old);
  expect(await timeout).not.toBe('NONE');
  await until('the next replica leads', () => offsets().leader === next);
  await createTopic('later');
  await until('it has applied the later metadata', () => replica(next, 'later') !== undefined);
  expect(await shown(next)).toBe('COORDINATOR_LOAD_IN_PROGRESS');

  cluster.heal();
  expect(
    await until('all have it', async () => [await shown(next)].find((reported) => typeof reported === 'bigint')),
  ).toBe(10n);
});
