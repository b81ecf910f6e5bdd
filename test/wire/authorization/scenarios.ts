import { expect, it } from '@jest/globals';
import { ZERO_UUID } from '@trunkline/kernel';
import * as apis from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { type Sender, batchOf } from '../data-fixture.js';
import { type SecuredBroker, acl, createAcls, errorsIn, logIn, newTopic, sendGenerated } from './fixture.js';

export const SCENARIO_USERS = [
  'alice',
  'bob',
  'carol',
  'dave',
  'erin',
  'frank',
  'grace',
  'heidi',
  'ivan',
  'judy',
  'karl',
];

const DENIED = 'TOPIC_AUTHORIZATION_FAILED';
const ANY = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1, principalFilter: null };
export const ANY_ACL = { ...ANY, hostFilter: null, operation: 1, permissionType: 1 };

/** The error of each item of a response, by its name. */
function byName<Item extends object>(items: readonly Item[], field: keyof Item): Record<string, string> {
  return Object.fromEntries(items.map((item) => [item[field], errorsIn(item).join() || 'NONE']));
}

function produce(sender: Sender, names: readonly string[]) {
  const records = batchOf([{ value: new Uint8Array(1), timestampMs: Date.now() }]);
  const topicData = names.map((name) => ({ name, partitionData: [{ index: 0, records }] }));
  return sender.send(apis.Produce, 9, { transactionalId: null, acks: 1, timeoutMs: 5_000, topicData });
}

function creators(broker: () => SecuredBroker, brokerId: number) {
  async function user(name: string, acls: readonly ReturnType<typeof acl>[]) {
    await createAcls(broker().admin, acls);
    await broker().settled();
    return logIn(await broker().connect('client'), name);
  }
  async function topic(name: string) {
    const id = await newTopic(broker().admin, name, brokerId);
    await until(`${name} is usable`, async () => errorsIn(await produce(broker().admin, [name])).length === 0);
    return id;
  }
  return { user, topic };
}

/** Like {@link testScenarios}, for the requests that Apache Kafka does not have. */
export function testExtensionScenarios(broker: () => SecuredBroker, brokerId: number): void {
  const { user, topic } = creators(broker, brokerId);

  it('lets senders and workers finish the move of a queue, but not its other readers', async () => {
    await topic('i-queue');
    const finish = async (sender: Sender) => {
      const calls = [{ callId: 1, topic: 'i-queue', partition: 0, finish: {} }];
      return errorsIn(await sender.send(apis.JobExchange, 0, { sequence: 0, maxWaitMs: 5_000, calls, cancels: [] }));
    };
    expect({
      sender: await finish(await user('ivan', [acl('ivan', 'Topic:Write', 'i-queue')])),
      reader: await finish(await user('karl', [acl('karl', 'Topic:Read', 'i-queue')])),
      worker: await finish(await user('karl', [acl('karl', 'Group:Read', 'i-queue.workers')])),
    }).toEqual({ sender: [], reader: ['GROUP_AUTHORIZATION_FAILED'], worker: [] });
  });
}

/** Declares the tests of what a response contains, beyond whether a request is allowed. */
export function testScenarios(broker: () => SecuredBroker, brokerId: number): void {
  const { user, topic } = creators(broker, brokerId);

  it('serves the allowed topics of a request, and gives the same error for a forbidden and a missing one', async () => {
    for (const name of ['a-open', 'a-shut', 'other']) await topic(name);
    const alice = await user('alice', [
      acl('alice', 'Topic:All', 'a-'),
      acl('alice', 'Topic:All', 'a-shut', { deny: true }),
    ]);
    const names = ['a-shut', 'a-open', 'a-missing', 'other', 'missing'];
    const errors = {
      'a-open': 'NONE',
      'a-missing': 'UNKNOWN_TOPIC_OR_PARTITION',
      'a-shut': DENIED,
      other: DENIED,
      missing: DENIED,
    };
    const topics = names.map((name) => ({ name, topicId: ZERO_UUID }));
    expect(byName((await produce(alice, names)).responses, 'name')).toEqual(errors);
    const metadata = await alice.send(apis.Metadata, 12, { topics, allowAutoTopicCreation: false });
    expect(byName(metadata.topics, 'name')).toEqual(errors);
    expect(metadata.topics.filter(({ topicId }) => topicId !== ZERO_UUID)).toHaveLength(1);
    const described = await alice.send(apis.DescribeTopicPartitions, 0, { topics });
    expect(byName(described.topics, 'name')).toEqual(errors);
    const partitions = [{ partitionIndex: 0, timestamp: -1n }];
    const ends = await broker().admin.send(apis.ListOffsets, 5, {
      replicaId: -1,
      topics: ['a-open', 'a-shut', 'other'].map((name) => ({ name, partitions })),
    });
    const endOf = (name: string) => ends.topics.find((one) => one.name === name)!.partitions[0]!.offset;
    expect(['a-open', 'a-shut', 'other'].map(endOf)).toEqual([2n, 1n, 1n]);
    expect(byName((await alice.send(apis.DeleteTopics, 6, { topics, timeoutMs: 5_000 })).responses, 'name')).toEqual(
      errors,
    );
  });

  it('lists only the topics that the user may describe, with the allowed operations', async () => {
    for (const name of ['b-1', 'b-2', 'b-3']) await topic(name);
    const bob = await user('bob', [acl('bob', 'Topic:Read', 'b-1'), acl('bob', 'Topic:Write', 'b-3')]);
    const { topics, clusterAuthorizedOperations } = await bob.send(apis.Metadata, 10, {
      topics: null,
      includeTopicAuthorizedOperations: true,
      includeClusterAuthorizedOperations: true,
    });
    const operations = Object.fromEntries(topics.map((one) => [one.name, one.topicAuthorizedOperations]));
    expect(operations).toEqual({ 'b-1': (1 << 3) | (1 << 8), 'b-3': (1 << 4) | (1 << 8) });
    expect(clusterAuthorizedOperations).toBe(0);
    const page = await bob.send(apis.DescribeTopicPartitions, 0, { topics: [], responsePartitionLimit: 1 });
    expect([page.topics.map(({ name }) => name), page.nextCursor?.topicName]).toEqual([['b-1'], 'b-3']);
    const onlyDenied = await bob.send(apis.Metadata, 0, { topics: [{ name: 'b-2' }] });
    expect(byName(onlyDenied.topics, 'name')).toEqual({ 'b-2': DENIED });
    const deletion = await bob.send(apis.DeleteTopics, 5, { topicNames: ['b-1'], timeoutMs: 5_000 });
    expect(errorsIn(deletion)).toEqual([DENIED]);
  });

  it('does not reveal the name of a forbidden topic id', async () => {
    const topicId = await topic('c-secret');
    const carol = await user('carol', [acl('carol', 'Topic:Read', 'c-other')]);
    const topics = [{ name: null, topicId }];
    const answer = [{ name: null, errorCode: apis.errorCode(DENIED) }];
    expect((await carol.send(apis.Metadata, 12, { topics })).topics).toMatchObject(answer);
    expect((await carol.send(apis.DeleteTopics, 6, { topics, timeoutMs: 5_000 })).responses).toMatchObject(answer);
  });

  it('stops a fetch session and a share session when Read is revoked', async () => {
    const topicId = await topic('d-topic');
    const dave = await user('dave', [acl('dave', 'Topic:Read', 'd-topic'), acl('dave', 'Group:Read', 'd-')]);
    const values = { topicId, forgottenTopicsData: [], currentLeaderEpoch: -1, partitionMaxBytes: 1_000 };
    const opened = await sendGenerated(dave, apis.Fetch, 16, { ...values, sessionEpoch: 0 });
    expect(opened.responses[0]!.partitions[0]!.records!.byteLength).toBeGreaterThan(0);
    const share = { ...values, groupId: 'd-share', memberId: 'AAAAAAAAAAAAAAAAAAAAAw', maxRecords: 1, batchSize: 1 };
    const shareOpened = await sendGenerated(dave, apis.ShareFetch, 1, { ...share, acknowledgementBatches: [] });
    expect(errorsIn(shareOpened)).not.toContain(DENIED);
    await createAcls(broker().admin, [acl('dave', 'Topic:Read', 'd-', { deny: true })]);
    await broker().settled();
    const session = { ...values, topics: [], sessionId: opened.sessionId, sessionEpoch: 1 };
    expect(errorsIn(await sendGenerated(dave, apis.Fetch, 16, session))).toEqual([DENIED]);
    const resumed = await sendGenerated(dave, apis.ShareFetch, 1, { ...share, topics: [], shareSessionEpoch: 1 });
    expect(errorsIn(resumed)).toEqual([DENIED]);
    const acknowledgement = { ...share, shareSessionEpoch: 2, acknowledgeTypes: [1] };
    expect(errorsIn(await sendGenerated(dave, apis.ShareAcknowledge, 1, acknowledgement))).toEqual([DENIED]);
  });

  it('filters groups, committed offsets and transactions', async () => {
    const { admin } = broker();
    const succeeds = (api: apis.AnyApi, version: number, values: Record<string, unknown>) =>
      until(api.name, async () => errorsIn(await sendGenerated(admin, api, version, values)).length === 0, 30_000);
    await succeeds(apis.FindCoordinator, 3, {});
    await succeeds(apis.FindCoordinator, 3, { keyType: 1 });
    for (const name of ['e-seen', 'e-hidden']) {
      await topic(name);
      await succeeds(apis.InitProducerId, 4, { transactionalId: name, transactionTimeoutMs: 60_000 });
      for (const groupId of ['e-seen', 'e-hidden'])
        await succeeds(apis.OffsetCommit, 6, { groupId, name, memberId: '' });
    }
    const rights = ['Topic:Describe', 'Group:Read', 'TransactionalId:Describe'] as const;
    const erin = await user(
      'erin',
      rights.map((right) => acl('erin', right, 'e-seen')),
    );
    expect((await erin.send(apis.ListGroups, 4, {})).groups.map(({ groupId }) => groupId)).toEqual(['e-seen']);
    const listed = await erin.send(apis.ListTransactions, 0, { stateFilters: [], producerIdFilters: [] });
    expect(listed.transactionStates.map(({ transactionalId }) => transactionalId)).toEqual(['e-seen']);
    const single = await erin.send(apis.OffsetFetch, 7, { groupId: 'e-seen', topics: null });
    expect(single.topics.map(({ name }) => name)).toEqual(['e-seen']);
    const groups = ['e-hidden', 'e-seen'].map((groupId) => ({ groupId, topics: null }));
    const batch = await erin.send(apis.OffsetFetch, 9, { groups });
    expect(byName(batch.groups, 'groupId')).toEqual({ 'e-seen': 'NONE', 'e-hidden': 'GROUP_AUTHORIZATION_FAILED' });
    expect(batch.groups.flatMap(({ topics }) => topics.map(({ name }) => name))).toEqual(['e-seen']);
    const described = await erin.send(apis.DescribeGroups, 5, {
      groups: ['e-seen'],
      includeAuthorizedOperations: true,
    });
    expect(described.groups[0]!.authorizedOperations).toBe((1 << 3) | (1 << 8));
  });

  it('matches a subscription pattern only against topics that the member may describe', async () => {
    const [seen] = [await topic('f-seen'), await topic('f-hidden')];
    const frank = await user('frank', [acl('frank', 'Topic:Read', 'f-seen'), acl('frank', 'Group:Read', 'f-')]);
    await broker().admin.send(apis.FindCoordinator, 3, { key: 'f-group' });
    const member = { groupId: 'f-group', memberId: 'frank', rebalanceTimeoutMs: 10_000, topicPartitions: [] };
    let [memberEpoch, assigned] = [0, [] as readonly string[]];
    await until(
      'the member has an assignment',
      async () => {
        const request = { ...member, memberEpoch, subscribedTopicRegex: 'f-.*' };
        const response = await frank.send(apis.ConsumerGroupHeartbeat, 1, request);
        memberEpoch = response.memberEpoch;
        assigned = response.assignment?.topicPartitions.map(({ topicId }) => topicId) ?? [];
        return assigned.length > 0;
      },
      30_000,
    );
    expect(assigned).toEqual([seen]);
    const grace = await user('grace', [acl('grace', 'Group:Describe', 'f-')]);
    const request = { groupIds: ['f-group'], includeAuthorizedOperations: false };
    expect((await grace.send(apis.ConsumerGroupDescribe, 1, request)).groups).toMatchObject([
      { errorCode: apis.errorCode(DENIED), members: [] },
    ]);
  });

  it('hides the configs of a new topic without DescribeConfigs, and honors the host of an ACL', async () => {
    const heidi = await user('heidi', [
      acl('heidi', 'Topic:Create', 'h-new'),
      acl('heidi', 'Topic:Create', 'h-far', { host: '192.0.2.1' }),
    ]);
    const topics = ['h-far', 'h-new'].map((name) => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }));
    const response = await heidi.send(apis.CreateTopics, 7, { topics, timeoutMs: 5_000 });
    expect(byName(response.topics, 'name')).toEqual({ 'h-new': 'NONE', 'h-far': DENIED });
    const hidden = { topicConfigErrorCode: apis.errorCode(DENIED), numPartitions: -1, configs: [] };
    expect(response.topics.find(({ name }) => name === 'h-new')).toMatchObject(hidden);
  });

  it('stores an ACL once, and deletes it without the others of its resource', async () => {
    const { admin } = broker();
    const [read, write] = [acl('ivan', 'Topic:Read', 'i-'), acl('ivan', 'Topic:Write', 'i-')];
    await createAcls(admin, [read, write, read]);
    await createAcls(admin, [write]);
    const filter = { ...ANY_ACL, resourceNameFilter: 'i-topic', patternTypeFilter: 2 };
    const deleted = await admin.send(apis.DeleteAcls, 3, { filters: [{ ...filter, operation: read.operation }] });
    expect(deleted.filterResults[0]!.matchingAcls).toMatchObject([{ resourceName: 'i-', operation: read.operation }]);
    await broker().settled();
    const { resources } = await admin.send(apis.DescribeAcls, 3, filter);
    expect(resources).toMatchObject([
      { patternType: 4, acls: [{ principal: 'User:ivan', operation: write.operation }] },
    ]);
    const cluster = { ...acl('ivan', 'Cluster:Alter'), resourceName: 'other' };
    const invalid = [{ ...read, resourceName: '' }, { ...read, principal: 'ivan' }, cluster];
    const { results } = await admin.send(apis.CreateAcls, 3, { creations: invalid });
    expect(results.map(({ errorCode }) => apis.errorName(errorCode))).toEqual(invalid.map(() => 'INVALID_REQUEST'));
  });
}
