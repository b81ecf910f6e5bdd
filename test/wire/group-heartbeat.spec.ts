import { afterEach, expect, it } from '@jest/globals';
import { GROUP_HEARTBEAT_MEMBERS_MAX, GroupHeartbeat, LeaveGroup, errorName } from '@trunkline/kafka-protocol';
import { GatedDisk, LinkClient, SimDisk, type TestBroker, until } from '@trunkline/test-support';
import { AUTHORIZER, acl, createAcls, logIn, plainUsers } from './authorization/fixture.js';
import type { Sender } from './data-fixture.js';
import { join, startGroupBroker, sync } from './groups-fixture.js';

let broker: TestBroker;
afterEach(() => broker.stop());

async function joined(group: string) {
  const { memberId, generationId } = await join(broker, { group });
  return { group, memberId, generationId, leaseMs: 0 };
}

async function stable(group: string) {
  const member = await joined(group);
  await sync(broker, member, { [member.memberId]: 'all' });
  return member;
}

type Member = Awaited<ReturnType<typeof joined>>;

const onWire = (all: Member[]) =>
  all.map(({ group, ...member }, index) => ({ ...member, index, groupId: group, groupInstanceId: null }));

/** Defines a set, or without members repeats it. Returns whether the broker has confirmed it. */
async function sendSet(sender: Sender, setId: number, all: Member[] = []) {
  return (await sender.send(GroupHeartbeat, 0, { timeoutMs: 30_000, members: onWire(all), setId })).setId === setId;
}

/** Returns the error names in the order of the members. */
async function heartbeats(sender: Sender, all: Member[], timeoutMs = 30_000) {
  const { results } = await sender.send(GroupHeartbeat, 0, { timeoutMs, members: onWire(all) });
  return results.toSorted((a, b) => a.index - b.index).map(({ errorCode }) => errorName(errorCode));
}

it('gives each member its own result', async () => {
  broker = await startGroupBroker();
  const [a, b] = [await stable('a'), await stable('b')];
  const members = [
    a,
    { ...a, memberId: 'other' },
    { ...b, generationId: 7 },
    { ...b, leaseMs: -1 },
    { ...b, group: '' },
    b,
  ];
  expect(await heartbeats(broker, members)).toEqual([
    'NONE',
    'UNKNOWN_MEMBER_ID',
    'ILLEGAL_GENERATION',
    'INVALID_REQUEST',
    'INVALID_GROUP_ID',
    'NONE',
  ]);
});

it('confirms a set only on its connection, and only while all its members are in their groups', async () => {
  broker = await startGroupBroker();
  const [a, b] = [await stable('a'), await stable('b')];
  const [own, other] = [broker.connect(), broker.connect()];
  expect({
    defined: await sendSet(own, 7, [a, b]),
    repeated: await sendSet(own, 7),
    otherId: await sendSet(own, 8),
    otherConnection: await sendSet(other, 7),
    withStranger: await sendSet(other, 9, [a, { ...b, memberId: 'other' }]),
    tooLarge: await sendSet(other, 10, Array<Member>(500).fill(await stable('c'.repeat(200)))),
  }).toEqual({
    defined: true,
    repeated: true,
    otherId: false,
    otherConnection: false,
    withStranger: false,
    tooLarge: false,
  });
  await broker.send(LeaveGroup, 0, { groupId: 'b', memberId: b.memberId });
  expect(await sendSet(own, 7)).toBe(false);
  own.close();
  other.close();
});

it('rejects too many members, and a timeout that is not positive', async () => {
  broker = await startGroupBroker();
  const member = await stable('a');
  const errorsOf = async (count: number) =>
    new Set(
      await heartbeats(
        broker,
        Array.from({ length: count }, () => member),
      ),
    );
  expect(await errorsOf(GROUP_HEARTBEAT_MEMBERS_MAX)).toEqual(new Set(['NONE']));
  expect(await errorsOf(GROUP_HEARTBEAT_MEMBERS_MAX + 1)).toEqual(new Set(['INVALID_REQUEST']));
  expect(await heartbeats(broker, [member], 0)).toEqual(['INVALID_REQUEST']);
});

it('does not let a group whose write is pending delay the others', async () => {
  const disk = new GatedDisk(new SimDisk({ seed: 1 }));
  broker = await startGroupBroker({ disk, dataDir: '/data' });
  const [fast, slow] = [await stable('fast'), await joined('slow')];
  disk.hold('sync', /__consumer_offsets-\d+\/.*\.log$/);
  const syncing = sync(broker, slow, { [slow.memberId]: 'all' });
  await until('the generation is being written', () => disk.held === 1);
  const other = broker.connect();
  const errors = await heartbeats(other, [slow, fast], 50);
  disk.release();
  await syncing;
  other.close();
  expect(errors).toEqual(['REQUEST_TIMED_OUT', 'NONE']);
});

it('authorizes each member by its own group, also in a set', async () => {
  broker = await startGroupBroker({
    config: {
      ...AUTHORIZER,
      listeners: 'PLAINTEXT://127.0.0.1:9092,CLIENT://127.0.0.1:9192',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.client.plain.sasl.jaas.config': plainUsers(['alice']),
      'super.users': 'User:ANONYMOUS',
    },
  });
  const members = [await stable('theirs'), await stable('hers')];
  await createAcls(broker, [acl('alice', 'Group:Read', 'hers')]);
  const alice = await logIn(new LinkClient(broker.broker.link('CLIENT')), 'alice');
  expect(await heartbeats(alice, members)).toEqual(['GROUP_AUTHORIZATION_FAILED', 'NONE']);
  expect(await sendSet(alice, 1, members.slice(1))).toBe(true);
  await createAcls(broker, [acl('alice', 'Group:Read', 'hers', { deny: true })]);
  expect(await sendSet(alice, 1)).toBe(false);
  alice.close();
});
