import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Heartbeat, JoinGroup, LeaveGroup, SyncGroup, errorName } from '@trunkline/kafka-protocol';
import { type TestBroker, until } from '@trunkline/test-support';
import { heartbeat, join, joinFully, leave, startGroupBroker, subscription, sync } from './groups-fixture.js';

let broker: TestBroker;
beforeAll(async () => {
  broker = await startGroupBroker();
});
afterAll(() => broker.stop());

const versions = ([first, last]: readonly [number, number]): number[] =>
  Array.from({ length: last - first + 1 }, (_, index) => first + index);

describe('JoinGroup', () => {
  it.each(versions(JoinGroup.versions))('v%d: a single member joins and becomes the leader', async (version) => {
    const group = `join-${version}`;
    const first = await join(broker, { group, version });
    expect(first.error).toBe(version >= 4 ? 'MEMBER_ID_REQUIRED' : 'NONE');
    const response = version >= 4 ? await join(broker, { group, version, memberId: first.memberId }) : first;
    expect(response).toMatchObject({
      error: 'NONE',
      generationId: 1,
      protocolName: 'range',
      protocolType: version >= 7 ? 'consumer' : null,
      leader: response.memberId,
      skipAssignment: false,
      members: [{ memberId: response.memberId, groupInstanceId: null }],
    });
    expect(response.members[0]!.metadata).toEqual(subscription(['t']));
    expect(response.memberId).toMatch(/^test-.{22}$/);
  });

  it.each(versions(JoinGroup.versions))('v%d: an invalid request is rejected immediately', async (version) => {
    const none = version >= 7 ? null : '';
    const rejected = { generationId: -1, protocolName: none, leader: '', members: [] };
    expect(await join(broker, { version, group: '' })).toMatchObject({ error: 'INVALID_GROUP_ID', ...rejected });
    for (const sessionTimeoutMs of [5_999, 1_800_001]) {
      expect(await join(broker, { version, sessionTimeoutMs })).toMatchObject({
        error: 'INVALID_SESSION_TIMEOUT',
        ...rejected,
      });
    }
    expect(await join(broker, { version, memberId: 'nobody' })).toMatchObject({
      error: 'UNKNOWN_MEMBER_ID',
      memberId: 'nobody',
      ...rejected,
    });
    expect(await join(broker, { version, protocols: [] })).toMatchObject({
      error: 'INCONSISTENT_GROUP_PROTOCOL',
      ...rejected,
    });
    expect(await join(broker, { version, protocolType: '' })).toMatchObject({
      error: 'INCONSISTENT_GROUP_PROTOCOL',
      ...rejected,
    });
  });

  it('limits a group to 200 members by default', async () => {
    const group = 'crowd';
    const others = Array.from({ length: 201 }, () => broker.connect());
    try {
      const first = await join(broker, { group });
      // The other members wait for the first to rejoin. Waiting members count towards the limit.
      const waiting = others.slice(0, 200).map((other) => join(other, { group }));
      const last = await join(others[200]!, { group });
      expect([last.error, last.memberId]).toEqual(['GROUP_MAX_SIZE_REACHED', '']);
      expect((await join(broker, { group, memberId: first.memberId })).error).toBe('GROUP_MAX_SIZE_REACHED');
      const joined = await Promise.all(waiting);
      expect(joined.map(({ error }) => error)).toEqual(joined.map(() => 'NONE'));
    } finally {
      for (const other of others) other.close();
    }
  });

  it('v0 uses the session timeout as the rebalance timeout', async () => {
    const { memberId } = await join(broker, { group: 'old', version: 0, sessionTimeoutMs: 6_000 });
    await sync(broker, { group: 'old', version: 0, generationId: 1, memberId }, { [memberId]: 'all' });
    const group = broker.broker.components.groups.shardOf('old').machine;
    expect(group.describe('old', { wallMs: 0, monotonicMs: 0 })?.members).toHaveLength(1);
    const other = broker.connect();
    const joining = join(other, { group: 'old', version: 0, sessionTimeoutMs: 6_000 });
    await until(
      'a rebalance',
      async () => (await heartbeat(broker, { group: 'old', generationId: 1, memberId })) !== 'NONE',
    );
    expect((await join(broker, { group: 'old', version: 0, memberId, sessionTimeoutMs: 6_000 })).generationId).toBe(2);
    expect((await joining).generationId).toBe(2);
    other.close();
  });

  it('waits for the other members and returns the same generation to all', async () => {
    const group = 'sharing';
    const [one, two] = [broker.connect('one'), broker.connect('two')];
    const leader = await joinFully(one, { group, version: 9 });
    await sync(one, { group, version: 5, ...leader }, { [leader.memberId]: 'p0,p1' });
    const joining = joinFully(two, { group, version: 9 });
    await until('a rebalance', async () => (await heartbeat(broker, { group, ...leader })) === 'REBALANCE_IN_PROGRESS');
    const again = await join(one, { group, version: 9, memberId: leader.memberId });
    const follower = await joining;
    expect([again.generationId, follower.generationId]).toEqual([2, 2]);
    expect(follower.members).toEqual([]);
    expect(again.members.map(({ memberId }) => memberId)).toEqual([leader.memberId, follower.memberId]);
    const waiting = sync(two, { group, version: 5, ...follower });
    const assignments = { [leader.memberId]: 'p0', [follower.memberId]: 'p1' };
    expect(await sync(one, { group, version: 5, ...again }, assignments)).toMatchObject({ error: 'NONE', text: 'p0' });
    expect(await waiting).toMatchObject({ error: 'NONE', text: 'p1', protocolType: 'consumer', protocolName: 'range' });
    one.close();
    two.close();
  });

  it('carries metadata and assignments of hundreds of kilobytes', async () => {
    const metadata = new Uint8Array(400_000).fill(7);
    const response = await join(broker, { group: 'large', protocols: [{ name: 'range', metadata }] });
    expect(response.members[0]!.metadata).toEqual(metadata);
    const text = 'a'.repeat(700_000);
    expect((await sync(broker, { group: 'large', ...response }, { [response.memberId]: text })).text).toBe(text);
    await broker.restart();
    const again = await until('the group is loaded', async () => {
      const synced = await sync(broker, { group: 'large', ...response });
      return synced.error === 'COORDINATOR_LOAD_IN_PROGRESS' ? undefined : synced;
    });
    expect([again.error, again.text === text]).toEqual(['NONE', true]);
  });

  it('lets a static member rejoin without a rebalance and fences its previous member id', async () => {
    const options = { group: 'static', version: 9, instanceId: 'i1' };
    const first = await join(broker, options);
    await sync(broker, { group: 'static', version: 5, ...first, instanceId: 'i1' }, { [first.memberId]: 'mine' });
    const second = await join(broker, options);
    expect(second).toMatchObject({ error: 'NONE', generationId: 1, skipAssignment: true, leader: second.memberId });
    expect(second.memberId).not.toBe(first.memberId);
    expect(await heartbeat(broker, { group: 'static', ...first, instanceId: 'i1' })).toBe('FENCED_INSTANCE_ID');
    const synced = await sync(broker, { group: 'static', version: 5, ...second, instanceId: 'i1' });
    expect(synced).toMatchObject({ error: 'NONE', text: 'mine' });
    const older = await join(broker, { ...options, version: 8 });
    expect(older).toMatchObject({ error: 'NONE', skipAssignment: false, leader: second.memberId, members: [] });
  });
});

describe('SyncGroup', () => {
  it.each(versions(SyncGroup.versions))('v%d: returns the assignment and rejects invalid requests', async (version) => {
    const group = `sync-${version}`;
    const { memberId, generationId } = await join(broker, { group });
    const options = { group, version, memberId, generationId };
    expect((await sync(broker, { ...options, group: '' })).error).toBe('INVALID_GROUP_ID');
    expect((await sync(broker, { ...options, group: 'unknown' })).error).toBe('UNKNOWN_MEMBER_ID');
    expect((await sync(broker, { ...options, memberId: 'nobody' })).error).toBe('UNKNOWN_MEMBER_ID');
    expect((await sync(broker, { ...options, generationId: 7 })).error).toBe('ILLEGAL_GENERATION');
    expect(await sync(broker, options, { [memberId]: 'all', stranger: 'none' })).toMatchObject({
      error: 'NONE',
      text: 'all',
    });
    expect(await sync(broker, options)).toMatchObject({ error: 'NONE', text: 'all' });
  });

  it('v5 requires and validates the protocol type and name', async () => {
    const { memberId, generationId } = await join(broker, { group: 'typed' });
    const request = async (protocolType: string | null, protocolName: string | null): Promise<string> => {
      const options = { groupId: 'typed', generationId, memberId, groupInstanceId: null, assignments: [] };
      return errorName((await broker.send(SyncGroup, 5, { ...options, protocolType, protocolName })).errorCode);
    };
    expect(await request(null, 'range')).toBe('INCONSISTENT_GROUP_PROTOCOL');
    expect(await request('consumer', null)).toBe('INCONSISTENT_GROUP_PROTOCOL');
    expect(await request('connect', 'range')).toBe('INCONSISTENT_GROUP_PROTOCOL');
    expect(await request('consumer', 'sticky')).toBe('INCONSISTENT_GROUP_PROTOCOL');
    expect(await request('consumer', 'range')).toBe('NONE');
  });
});

describe('Heartbeat', () => {
  it.each(versions(Heartbeat.versions))('v%d: reports whether the membership is valid', async (version) => {
    const group = `beat-${version}`;
    const { memberId, generationId } = await join(broker, { group });
    const options = { group, version, memberId, generationId };
    expect(await heartbeat(broker, options)).toBe('NONE');
    expect(await heartbeat(broker, { ...options, generationId: 0 })).toBe('ILLEGAL_GENERATION');
    expect(await heartbeat(broker, { ...options, memberId: 'nobody' })).toBe('UNKNOWN_MEMBER_ID');
    expect(await heartbeat(broker, { ...options, group: 'unknown' })).toBe('UNKNOWN_MEMBER_ID');
    expect(await heartbeat(broker, { ...options, group: '' })).toBe('INVALID_GROUP_ID');
    if (version >= 3) expect(await heartbeat(broker, { ...options, instanceId: 'i' })).toBe('UNKNOWN_MEMBER_ID');
  });
});

describe('LeaveGroup', () => {
  it.each(versions(LeaveGroup.versions))('v%d: removes a member', async (version) => {
    const group = `leave-${version}`;
    const { memberId } = await join(broker, { group });
    expect(await leave(broker, 'nobody', group, version)).toBe('UNKNOWN_MEMBER_ID');
    expect(await leave(broker, memberId, 'unknown', version)).toBe('UNKNOWN_MEMBER_ID');
    expect(await leave(broker, memberId, '', version)).toBe('INVALID_GROUP_ID');
    expect(await leave(broker, memberId, group, version)).toBe('NONE');
    expect(await leave(broker, memberId, group, version)).toBe('UNKNOWN_MEMBER_ID');
  });

  it('v3 and later removes several members with a result for each, and static members by instance id', async () => {
    const group = 'leaving';
    const { memberId } = await join(broker, { group, version: 5, instanceId: 'i1' });
    const request = [
      { memberId: 'nobody', groupInstanceId: null },
      { memberId: '', groupInstanceId: 'i2' },
      { memberId: 'other', groupInstanceId: 'i1' },
      { memberId: '', groupInstanceId: 'i1' },
      { memberId: '', groupInstanceId: null },
    ];
    const { errorCode, members } = await broker.send(LeaveGroup, 4, { groupId: group, members: request });
    expect(errorCode).toBe(0);
    expect(members.map((member) => errorName(member.errorCode))).toEqual([
      'UNKNOWN_MEMBER_ID',
      'UNKNOWN_MEMBER_ID',
      'FENCED_INSTANCE_ID',
      'NONE',
      'UNKNOWN_MEMBER_ID',
    ]);
    expect(members.map(({ memberId: id, groupInstanceId }) => ({ memberId: id, groupInstanceId }))).toEqual(request);
    expect(await heartbeat(broker, { group, generationId: 1, memberId })).toBe('UNKNOWN_MEMBER_ID');
    expect(await broker.send(LeaveGroup, 4, { groupId: group, members: [] })).toMatchObject({
      errorCode: 0,
      members: [],
    });
  });
});
