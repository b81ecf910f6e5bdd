import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { NodeNetwork } from '@trunkline/platform';
import { DescribeGroups, OffsetDelete, errorName } from '@trunkline/kafka-protocol';
import { RawClient, type TestBroker, until } from '@trunkline/test-support';
import { commit, heartbeat, join, joinFully, leave, startGroupBroker, subscription, sync } from './groups-fixture.js';
import { withTimeout, portOf } from './hang-fixture.js';

// Apache Kafka never responds to some of these requests, so only our broker is tested.
let broker: TestBroker;
beforeAll(async () => {
  broker = await startGroupBroker({ network: new NodeNetwork() });
});
afterAll(() => broker.stop());
const clients: RawClient[] = [];
afterEach(() => {
  for (const client of clients.splice(0)) client.close();
});
const connect = async (): Promise<RawClient> => {
  const client = await RawClient.connect(portOf(broker));
  clients.push(client);
  return client;
};

/** Byte sequences that are not a valid consumer subscription. */
const GARBAGE: Readonly<Record<string, Uint8Array>> = {
  'no bytes': new Uint8Array(0),
  'one byte': Uint8Array.of(0),
  'only a version': Uint8Array.of(0, 0),
  'a negative version': Uint8Array.of(0xff, 0xff, 0, 0, 0, 0, 0, 0, 0, 0),
  'only a future version': Uint8Array.of(0x7f, 0xff),
  'two billion topics': Uint8Array.of(0, 0, 0x7f, 0xff, 0xff, 0xff),
  'minus two topics': Uint8Array.of(0, 0, 0xff, 0xff, 0xff, 0xfe),
  'a truncated topic name': Uint8Array.of(0, 0, 0, 0, 0, 1, 0, 9, 0x61),
  'a topic name that is not UTF-8': Uint8Array.of(0, 0, 0, 0, 0, 1, 0, 2, 0xc3, 0x28, 0xff, 0xff, 0xff, 0xff),
  noise: Uint8Array.from({ length: 999 }, (_, at) => (at * 7919) % 256),
};
const kinds = Object.keys(GARBAGE);
const range = (metadata: Uint8Array) => [{ name: 'range', metadata }];
const good = range(subscription(['t']));

let groups = 0;
const newGroup = (): string => `hang-${groups++}`;

describe.each(kinds)('a member whose metadata is %s', (kind) => {
  const bad = range(GARBAGE[kind]!);

  it.each([0, 3, 4, 5, 9])('v%d: leads a group as its only member and rejoins it', async (version) => {
    const client = await connect();
    const options = { group: newGroup(), version, protocols: bad };
    const first = await withTimeout(joinFully(client, options));
    expect(first).toMatchObject({ error: 'NONE', generationId: 1, leader: first.memberId });
    const again = await withTimeout(join(client, { ...options, memberId: first.memberId }));
    expect(again.error).toBe('NONE');
    const synced = await withTimeout(sync(client, { ...again, group: options.group }, { [again.memberId]: 'mine' }));
    expect([synced.error, synced.text]).toEqual(['NONE', 'mine']);
  });

  it.each([
    ['follows a valid leader', good, bad],
    ['leads a valid follower', bad, good],
    ['leads a follower with the same metadata', bad, bad],
  ])(
    '%s: both get responses and assignments, and one continues without the other',
    async (_what, leaderProtocols, followerProtocols) => {
      const [one, two] = [await connect(), await connect()];
      const group = newGroup();
      const first = await withTimeout(joinFully(one, { group, protocols: leaderProtocols }));
      const joining = joinFully(two, { group, protocols: followerProtocols });
      await until('the leader sees the rebalance', async () => (await heartbeat(one, { group, ...first })) !== 'NONE');
      const again = join(one, { group, protocols: leaderProtocols, memberId: first.memberId });
      const [leader, follower] = await withTimeout(Promise.all([again, joining]));
      expect([leader.error, follower.error, leader.members.length]).toEqual(['NONE', 'NONE', 2]);
      const assignments = { [leader.memberId]: 'a', [follower.memberId]: 'b' };
      const waiting = sync(two, { group, ...follower });
      const synced = await withTimeout(Promise.all([sync(one, { group, ...leader }, assignments), waiting]));
      expect(synced.map(({ text }) => text)).toEqual(['a', 'b']);
      expect(await withTimeout(heartbeat(two, { group, ...follower }))).toBe('NONE');
      expect(await withTimeout(leave(one, leader.memberId, group))).toBe('NONE');
      const alone = await withTimeout(join(two, { group, protocols: followerProtocols, memberId: follower.memberId }));
      expect(alone).toMatchObject({ error: 'NONE', leader: follower.memberId });
    },
  );

  it('can alternate between valid and invalid metadata', async () => {
    const client = await connect();
    const group = newGroup();
    const { memberId } = await withTimeout(joinFully(client, { group, protocols: good }));
    for (const protocols of [bad, good, bad]) {
      const joined = await withTimeout(join(client, { group, protocols, memberId }));
      expect(joined.error).toBe('NONE');
      const synced = await withTimeout(sync(client, { group, ...joined }, { [memberId]: 'mine' }));
      expect(synced.error).toBe('NONE');
    }
  });

  it('can rejoin as a static member from another process', async () => {
    const group = newGroup();
    for (const [before, after] of [
      [good, bad],
      [bad, good],
      [bad, bad],
    ] as const) {
      const client = await connect();
      const options = { group, version: 9, instanceId: 'i1' };
      const first = await withTimeout(join(client, { ...options, protocols: before }));
      await withTimeout(sync(client, { group, version: 5, ...first, instanceId: 'i1' }, { [first.memberId]: 'mine' }));
      const second = await withTimeout(join(client, { ...options, protocols: after }));
      expect(second.error).toBe('NONE');
      const member = { group, version: 5, ...second, instanceId: 'i1' };
      expect((await withTimeout(sync(client, member, { [second.memberId]: 'mine' }))).error).toBe('NONE');
    }
  });

  it('can be described, commit offsets and leave like any other member', async () => {
    const client = await connect();
    const group = newGroup();
    const joined = await withTimeout(joinFully(client, { group, protocols: bad }));
    const member = { group, ...joined };
    await withTimeout(sync(client, member, { [joined.memberId]: 'mine' }));
    expect(await withTimeout(commit(client, { 't/0': 1 }, member))).toHaveLength(1);
    const request = { groups: [group], includeAuthorizedOperations: false };
    const { groups: described } = await withTimeout(client.send(DescribeGroups, 5, request));
    expect(described[0]).toMatchObject({ errorCode: 0, groupState: 'Stable' });
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0 }] }];
    const deleted = await withTimeout(client.send(OffsetDelete, 0, { groupId: group, topics }));
    expect(['NONE', 'GROUP_SUBSCRIBED_TO_TOPIC', 'UNKNOWN_TOPIC_OR_PARTITION']).toContain(
      errorName(deleted.topics[0]?.partitions[0]?.errorCode ?? deleted.errorCode),
    );
    expect(await withTimeout(leave(client, joined.memberId, group))).toBe('NONE');
  });
});

describe('groups whose members have unparsable metadata', () => {
  it('are loaded after a restart and continue', async () => {
    const client = await connect();
    const joined = new Map<string, Awaited<ReturnType<typeof joinFully>>>();
    for (const kind of kinds) {
      const group = `again ${kind}`;
      const member = await withTimeout(joinFully(client, { group, protocols: range(GARBAGE[kind]!) }));
      await withTimeout(sync(client, { group, ...member }, { [member.memberId]: 'mine' }));
      joined.set(group, member);
    }
    await broker.restart();
    const after = await connect();
    for (const [group, member] of joined) {
      await until('the group is loaded', async () => (await heartbeat(after, { group, ...member })) === 'NONE');
      const synced = await withTimeout(sync(after, { group, ...member }));
      expect([synced.error, synced.text]).toEqual(['NONE', 'mine']);
    }
  });

  it('drop a member that does not rejoin in time and respond to the other member', async () => {
    const [one, two] = [await connect(), await connect()];
    const group = newGroup();
    const bad = range(GARBAGE['noise']!);
    await withTimeout(joinFully(one, { group, protocols: bad, sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 2_000 }));
    const alone = await withTimeout(joinFully(two, { group, protocols: bad, rebalanceTimeoutMs: 2_000 }));
    expect(alone).toMatchObject({ error: 'NONE', leader: alone.memberId });
  });
});
