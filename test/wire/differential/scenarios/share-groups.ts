import {
  AlterShareGroupOffsets,
  DeleteGroups,
  DeleteRecords,
  DeleteShareGroupOffsets,
  DescribeGroups,
  DescribeShareGroupOffsets,
  FindCoordinator,
  IncrementalAlterConfigs,
  JoinGroup,
  ListGroups,
  OffsetCommit,
  OffsetDelete,
  OffsetFetch,
  ShareGroupDescribe,
} from '@trunkline/kafka-protocol';
import { Conversation } from '../conversation.js';
import { type Scenario, intentionalDifference, scenarios } from '../scenario.js';
import {
  ACCEPT,
  type Ack,
  EPOCHS,
  GAP,
  REJECT,
  RELEASE,
  RENEW,
  ShareMember,
  alterGroup,
  shareSetup,
} from '../share-member.js';
import { NO_TOPIC, createGroup, createTopic } from '../topics.js';
import { SHARE_LOCKS } from './share-locks.js';

const EMPTY = { maxWaitMs: 100 };
const LIMIT = { shareAcquireMode: 1 };

/** A member that has joined and acquired everything. */
async function holder(conversation: Conversation, base: string, sizes: readonly number[], configs = {}) {
  const setup = await shareSetup(conversation, base, sizes, configs);
  const one = await (await setup.member('one')).join();
  await one.fetch('first fetch');
  return { ...setup, one };
}

const ERRORS = scenarios('share groups', {
  'invalid heartbeats': async (conversation) => {
    const { member, topic } = await shareSetup(conversation, 'beats', []);
    const one = await member('one');
    const subscribedTopicNames = [topic.name];
    await one.heartbeat('empty group id', { groupId: '', subscribedTopicNames });
    await one.heartbeat('empty member id', { memberId: '', subscribedTopicNames });
    await one.heartbeat('long member id', { memberId: 'm'.repeat(37), subscribedTopicNames });
    await one.heartbeat('empty rack', { rackId: '', subscribedTopicNames });
    await one.heartbeat('no subscription');
    await one.heartbeat('empty subscription', { subscribedTopicNames: [] });
    await one.heartbeat('epoch -2', { memberEpoch: -2 });
    await one.heartbeat('unknown group', { memberEpoch: 1 });
    await one.heartbeat('leaving an unknown group', { memberEpoch: -1 });
    await one.join();
    await one.heartbeat('unchanged');
    await one.heartbeat('future epoch', { memberEpoch: 100 });
    await one.heartbeat('unknown member', { memberId: 'other' });
    await one.heartbeat('an unknown member leaves', { memberId: 'other', memberEpoch: -1 });
    await one.heartbeat('rejoin', { memberEpoch: 0, subscribedTopicNames });
    await one.heartbeat('leave', { memberEpoch: -1 });
  },

  'a fetch of no bytes': async (conversation) => {
    const { member } = await shareSetup(conversation, 'no-bytes', [2]);
    const one = await (await member('one')).join();
    await one.fetch('opens the session', { maxBytes: 0 });
    await one.fetch('acquires');
    await one.fetch('only releases', { maxBytes: 0 }, [[0, 1, RELEASE]]);
    await one.fetch('acquires nothing', { maxBytes: 0 });
    await one.fetch('acquires again');
  },

  'invalid sessions': async (conversation) => {
    const { one, member } = await holder(conversation, 'sessions', [2]);
    const other = await member('other');
    await other.fetch('no group', { groupId: null });
    await other.fetch('empty member id', { memberId: '' });
    await other.fetch('long member id', { memberId: 'm'.repeat(37) });
    await other.fetch('no session', { shareSessionEpoch: 3 });
    await other.fetch('closing no session', { shareSessionEpoch: -1 });
    await other.fetch('acknowledgements in the first request', {}, [[0, 0, ACCEPT]]);
    await other.acknowledge('epoch 0', [[0, 0, ACCEPT]]);
    await other.acknowledge('no session', [[0, 0, ACCEPT]], { shareSessionEpoch: 1 });
    await other.acknowledge('closing no session', [], { shareSessionEpoch: -1 });
    await one.fetch('wrong epoch', { shareSessionEpoch: 7 });
    await one.acknowledge('wrong epoch', [[0, 0, ACCEPT]], { shareSessionEpoch: 7 });
    await one.acknowledge('no batches', []);
    await one.fetch('nothing new', EMPTY);
    await one.fetch('a renewal that also fetches', { isRenewAck: true }, [[0, 0, RENEW]]);
  },

  'invalid acknowledgements': async (conversation) => {
    const { one, member } = await holder(conversation, 'acks', [5]);
    const invalid: Record<string, readonly Ack[]> = {
      inverted: [[3, 1, ACCEPT]],
      'out of order': [
        [3, 4, ACCEPT],
        [0, 1, ACCEPT],
      ],
      'no type': [[0, 1]],
      'too few types': [[0, 2, ACCEPT, ACCEPT]],
      'unknown type': [[0, 0, 9]],
      'unannounced renewal': [[0, 0, RENEW]],
      'never delivered': [[7, 8, ACCEPT]],
      'partly delivered': [[3, 8, ACCEPT]],
    };
    for (const [label, acks] of Object.entries(invalid)) await one.acknowledge(label, acks);
    await one.acknowledge('valid', [[2, 2, ACCEPT]]);
    await one.acknowledge('repeated', [[2, 2, ACCEPT]]);
    await one.acknowledge('valid and repeated', [[1, 2, ACCEPT]]);
    await one.acknowledge('the valid part was not applied', [[1, 1, REJECT]]);
    const other = await member('other');
    await other.fetch('nothing is available', EMPTY);
    await other.acknowledge("another member's record", [[0, 0, ACCEPT]]);
    await other.fetch("another member's record", EMPTY, [[0, 0, ACCEPT]]);
  },

  'an unknown partition, and one without state': async (conversation) => {
    const { client, groupId, topic } = await holder(conversation, 'unknown', [1]);
    const lost = new ShareMember(conversation, client, groupId, 'lost'.padEnd(22, 'A'), topic);
    const topics = [{ topicId: topic.id, partitions: [{ partitionIndex: 9, acknowledgementBatches: [] }] }];
    await lost.fetch('unknown partition', { ...EMPTY, topics, shareSessionEpoch: 0 });
    const unassigned = await createTopic(conversation, client, 'share-unassigned');
    await new ShareMember(conversation, client, groupId, 'eager'.padEnd(22, 'A'), unassigned).fetch('no state', {
      maxWaitMs: 1_000,
    });
  },

  'invalid group configs': async (conversation) => {
    const client = await conversation.connect();
    for (const setting of [
      'share.record.lock.duration.ms=999',
      'share.record.lock.duration.ms=60001',
      'share.delivery.count.limit=11',
      'share.partition.max.record.locks=4001',
      'share.auto.offset.reset=by_duration:P',
      'share.auto.offset.reset=by_duration:PT1X',
      'share.auto.offset.reset=by_duration:P1DT2H3M4.5S',
      'share.delivery.count.limit=10',
    ]) {
      const [name, value] = setting.split('=') as [string, string];
      await conversation.send(
        client,
        setting,
        IncrementalAlterConfigs,
        1,
        alterGroup(conversation.name('share-configs'), { [name]: value }),
      );
    }
  },

  'a share group and other kinds of groups': async (conversation) => {
    const { client, groupId, topic, one } = await holder(conversation, 'kinds', [1]);
    const protocols = [{ name: 'range', metadata: new Uint8Array(0) }];
    const join = {
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 10_000,
      memberId: '',
      protocolType: 'consumer',
      protocols,
    };
    await conversation.send(client, 'classic join', JoinGroup, 3, { ...join, groupId });
    await conversation.send(client, 'describe', DescribeGroups, 6, { groups: [groupId] });
    const topics = [
      { name: topic.name, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] },
    ];
    const commit = { generationIdOrMemberEpoch: -1, memberId: '', topics };
    await conversation.send(client, 'commit', OffsetCommit, 9, { ...commit, groupId });
    await conversation.send(client, 'fetch offsets', OffsetFetch, 7, {
      groupId,
      topics: [{ name: topic.name, partitionIndexes: [0] }],
    });
    await conversation.send(client, 'delete offsets', OffsetDelete, 0, { groupId, topics });
    const classic = await createGroup(conversation, client, 'share-classic');
    await client.send(OffsetCommit, 9, { ...commit, groupId: classic });
    await one.heartbeat('a classic group', { groupId: classic, memberEpoch: 0, subscribedTopicNames: [topic.name] });
    // Kafka orders the response by coordinator partition, which depends on the random group name.
    const others = { groupIds: [classic, 'no-such-group'], includeAuthorizedOperations: false };
    await conversation.send(client, 'others', ShareGroupDescribe, 1, others, { unordered: ['groups'] });
    const coordinatorKeys = [`${groupId}:${topic.id}:0`];
    await conversation.send(
      client,
      'share key',
      FindCoordinator,
      6,
      { keyType: 2, coordinatorKeys },
      { differs: ['key'] },
    );
    await conversation.send(client, 'malformed key', FindCoordinator, 6, { keyType: 2, coordinatorKeys: [groupId] });
    await conversation.send(
      client,
      'old version',
      FindCoordinator,
      5,
      { keyType: 2, coordinatorKeys },
      { differs: ['key'] },
    );
  },
});

const DELIVERY = scenarios('share groups', {
  'accept, release, reject, gap and renew': async (conversation) => {
    const { one } = await holder(conversation, 'types', [3, 3]);
    await one.acknowledge('each type', [[0, 4, ACCEPT, RELEASE, REJECT, GAP, RENEW]], { isRenewAck: true });
    await one.fetch('the released record', {}, [], 1);
    await one.fetch('renew', { isRenewAck: true, maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0 }, [
      [4, 5, RENEW],
    ]);
    await one.acknowledge(
      'the rest',
      [
        [1, 1, ACCEPT],
        [4, 5, ACCEPT],
      ],
      {},
      1,
    );
    await one.fetch('nothing is left', EMPTY);
  },

  'acquire modes and batch sizes': async (conversation) => {
    const { member } = await shareSetup(conversation, 'modes', [4, 4, 4, 4, 4, 4]);
    const one = await (await member('one')).join();
    await one.fetch('a whole batch', { maxRecords: 2 });
    await one.fetch('part of a batch', { ...LIMIT, maxRecords: 2 });
    await one.fetch('the rest of it', { ...LIMIT, maxRecords: 2 });
    await one.fetch('across batches', { ...LIMIT, maxRecords: 6, batchSize: 1 });
    await one.fetch('one batch over the byte limit', { maxBytes: 1 });
    await one.fetch('a range for each batch', { batchSize: 3 });
  },

  'the delivery limit, and smaller deliveries before it': async (conversation) => {
    const { one } = await holder(conversation, 'limit', [4]);
    let held: Ack[] = [[0, 3, RELEASE]];
    for (let round = 0; round < 14 && held.length > 0; round++) {
      await one.acknowledge('release', held);
      const ranges = (await one.fetch('again', { maxWaitMs: 500 }))?.responses[0]?.partitions[0]?.acquiredRecords ?? [];
      held = ranges.map(({ firstOffset, lastOffset }) => [Number(firstOffset), Number(lastOffset), RELEASE]);
    }
  },

  'the limit on record locks': async (conversation) => {
    const { one } = await holder(conversation, 'locks', [60, 60, 60], { 'share.partition.max.record.locks': '100' });
    await one.acknowledge('not the first', [[1, 119, ACCEPT]]);
    await one.fetch('the window is full', EMPTY);
    await one.acknowledge('the first', [[0, 0, ACCEPT]]);
    await one.fetch('the window has moved');
  },

  'closing a session or its connection releases its records': async (conversation) => {
    const { one, member } = await holder(conversation, 'close', [3]);
    const [two, three] = [await member('two'), await member('three')];
    await one.acknowledge('close', [[0, 0, ACCEPT]], { shareSessionEpoch: -1 });
    await two.fetch('after the close');
    two.client.close();
    await three.fetch('after the disconnect');
    await three.fetch('close', { ...EMPTY, shareSessionEpoch: -1 }, [[1, 1, ACCEPT]]);
  },

  'renewal is disabled': async (conversation) => {
    const { one } = await holder(conversation, 'norenew', [1], { 'share.renew.acknowledge.enable': 'false' });
    await one.acknowledge('renew', [[0, 0, RENEW]], { isRenewAck: true });
  },

  'records that were deleted': async (conversation) => {
    const { client, topic, member } = await shareSetup(conversation, 'deleted', [2, 2, 2]);
    const one = await (await member('one')).join();
    await one.fetch('the first batch', { maxRecords: 1 });
    await client.send(DeleteRecords, 2, {
      topics: [{ name: topic.name, partitions: [{ partitionIndex: 0, offset: 4 }] }],
      timeoutMs: 5_000,
    });
    // Apache Kafka notices the new log start with a fetch that returns nothing.
    const quiet = new ShareMember(
      new Conversation(conversation.port, conversation.run),
      one.client,
      one.groupId,
      one.memberId,
      topic,
    );
    quiet.sessionEpoch = one.sessionEpoch;
    let ranges: readonly unknown[] | undefined;
    for (let attempt = 0; attempt < 3 && !ranges?.length; attempt++)
      ranges = (await quiet.fetch('', { maxWaitMs: 500 }))?.responses[0]?.partitions[0]?.acquiredRecords;
    conversation.record('after the log start', ranges);
    one.sessionEpoch = quiet.sessionEpoch;
    await one.acknowledge('deleted records', [[0, 1, ACCEPT]]);
  },
});

const ADMIN = scenarios('share groups', {
  'describe, list and delete': async (conversation) => {
    const { client, groupId, one } = await holder(conversation, 'admin', [1]);
    const show = async (label: string) => {
      await conversation.send(
        client,
        label,
        ShareGroupDescribe,
        1,
        { groupIds: [groupId], includeAuthorizedOperations: true },
        EPOCHS,
      );
      const { groups } = await client.send(ListGroups, 5, { statesFilter: [], typesFilter: ['share'] });
      conversation.record(
        label,
        groups.filter((group) => group.groupId === groupId),
      );
    };
    await show('with a member');
    await conversation.send(client, 'with a member', DeleteGroups, 2, { groupsNames: [groupId] });
    await one.heartbeat('leave', { memberEpoch: -1 });
    await show('empty');
    await conversation.send(client, 'empty', DeleteGroups, 2, { groupsNames: [groupId] });
    await show('deleted');
  },

  'describe, alter and delete offsets': async (conversation) => {
    const { client, groupId, topic, one } = await holder(conversation, 'offsets', [6]);
    const topicName = topic.name;
    const unordered = ['responses', 'topics'];
    const describe = (
      label: string,
      topics: { topicName: string; partitions: number[] }[] | null = null,
      id = groupId,
    ) =>
      conversation.send(
        client,
        label,
        DescribeShareGroupOffsets,
        1,
        { groups: [{ groupId: id, topics }] },
        { unordered },
      );
    const alter = (label: string, id = groupId) => {
      const partitions = [
        { partitionIndex: 0, startOffset: 4 },
        { partitionIndex: 5, startOffset: 0 },
      ];
      const topics = [
        { topicName, partitions },
        { topicName: NO_TOPIC.name, partitions: partitions.slice(1) },
      ];
      return conversation.send(
        client,
        label,
        AlterShareGroupOffsets,
        0,
        { groupId: id, topics },
        { unordered: [...unordered, 'partitions'] },
      );
    };
    const remove = (label: string, id = groupId) =>
      conversation.send(
        client,
        label,
        DeleteShareGroupOffsets,
        0,
        { groupId: id, topics: [{ topicName }, { topicName: NO_TOPIC.name }] },
        { unordered },
      );
    await one.acknowledge('some', [[2, 3, ACCEPT]]);
    await describe('lag');
    await describe('unknown topic', [{ topicName: NO_TOPIC.name, partitions: [0] }]);
    const unknown = await createGroup(conversation, client, 'share-unknown-group');
    await describe('unknown group', null, unknown);
    await describe('unknown group', [{ topicName, partitions: [0] }], unknown);
    await remove('unknown group', unknown);
    await alter('empty group id', '');
    await alter('with a member');
    await remove('with a member');
    await one.acknowledge('close', [], { shareSessionEpoch: -1 });
    await one.heartbeat('leave', { memberEpoch: -1 });
    await alter('empty');
    await describe('altered');
    await remove('empty');
    await describe('deleted');
    await remove('again');
    await alter('a new group', unknown);
    await describe('a new group', null, unknown);
  },
});

const [UNKNOWN_TOPIC, FENCED] = scenarios('share groups', {
  'an unknown topic id': async (conversation) => {
    const client = await conversation.connect();
    await new ShareMember(conversation, client, conversation.name('share-no-topic'), 'm'.repeat(22), NO_TOPIC).fetch(
      'unknown',
      EMPTY,
    );
  },
  'acknowledging a record before the start offset': async (conversation) => {
    const { one } = await holder(conversation, 'fenced', [1]);
    await one.acknowledge('accept', [[0, 0, ACCEPT]]);
    await one.acknowledge('renew', [[0, 0, RENEW]], { isRenewAck: true });
  },
});

export const SHARE_GROUPS: readonly Scenario[] = [
  ...ERRORS,
  ...DELIVERY,
  ...SHARE_LOCKS,
  ...ADMIN,
  intentionalDifference(UNKNOWN_TOPIC!, 'Kafka fails the whole request with UNKNOWN_SERVER_ERROR'),
  intentionalDifference(FENCED!, 'Kafka reports success, so a member cannot tell that it has lost its lock'),
];
