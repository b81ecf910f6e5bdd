import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Clock, type Uuid, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import {
  AlterShareGroupOffsets,
  CreatePartitions,
  CreateTopics,
  DeleteGroups,
  DescribeShareGroupOffsets,
  EndTxn,
  FindCoordinator,
  InitProducerId,
  ShareGroupDescribe,
  UpdateFeatures,
} from '@trunkline/kafka-protocol';
import { type TestBroker, type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { batchOf, createTopic, deleteTopic, fetch, produce, startDataBroker } from './data-fixture.js';
import { ACCEPT, RELEASE, RENEW, RawShareMember, configureGroup } from './share-fixture.js';

const SETTINGS = {
  'offsets.topic.num.partitions': '1',
  'group.share.min.session.timeout.ms': '1',
  'group.share.min.heartbeat.interval.ms': '1',
  'group.share.max.size': '3',
  'log.cleaner.backoff.ms': '20',
  flush: 'os',
};
const NOW = { maxWaitMs: 0 };

describe('share groups', () => {
  let test: TestBroker;
  let names = 0;
  let skippedMs = 0;
  const clock: Clock = {
    nowMs: () => nodeClock.nowMs(),
    after: (...args) => nodeClock.after(...args),
    monotonicMs: () => nodeClock.monotonicMs() + skippedMs,
  };
  beforeAll(async () => {
    test = await startDataBroker({ config: SETTINGS, clock });
    await test.send(FindCoordinator, 3, { key: 'any' });
  });
  afterAll(() => test.stop());
  const stats = () => test.broker.stats().shares!;
  const parked = (count: number) =>
    until('the fetches are parked', () => test.broker.components.delayed.waiting === count);

  /** A topic with one batch of the values, and a group that starts at its beginning unless `configs` say otherwise. */
  async function setup(values: readonly string[], configs: Record<string, string> = {}, topicConfigs = {}) {
    const groupId = `group-${++names}`;
    const topic = await createTopic(test, `topic-${names}`, topicConfigs);
    if (values.length > 0) await produce(test, topic, batchOf(values));
    await configureGroup(test, groupId, { 'auto.offset.reset': 'earliest', ...configs });
    const member = (id: string) => new RawShareMember(test.connect(), groupId, id, topic);
    const one = member('one');
    expect(await one.heartbeat()).toEqual([0]);
    return { groupId, topic, member, one };
  }

  async function lagOf(groupId: string) {
    const { groups } = await test.send(DescribeShareGroupOffsets, 1, { groups: [{ groupId, topics: null }] });
    return groups[0]!.topics.flatMap(({ partitions }) => partitions.map(({ lag }) => Number(lag)));
  }

  it('keep members, progress and delivery counts over a restart', async () => {
    const { one, groupId } = await setup(['a', 'b', 'c', 'd']);
    await one.fetch();
    expect([
      await one.acknowledge(0, 0, ACCEPT),
      await one.acknowledge(2, 2, ACCEPT),
      await one.acknowledge(1, 1, RELEASE),
    ]).toEqual(['NONE', 'NONE', 'NONE']);
    await test.restart();
    expect(await one.reconnect(test.connect()).heartbeat()).toBeNull();
    expect(await lagOf(groupId)).toEqual([2]);
    expect(await one.fetch()).toEqual(['b x2', expect.stringMatching(/^d/)]);
  });

  it('store the latest offset at which they started', async () => {
    const { one, topic, groupId } = await setup(['old'], { 'auto.offset.reset': 'latest' });
    await one.fetch(NOW);
    await until('the group has a position', async () => (await lagOf(groupId))[0] === 0);
    await test.restart();
    await produce(test, topic, batchOf(['new']));
    expect(await one.reconnect(test.connect()).fetch()).toEqual(['new x1']);
  });

  it('apply a changed config to a partition that is in use', async () => {
    const { one, groupId } = await setup(['a']);
    await one.fetch();
    await configureGroup(test, groupId, { 'renew.acknowledge.enable': 'false' });
    expect(await one.acknowledge(0, 0, RENEW)).toBe('INVALID_RECORD_STATE');
  });

  it('start a duration ago', async () => {
    const { one, topic } = await setup(['from 1970'], { 'auto.offset.reset': 'by_duration:PT1H' });
    await produce(test, topic, batchOf([{ value: utf8('recent'), timestampMs: nodeClock.nowMs() - 60_000 }]));
    expect(await one.fetch()).toEqual(['recent x1']);
  });

  it('give each new record to the fetch that has waited longest, and honour minBytes', async () => {
    const { one, member, topic } = await setup([]);
    const first = one.fetch();
    await parked(1);
    const second = member('two').fetch({ minBytes: 100 });
    await parked(2);
    for (const value of ['a', 'b', 'c']) await produce(test, topic, batchOf([value]));
    expect([await first, await second]).toEqual([['a x1'], ['b x1', 'c x1']]);
  });

  it('with read_committed wait for open transactions and skip aborted ones', async () => {
    const { one, topic, groupId } = await setup(['plain'], { 'isolation.level': 'read_committed' });
    const transactionalId = 'writer';
    await test.send(FindCoordinator, 3, { key: transactionalId, keyType: 1 });
    let { producerId, producerEpoch } = await test.send(InitProducerId, 5, {
      transactionalId,
      transactionTimeoutMs: 60_000,
    });
    const write = (value: string) =>
      until(`${value} is written`, async () => {
        const batch = batchOf([value], { producerId, producerEpoch, baseSequence: 0, isTransactional: true });
        return (await produce(test, topic, batch, { version: 12, transactionalId })).error === 'NONE';
      });
    const end = async (committed: boolean) => {
      ({ producerId, producerEpoch } = await test.send(EndTxn, 5, {
        transactionalId,
        producerId,
        producerEpoch,
        committed,
      }));
    };
    await write('aborted');
    await produce(test, topic, batchOf(['between']));
    expect([await one.fetch(), await one.fetch(NOW)]).toEqual([['plain x1'], []]);
    await end(false);
    expect(await one.fetch()).toEqual(['between x1']);
    await write('committed');
    await end(true);
    expect(await one.fetch()).toEqual(['committed x1']);
    for (const offset of [0, 2, 4]) expect(await one.acknowledge(offset, offset, ACCEPT)).toBe('NONE');
    await until('the markers are finished too', async () => (await lagOf(groupId))[0] === 0);
  });

  it('pass over compacted records, also ones that were delivered before', async () => {
    const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '1' };
    const { one, topic, groupId } = await setup([], {}, compacted);
    const write = (key: string, value: string) =>
      produce(test, topic, batchOf([{ key: utf8(key), value: utf8(value), timestampMs: nodeClock.nowMs() }]));
    await write('kept', 'first');
    await write('k', 'old');
    expect(await one.fetch()).toEqual(['first x1', 'old x1']);
    await one.acknowledge(0, 1, RELEASE);
    await write('k', 'new');
    // One later record rolls the segment. A record for each poll would create segments faster than a busy disk syncs them.
    const writtenMs = nodeClock.nowMs();
    await until('segment.ms has passed', () => nodeClock.nowMs() > writtenMs + 1);
    await write('filler', 'filler');
    await until('the old value is compacted', async () => !(await fetch(test, topic)).values.includes('old'));
    expect((await one.fetch()).slice(0, 2)).toEqual(['first x2', 'new x1']);
    const [before] = await lagOf(groupId);
    expect([await one.acknowledge(1, 1, ACCEPT), await one.acknowledge(0, 0, ACCEPT)]).toEqual([
      'INVALID_RECORD_STATE',
      'NONE',
    ]);
    expect((await lagOf(groupId))[0]).toBeLessThan(before!);
  });

  it('read an added partition from its first record', async () => {
    const { one, topic } = await setup([], { 'auto.offset.reset': 'latest' });
    await test.send(CreatePartitions, 3, {
      topics: [{ name: topic.name, count: 2, assignments: null }],
      timeoutMs: 5_000,
      validateOnly: false,
    });
    await produce(test, topic, batchOf(['early']), { partition: 1 });
    expect(await one.heartbeat()).toEqual([0, 1]);
    one.partition = 1;
    expect(await one.fetch()).toEqual(['early x1']);
  });

  it('forget a deleted topic, and start over on its successor', async () => {
    const { one, topic, groupId } = await setup(['old']);
    await one.fetch();
    await one.acknowledge(0, 0, ACCEPT);
    const waiting = one.fetch();
    await parked(1);
    const { coordinator } = test.broker.components.shares;
    const before = coordinator.sizeBytes;
    await deleteTopic(test, topic);
    expect(await waiting).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    await until('the state is deleted', () => coordinator.sizeBytes < before);
    one.topic = await createTopic(test, topic.name);
    await produce(test, one.topic, batchOf(['new']));
    expect(await one.heartbeat()).toEqual([0]);
    expect(await one.reconnect(test.connect()).fetch()).toEqual(['new x1']);
    expect(await lagOf(groupId)).toEqual([1]);
  });

  it('follow a reset although a session of a former member is still open', async () => {
    const { one, member, topic, groupId } = await setup(['a', 'b']);
    await one.fetch();
    await one.acknowledge(0, 1, ACCEPT);
    await one.heartbeat(-1);
    const topics = [{ topicName: topic.name, partitions: [{ partitionIndex: 0, startOffset: 1 }] }];
    await test.send(AlterShareGroupOffsets, 0, { groupId, topics });
    const two = member('two');
    await two.heartbeat();
    expect([await two.fetch(), await two.fetch()]).toEqual(['NOT_LEADER_OR_FOLLOWER', ['b x1']]);
  });

  it('lose their progress when they are deleted', async () => {
    const { one, member, groupId } = await setup(['a']);
    await one.fetch();
    await one.acknowledge(0, 0, ACCEPT);
    await one.fetch({ shareSessionEpoch: -1 });
    await one.heartbeat(-1);
    expect((await test.send(DeleteGroups, 2, { groupsNames: [groupId] })).results[0]!.errorCode).toBe(0);
    const two = member('two');
    await two.heartbeat();
    expect(await two.fetch()).toEqual(['a x1']);
  });

  it('limit their size, repeat a lost response, and remove silent members', async () => {
    const { one, member, groupId } = await setup([]);
    const lostEpoch = one.memberEpoch;
    expect([
      await member('two').heartbeat(),
      await member('three').heartbeat(),
      await member('four').heartbeat(),
    ]).toEqual([[0], [0], 'GROUP_MAX_SIZE_REACHED']);
    expect([await one.heartbeat(), await one.heartbeat(lostEpoch)]).toEqual([null, [0]]);
    await configureGroup(test, groupId, { 'session.timeout.ms': '20', 'heartbeat.interval.ms': '10' });
    await one.heartbeat();
    await until('the member has expired', async () => {
      const { groups } = await test.send(ShareGroupDescribe, 1, {
        groupIds: [groupId],
        includeAuthorizedOperations: false,
      });
      return groups[0]!.members.length === 2;
    });
    expect(await one.heartbeat()).toBe('UNKNOWN_MEMBER_ID');
  });

  it('deliver nothing and report it while their state cannot be stored', async () => {
    const { one, member, topic } = await setup(['a']);
    const two = member('two');
    await one.fetch();
    await two.fetch(NOW);
    const { shares } = test.broker.components;
    shares.coordinator.close();
    const acknowledged = one.acknowledge(0, 0, ACCEPT);
    await until('the write has failed', () => shares.partitions.all().some(({ stalled }) => stalled));
    await produce(test, topic, batchOf(['b']));
    expect([await two.fetch(NOW), test.broker.problems()]).toEqual([[], []]);
    skippedMs += 10_000;
    expect(await acknowledged).toBe('COORDINATOR_NOT_AVAILABLE');
    expect(test.broker.problems()).toEqual([{ severity: 'degraded', message: expect.stringContaining(topic.name) }]);
  });

  it('bound their sessions, count records, and free all memory', async () => {
    await test.restart({
      ...SETTINGS,
      'group.share.max.share.sessions': '1',
      'trunkline.group.state.max.bytes': '200000',
    });
    const { one, member, topic } = await setup(['a', 'b']);
    const idleBytes = stats().memoryBytes;
    await one.fetch();
    await one.acknowledge(0, 0, ACCEPT);
    expect(await member('two').fetch()).toBe('SHARE_SESSION_LIMIT_REACHED');
    expect(stats()).toMatchObject({
      sessions: 1,
      partitions: 1,
      lockedRecords: 1,
      records: { acquired: 2, accepted: 1 },
    });
    expect(await one.acknowledge(1, 1, ACCEPT)).toBe('NONE');
    const partitions = Array.from({ length: 600 }, (_, partitionIndex) => ({
      partitionIndex,
      acknowledgementBatches: [],
    }));
    expect(await one.fetch({ topics: [{ topicId: topic.id, partitions }] })).toBe('SHARE_SESSION_LIMIT_REACHED');
    expect(test.broker.problems()).toEqual([{ severity: 'degraded', message: expect.stringContaining('memory') }]);
    await until('the partition is unloaded', () => stats().partitions === 0);
    expect(stats()).toMatchObject({ sessions: 0, memoryBytes: idleBytes });
  });

  it('are off while share.version is 0', async () => {
    const { one } = await setup([]);
    const featureUpdates = [{ feature: 'share.version', maxVersionLevel: 0, upgradeType: 2 }];
    await test.send(UpdateFeatures, 1, { timeoutMs: 5_000, featureUpdates });
    expect([await one.heartbeat(), await one.fetch()]).toEqual(['UNSUPPORTED_VERSION', 'UNSUPPORTED_VERSION']);
  });
});

describe('a share group on three nodes', () => {
  let cluster: TestCluster;
  afterAll(() => cluster?.stop());

  it('keeps its locks when the coordinator is killed, and its progress when the leader is', async () => {
    const replicated = { 'offsets.topic.replication.factor': '3', 'broker.heartbeat.interval.ms': '50' };
    cluster = await startTestCluster({ nodes: 3, voters: 3, config: { ...SETTINGS, ...replicated } });
    const anyNode = () => cluster.running[0]!;
    const leaderOf = (name: string) => anyNode().broker.components.metadata.image.topics.byName(name)?.partitions[0];
    const find = (key: string, keyType: number) =>
      until('there is a coordinator', async () => {
        const { coordinators } = await cluster.send(anyNode().id, FindCoordinator, 6, {
          keyType,
          coordinatorKeys: [key],
        });
        return coordinators![0]!.errorCode === 0 ? coordinators![0]!.nodeId : undefined;
      });
    const coordinator = await find(`g:${'A'.repeat(22)}:0`, 2);
    const [leader, third] = [1, 2, 3].filter((id) => id !== coordinator) as [number, number];
    const assignments = [{ partitionIndex: 0, brokerIds: [leader, third, coordinator] }];
    const topics = [{ name: 'jobs', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
    const created = await cluster.send(leader, CreateTopics, 7, { topics, timeoutMs: 10_000 });
    const topic = { name: 'jobs', id: created.topics[0]!.topicId as Uuid };
    await configureGroup(cluster.connect(leader), 'g', { 'auto.offset.reset': 'earliest' });
    await until(
      'the records are written',
      async () => (await produce(cluster.connect(leader), topic, batchOf(['a', 'b', 'c', 'd']))).error === 'NONE',
    );
    const one = new RawShareMember(cluster.connect(await find('g', 0)), 'g', 'one', topic);
    await until('the partition is assigned', async () => (await one.heartbeat(0))?.[0] === 0);
    expect(await one.reconnect(cluster.connect(leader)).fetch()).toHaveLength(4);
    expect(await one.acknowledge(0, 0, ACCEPT)).toBe('NONE');

    await cluster.crash(coordinator);
    expect([
      await one.acknowledge(2, 2, ACCEPT),
      await one.acknowledge(1, 1, RELEASE),
      await one.acknowledge(3, 3, RENEW),
    ]).toEqual(['NONE', 'NONE', 'NONE']);
    await cluster.restart(coordinator);
    const internal = ['jobs', '__share_group_state', '__consumer_offsets'];
    await until('all replicas are in sync', () => internal.every((name) => leaderOf(name)?.isr.length === 3), 20_000);

    await cluster.crash(leader);
    const records = await until(
      'the next leader delivers',
      async () => {
        const result = await one.reconnect(cluster.connect(leaderOf('jobs')!.leader)).fetch();
        return typeof result === 'string' ? undefined : result;
      },
      20_000,
    );
    expect(records).toEqual(['b x2', 'd x1']);
    const lag = await until('the lag is known', async () => {
      const { groups } = await cluster.send(await find('g', 0), DescribeShareGroupOffsets, 1, {
        groups: [{ groupId: 'g', topics: null }],
      });
      return groups[0]!.topics[0]?.partitions.find(({ errorCode }) => errorCode === 0);
    });
    expect(lag).toMatchObject({ startOffset: 1n, lag: 2n });
  }, 60_000);
});
