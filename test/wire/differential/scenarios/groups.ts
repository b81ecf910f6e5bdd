import { Heartbeat, JoinGroup, LeaveGroup, SyncGroup } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import type { Conversation } from '../conversation.js';
import { Member, assignment, subscription } from '../group-member.js';
import { type Scenario, intentionalDifference, everyVersion, scenarios } from '../scenario.js';
import { createGroup } from '../topics.js';

async function newMember(conversation: Conversation, base: string, instanceId: string | null = null): Promise<Member> {
  return Member.of(
    conversation,
    await createGroup(conversation, await conversation.connect(), base),
    'first',
    instanceId,
  );
}

/** Waits, without recording anything, until a heartbeat reports that the group is rebalancing. */
async function waitForRebalance(member: Member): Promise<void> {
  const { client, groupId, generationId, memberId } = member;
  await until('the rebalance', async () => {
    const response = await client.send(Heartbeat, 0, { groupId, generationId, memberId });
    return response.errorCode === 27;
  });
}

/** Joins two members to one group. The first is the leader. */
async function pair(conversation: Conversation, base: string, protocolsOfSecond?: [string, string][]) {
  const first = await Member.alone(conversation, base);
  const second = await Member.of(conversation, first.groupId, 'second');
  const joins = second.join(protocolsOfSecond === undefined ? {} : { protocols: protocolsOfSecond });
  await waitForRebalance(first);
  const rejoins = first.join();
  await rejoins;
  await joins;
  return { first, second };
}

const JOINING = scenarios('join group', {
  'an empty group id': async (conversation) => {
    await (await Member.of(conversation, '', 'nobody')).joinOnce();
    await (await Member.of(conversation, '', 'nobody')).joinOnce({ version: 0 });
  },
  'session timeouts out of range': async (conversation) => {
    const member = await newMember(conversation, 'join-session');
    for (const sessionTimeoutMs of [5999, 1_800_001, 0, -1]) await member.joinOnce({ sessionTimeoutMs });
    await member.join({ sessionTimeoutMs: 6000 });
  },
  'an unknown member of an unknown group': async (conversation) => {
    await (await newMember(conversation, 'join-unknown')).joinOnce({ memberId: 'nobody' });
  },
  'an unknown member of a known group': async (conversation) => {
    const first = await Member.alone(conversation, 'join-stranger');
    await (await Member.of(conversation, first.groupId, 'unknown member')).joinOnce({ memberId: 'nobody' });
  },
  'a different protocol type': async (conversation) => {
    const first = await Member.alone(conversation, 'join-type');
    await (await Member.of(conversation, first.groupId, 'second')).joinOnce({ protocolType: 'connect' });
  },
  'no common protocol': async (conversation) => {
    const first = await Member.alone(conversation, 'join-protocol');
    await (
      await Member.of(conversation, first.groupId, 'second')
    ).joinOnce({ protocols: [['roundrobin', subscription('t')]] });
  },
  'no protocols at all': async (conversation) => {
    const member = await newMember(conversation, 'join-none');
    await member.joinOnce({ protocols: [] });
    await member.joinOnce({ protocols: [], version: 3 });
    await member.joinOnce({ protocolType: '' });
  },
  'the only protocol that all members support is chosen': async (conversation) => {
    const options = { protocols: [['a', subscription('t')] as const, ['b', subscription('t')] as const] };
    const first = await Member.alone(conversation, 'join-common', options);
    const second = await Member.of(conversation, first.groupId, 'second');
    const joins = second.join({
      protocols: [
        ['c', subscription('t')],
        ['b', subscription('t')],
      ],
    });
    await waitForRebalance(first);
    await first.join(options);
    await joins;
  },
  'unparsable metadata': async (conversation) => {
    const member = await newMember(conversation, 'join-garbage');
    await member.join({ protocols: [['range', '']] });
    await member.sync();
  },
  'a non-consumer protocol type': async (conversation) => {
    const member = await newMember(conversation, 'join-connect');
    await member.join({ protocolType: 'connect', protocols: [['sessioned', 'x']] });
    await member.sync([[member.memberId, new Uint8Array([1, 2, 3])]], { version: 5 });
    await member.heartbeat();
  },
  'two members, one leader': async (conversation) => {
    const { first, second } = await pair(conversation, 'join-pair');
    const pending = second.sync();
    await first.sync([
      [first.memberId, assignment('t', 0)],
      [second.memberId, assignment('t', 1)],
    ]);
    await pending;
    await first.heartbeat();
    await second.heartbeat();
    await first.sync();
    await second.sync();
  },
  'a follower that rejoins with the same metadata gets its generation immediately': async (conversation) => {
    const { first, second } = await pair(conversation, 'join-again');
    await first.sync([[second.memberId, assignment('t', 1)]]);
    await second.join();
    await first.heartbeat();
  },
  'a member that rejoins while the rebalance completes': async (conversation) => {
    const { first, second } = await pair(conversation, 'join-completing');
    await second.join();
    await first.join();
    await first.sync();
    await second.sync();
  },
  'a lone leader that rejoins starts a new generation': async (conversation) => {
    const first = await Member.alone(conversation, 'join-leader');
    await first.join();
    await first.heartbeat('heartbeats before the sync');
    await first.sync();
  },
  'a member id that was issued but not used yet': async (conversation) => {
    const member = await newMember(conversation, 'join-pending');
    await member.joinOnce();
    await member.heartbeat('heartbeats');
    await member.sync();
    await member.leave();
    await member.joinOnce();
  },
  'a pending member while others are stable': async (conversation) => {
    const first = await Member.alone(conversation, 'join-pending-two');
    const second = await Member.of(conversation, first.groupId, 'second');
    await second.joinOnce();
    await first.heartbeat();
    await second.heartbeat();
    await second.leave();
  },
});

const STATIC = scenarios('static members', {
  'no member id is required first': async (conversation) => {
    const member = await newMember(conversation, 'static', 'i1');
    await member.joinOnce();
    await member.sync([[member.memberId, assignment('t', 0)]]);
  },
  'a new member replaces the old one, which is fenced': async (conversation) => {
    const old = await Member.alone(conversation, 'static-fenced', { instanceId: 'i1' });
    const newcomer = await Member.of(conversation, old.groupId, 'newcomer', 'i1');
    await newcomer.joinOnce();
    await old.heartbeat();
    await old.sync();
    await old.joinOnce();
    await old.leave();
    await newcomer.heartbeat();
    await newcomer.sync();
  },
  'a returning leader is told to skip the assignment': async (conversation) => {
    const old = await Member.alone(conversation, 'static-skip', { instanceId: 'i1', version: 9 });
    const newcomer = await Member.of(conversation, old.groupId, 'newcomer', 'i1');
    await newcomer.joinOnce({ version: 9 });
    await newcomer.sync([], { version: 5, protocolType: 'consumer', protocolName: 'range' });
  },
  'an unknown instance with a member id': async (conversation) => {
    const member = await Member.alone(conversation, 'static-unknown', { instanceId: 'i1' });
    const other = await Member.of(conversation, member.groupId, 'other', 'i2');
    await other.joinOnce({ memberId: member.memberId });
    await other.heartbeat('heartbeats', { memberId: member.memberId, generationId: 1 });
  },
  'leaving by instance id only': async (conversation) => {
    const member = await Member.alone(conversation, 'static-leave', { instanceId: 'i1' });
    const members = [
      { memberId: '', groupInstanceId: 'i1' },
      { memberId: '', groupInstanceId: 'i9' },
    ];
    await conversation.send(member.client, 'by instance', LeaveGroup, 3, { groupId: member.groupId, members });
    await member.heartbeat();
  },
  'an empty instance id': async (conversation) => {
    await (await newMember(conversation, 'static-empty', '')).joinOnce();
  },
});

const OTHER_TOPICS = scenarios('static members', {
  'a replacement with different topics starts a new generation': async (conversation) => {
    const old = await Member.alone(conversation, 'static-other', { instanceId: 'i1' });
    const newcomer = await Member.of(conversation, old.groupId, 'newcomer', 'i1');
    await newcomer.joinOnce({ protocols: [['range', subscription('t', 'u')]] });
    await newcomer.sync();
  },
});

const SYNCING = scenarios('sync group', {
  'an unknown group and an empty group id': async (conversation) => {
    const member = await newMember(conversation, 'sync-unknown');
    await member.sync([], { memberId: 'nobody', generationId: 1 });
    await (await Member.of(conversation, '', 'nobody')).sync();
  },
  'an unknown member, an old and a future generation': async (conversation) => {
    const first = await Member.alone(conversation, 'sync-old');
    await first.sync([], { memberId: 'nobody' });
    await first.sync([], { generationId: 0 });
    await first.sync([], { generationId: 9 });
  },
  'while the group prepares a rebalance': async (conversation) => {
    const first = await Member.alone(conversation, 'sync-preparing');
    const second = await Member.of(conversation, first.groupId, 'second');
    const joins = second.join();
    await waitForRebalance(first);
    await first.sync();
    await first.heartbeat();
    await first.join();
    await joins;
  },
  'a protocol other than the chosen one': async (conversation) => {
    const first = await Member.alone(conversation, 'sync-protocol');
    await first.sync([], { version: 5, protocolType: 'consumer', protocolName: 'roundrobin' });
    await first.sync([], { version: 5, protocolType: 'connect', protocolName: 'range' });
    await first.sync([], { version: 5, protocolType: 'consumer', protocolName: 'range' });
  },
  'an assignment for an unknown member': async (conversation) => {
    const member = await newMember(conversation, 'sync-stranger');
    await member.join();
    await member.sync([
      ['nobody', assignment('t', 0)],
      [member.memberId, assignment('t', 1)],
    ]);
  },
  'a member without an assignment gets an empty one': async (conversation) => {
    const { first, second } = await pair(conversation, 'sync-empty');
    const pending = second.sync();
    await first.sync([[first.memberId, assignment('t', 0, 1)]]);
    await pending;
  },
});

const HEARTBEATS = scenarios('heartbeat', {
  'in each state': async (conversation) => {
    const first = await newMember(conversation, 'beat-states');
    await first.heartbeat('heartbeats without a group', { memberId: 'nobody', generationId: 1 });
    await first.join();
    await first.heartbeat('heartbeats while the rebalance completes');
    await first.sync();
    await first.heartbeat('heartbeats when stable');
    await first.leave();
    await first.heartbeat('heartbeats when empty');
  },
  'an unknown member, an old and a future generation': async (conversation) => {
    const first = await Member.alone(conversation, 'beat-old');
    await first.heartbeat('as an unknown member', { memberId: 'nobody' });
    await first.heartbeat('with an old generation', { generationId: 0 });
    await first.heartbeat('with a future generation', { generationId: 5 });
    await first.heartbeat('as a static member', { instanceId: 'i' });
  },
  'an empty group id': async (conversation) => {
    await (await Member.of(conversation, '', 'nobody')).heartbeat();
  },
});

const LEAVING = scenarios('leave group', {
  'several members in one request, known and unknown': async (conversation) => {
    const first = await Member.alone(conversation, 'leave-several');
    const members = [{ memberId: 'nobody' }, { memberId: first.memberId }, { memberId: first.memberId }];
    await conversation.send(first.client, 'three', LeaveGroup, 4, { groupId: first.groupId, members });
    await first.heartbeat();
  },
  'an unknown group, an empty group id and no members': async (conversation) => {
    const { client, groupId } = await newMember(conversation, 'leave-unknown');
    await conversation.send(client, 'unknown', LeaveGroup, 3, { groupId, members: [{ memberId: 'm' }] });
    await conversation.send(client, 'unknown', LeaveGroup, 1, { groupId, memberId: 'm' });
    await conversation.send(client, 'empty', LeaveGroup, 3, { groupId: '', members: [{ memberId: 'm' }] });
    await conversation.send(client, 'nobody', LeaveGroup, 3, { groupId, members: [] });
  },
  'the remaining member gets the partitions immediately': async (conversation) => {
    const { first, second } = await pair(conversation, 'leave-next');
    await first.sync([[second.memberId, assignment('t', 1)]]);
    await second.leave();
    await waitForRebalance(first);
    await first.join();
    await first.sync();
  },
});

export const GROUPS: readonly Scenario[] = [
  ...everyVersion('join group', JoinGroup, [0, 9], 'joins alone', async (conversation, version) => {
    const member = await newMember(conversation, `join-v${version}`);
    await member.join({ version });
    await member.sync([[member.memberId, assignment('t', 0)]]);
    await member.join({ version, protocols: [['range', subscription('t', 'u')]] });
  }),
  ...JOINING,
  ...STATIC,
  ...OTHER_TOPICS.map((scenario) =>
    intentionalDifference(
      scenario,
      'a member that returns with different topics must be assigned them; Apache Kafka keeps the old assignment',
    ),
  ),
  ...everyVersion('sync group', SyncGroup, [0, 5], 'distributes the assignment', async (conversation, version) => {
    const member = await newMember(conversation, `sync-v${version}`);
    await member.join();
    const named = version < 5 ? {} : { protocolType: 'consumer', protocolName: 'range' };
    await member.sync([[member.memberId, assignment('t', 0, 1)]], { version, ...named });
    await member.sync([], { version, ...named, generationId: 7 });
  }),
  ...SYNCING,
  ...everyVersion('heartbeat', Heartbeat, [0, 4], 'heartbeats', async (conversation, version) => {
    const member = await Member.alone(conversation, `beat-v${version}`);
    await member.heartbeat('heartbeats', { version });
    await member.heartbeat('heartbeats with a future generation', { version, generationId: 7 });
  }),
  ...HEARTBEATS,
  ...everyVersion('leave group', LeaveGroup, [0, 5], 'leaves', async (conversation, version) => {
    const { client, groupId, memberId } = await Member.alone(conversation, `leave-v${version}`);
    const request = version < 3 ? { memberId } : { members: [{ memberId }] };
    await conversation.send(client, 'leaves', LeaveGroup, version, { groupId, ...request });
    await conversation.send(client, 'already left', LeaveGroup, version, { groupId, ...request });
  }),
  ...LEAVING,
];
