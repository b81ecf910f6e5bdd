import {
  ConsumerGroupDescribe,
  DeleteGroups,
  DescribeGroups,
  LeaveGroup,
  ListGroups,
  OffsetDelete,
  encodeSubscription,
} from '@trunkline/kafka-protocol';
import { ConsumerGroup, type ConsumerMember, type HeartbeatFields } from '../consumer-member.js';
import type { Conversation } from '../conversation.js';
import { type JoinOptions, Member, assignment } from '../group-member.js';
import { type Scenario, intentionalDifference, scenarios } from '../scenario.js';

const FAMILY = 'consumer groups';

const INVALID: Readonly<Record<string, HeartbeatFields>> = {
  'an empty group id': { groupId: '' },
  'a blank group id': { groupId: ' ' },
  'no member id': { memberId: '' },
  'an empty instance id': { instanceId: '' },
  'an empty rack': { rackId: '' },
  'no rebalance timeout': { rebalanceTimeoutMs: -1 },
  'no owned partitions': { topicPartitions: null },
  'no subscription': { subscribedTopicNames: null },
  'an unknown assignor': { serverAssignor: 'sticky' },
  'a malformed pattern': { subscribedTopicRegex: '(' },
  'a backreference': { subscribedTopicRegex: '(a)\\1' },
  'epoch -3': { memberEpoch: -3 },
  'epoch -2 without an instance id': { memberEpoch: -2 },
  'epoch -1 in an unknown group': { memberEpoch: -1 },
  'epoch 1 in an unknown group': { memberEpoch: 1 },
};

/** Member a has all partitions, and must revoke two of them for b. */
async function revoking(talk: Conversation, base: string): Promise<[ConsumerGroup, ConsumerMember, ConsumerMember]> {
  const group = await ConsumerGroup.create(talk, base);
  const [a, b] = [group.member('a'), group.member('b')];
  await a.join();
  await a.acknowledge();
  await b.join();
  await a.send();
  return [group, a, b];
}

function classicJoin({ topic }: ConsumerGroup, ...owned: number[]): JoinOptions {
  const ownedPartitions = owned.length === 0 ? [] : [{ topic: topic.name, partitions: owned }];
  return { protocols: [['range', encodeSubscription(1, { topics: [topic.name], userData: null, ownedPartitions })]] };
}

async function list({ conversation, client, groupId }: ConsumerGroup, typesFilter: string[] = []): Promise<void> {
  const { groups } = await client.send(ListGroups, 5, { statesFilter: [], typesFilter });
  conversation.record(
    `listed as ${typesFilter.join()}`,
    groups.filter((group) => group.groupId === groupId),
  );
}

export const CONSUMER_GROUPS: readonly Scenario[] = [
  ...scenarios(FAMILY, {
    'invalid heartbeats create no group': async (talk) => {
      const group = await ConsumerGroup.create(talk, 'invalid');
      const member = group.member('a');
      for (const [label, fields] of Object.entries(INVALID))
        await member.send(label, { ...member.allFields, ...fields });
      await member.join({ topicPartitions: [{ topicId: group.topic.id, partitions: [0] }] });
      const groupIds = ['', group.groupId];
      await talk.send(group.client, 'describe', ConsumerGroupDescribe, 1, {
        groupIds,
        includeAuthorizedOperations: true,
      });
    },
    'a member without an id gets one in version 0': async (talk) => {
      const group = await ConsumerGroup.create(talk, 'v0');
      const member = group.member('');
      await member.join({ rackId: 'r1' }, 0);
      await member.send('heartbeats', {}, 0);
      await group.describe('one member', 0);
      await member.send('leaves', { memberEpoch: -1 }, 0);
      await group.describe('empty');
    },
    'partitions move after they are revoked': async (talk) => {
      const [group, a, b] = await revoking(talk, 'revoke');
      await b.send();
      await group.describe('a is revoking');
      await list(group);
      await a.acknowledge();
      await b.send();
      await group.describe('stable');
      await a.send('leaves', { memberEpoch: -1 });
      await group.describe('a has left');
      await list(group, ['Consumer']);
      await list(group, ['classic']);
      await b.send();
    },
    'wrong epochs and lost responses': async (talk) => {
      const [group, a] = await revoking(talk, 'epochs');
      const { epoch } = a;
      await a.acknowledge();
      await a.send('repeats its request', { ...a.allFields, memberEpoch: epoch });
      await a.send('has the previous epoch without partitions', { memberEpoch: epoch });
      const topicPartitions = [{ topicId: group.topic.id, partitions: [0, 1, 2, 3] }];
      await a.send('has the previous epoch and too much', { memberEpoch: epoch, topicPartitions });
      await a.send('is ahead', { memberEpoch: epoch + 5 });
      await group.member('c').send('is unknown', { memberEpoch: epoch });
      await group.member('c').send('is unknown and leaves', { memberEpoch: -1 });
      await a.join();
    },
    'a change of subscription': async (talk) => {
      const group = await ConsumerGroup.create(talk, 'subscribe');
      const a = group.member('a');
      await a.join({ subscribedTopicNames: ['no-such-topic'] });
      await a.send('subscribes', { subscribedTopicNames: [group.topic.name] });
      await a.acknowledge();
      await a.send('unsubscribes', { subscribedTopicNames: [] });
      await a.acknowledge();
      await group.describe('no topics');
    },
    'static members': async (talk) => {
      const group = await ConsumerGroup.create(talk, 'static');
      const [first, second] = [group.member('a', 'i1'), group.member('b', 'i1')];
      await first.join();
      await second.join();
      await second.send('uses the instance id', { memberEpoch: first.epoch });
      await second.send('leaves for it', { memberEpoch: -2 });
      await first.send('has another instance id', { instanceId: 'i2' });
      await first.send('leaves for now', { memberEpoch: -2 });
      await group.describe('away');
      await second.join();
      await first.send('returns too late', { memberEpoch: second.epoch });
      await group.describe('replaced');
      const members = [{ memberId: '', groupInstanceId: 'i1' }, { memberId: 'nobody' }];
      await talk.send(group.client, 'remove', LeaveGroup, 5, { groupId: group.groupId, members });
      await group.describe('removed');
    },
    'offsets are fenced by member epoch': async (talk) => {
      const [group, a, b] = await revoking(talk, 'offsets');
      const { epoch } = a;
      await group.commit('a partition that is being revoked', 'a', epoch, 3);
      await a.acknowledge();
      await b.send();
      await group.commit('the current epoch', 'a', a.epoch);
      await group.commit('the previous epoch, a kept partition', 'a', epoch);
      await group.commit('the previous epoch, a lost partition', 'a', epoch, 3);
      await group.commit('an epoch before the assignment', 'b', epoch, 3);
      await group.commit('a later epoch', 'a', a.epoch + 1);
      await group.commit('an old version', 'a', a.epoch, 0, 8);
      await group.commit('an unknown member', 'c', a.epoch);
      await group.commit('no member', '', -1);
      await group.fetch('the current epoch', 'a', a.epoch);
      await group.fetch('the previous epoch', 'a', epoch);
      await group.fetch('an unknown member', 'c', epoch);
      await group.fetch('no member', null, -1);
    },
    administration: async (talk) => {
      const group = await ConsumerGroup.create(talk, 'admin');
      const { client, groupId, topic } = group;
      const a = group.member('a');
      await a.join();
      await group.commit('commit', 'a', a.epoch);
      const administer = async (when: string): Promise<void> => {
        for (const version of [5, 6]) await talk.send(client, when, DescribeGroups, version, { groups: [groupId] });
        const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0 }] }];
        await talk.send(client, when, OffsetDelete, 0, { groupId, topics });
        await talk.send(client, when, DeleteGroups, 2, { groupsNames: [groupId] });
      };
      await administer('with a member');
      await a.send('leaves', { memberEpoch: -1 });
      await group.commit('no member', '', -1, 1);
      await list(group);
      await administer('empty');
      await group.describe('deleted');
    },
    'a classic group is upgraded and downgraded': async (talk) => {
      const group = await ConsumerGroup.create(talk, 'migrate');
      const classic = await Member.of(talk, group.groupId, 'classic', 'i1');
      await classic.join(classicJoin(group));
      await classic.sync([[classic.memberId, assignment(group.topic.name, 0, 1, 2, 3)]]);
      await group.describe('classic');
      const b = group.member('b');
      await b.send('is not joining', { memberEpoch: 1 });
      await b.join();
      await group.describe('upgraded');
      await classic.heartbeat();
      await classic.heartbeat('is ahead', { generationId: 9 });
      await classic.join(classicJoin(group, 0, 1, 2, 3));
      await classic.sync();
      await group.commit('the classic member', classic.memberId, classic.generationId, 3, 8);
      await classic.join(classicJoin(group, 0, 1));
      await classic.sync([], { version: 5, protocolName: 'sticky' });
      await classic.sync();
      await group.commit('an old generation', classic.memberId, classic.generationId - 1, 0, 8);
      await group.commit('an old generation, a lost partition', classic.memberId, classic.generationId - 1, 3, 8);
      await classic.heartbeat();
      await b.send();
      const other = await Member.of(talk, group.groupId, 'other');
      await other.joinOnce({ ...classicJoin(group), protocolType: 'connect' });
      await other.joinOnce({ protocols: [['sticky', classicJoin(group).protocols![0]![1]]] });
      await other.heartbeat('uses the id of a consumer', { memberId: 'b', generationId: b.epoch });
      await b.send('leaves', { memberEpoch: -1 });
      await list(group);
      await classic.heartbeat();
      await classic.join(classicJoin(group, 0, 1));
    },
    'an empty group changes its type and keeps its offsets': async (talk) => {
      const group = await ConsumerGroup.create(talk, 'empty');
      await group.commit('no group yet', '', -1);
      const a = group.member('a');
      await a.join();
      await group.fetch('as a consumer group', 'a', a.epoch);
      await a.send('leaves', { memberEpoch: -1 });
      const classic = await Member.of(talk, group.groupId, 'classic');
      await classic.join(classicJoin(group));
      await classic.sync();
      await list(group);
      await classic.leave();
      await a.join();
      await group.fetch('as a consumer group again', null, -1);
    },
    'a group of another protocol type is not upgraded': async (talk) => {
      const group = await ConsumerGroup.create(talk, 'connect');
      const worker = await Member.of(talk, group.groupId, 'worker');
      await worker.join({ protocolType: 'connect' });
      await worker.sync();
      await group.member('a').join();
      await worker.heartbeat();
    },
  }),
  intentionalDifference(
    {
      name: `${FAMILY}: a regular expression`,
      run: async (talk) => {
        const group = await ConsumerGroup.create(talk, 'regex');
        await group.member('a').join({ subscribedTopicNames: null, subscribedTopicRegex: 'kip848-regex-.*' });
      },
    },
    'The first response already has the matching topics. Kafka delivers them with a later heartbeat.',
  ),
];
