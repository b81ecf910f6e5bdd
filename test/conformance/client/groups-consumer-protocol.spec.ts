import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { LeaveGroup, ConsumerGroupHeartbeat } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { type TestedBroker, kafkaBrokersWith, trunkline } from './brokers.js';
import { GroupFixture, type RecordingMember, waitUntilAssigned } from './groups-fixture.js';

for (const tested of kafkaBrokersWith('consumerGroups')) describeConsumerProtocol(tested);

/** Specs for members of groups in which the broker computes the assignment (KIP-848). */
function describeConsumerProtocol(tested: TestedBroker): void {
  describe(`consumer protocol groups on ${tested.name}`, () => {
    let fixture: GroupFixture;
    const protocol = 'consumer' as const;
    beforeAll(async () => {
      fixture = await GroupFixture.start(tested);
    });
    afterAll(() => fixture?.close());

    it('assigns all partitions to a single member', async () => {
      const topic = await fixture.topic(3);
      const probe = fixture.member({ groupId: fixture.name('lone'), topics: [topic], protocol });
      await waitUntilAssigned([probe], { [topic]: 3 });
      expect(probe.member.generation.generation).toBeGreaterThan(0);
      expect(probe.member.lastError).toBeUndefined();
    });

    it('takes over the partitions of a member that leaves', async () => {
      const topic = await fixture.topic(4);
      const base = { groupId: fixture.name('leave'), topics: [topic], protocol };
      const [first, second] = [fixture.member(base), fixture.member(base)];
      await waitUntilAssigned([first, second], { [topic]: 4 });
      await first.member.close();
      expect(first.names).toEqual([]);
      await waitUntilAssigned([second], { [topic]: 4 });
    });

    it('hands partitions over only after they are released, and keeps reading the rest', async () => {
      const topic = await fixture.topic(2);
      const base = { groupId: fixture.name('revoke'), topics: [topic], protocol };
      let release: () => void = () => {};
      const finished = new Promise<void>((resolve) => (release = resolve));
      const first = fixture.member(base, { onRevoked: () => finished });
      await waitUntilAssigned([first], { [topic]: 2 });
      const second = fixture.member(base);
      await until('a partition is revoked', () => first.events.some((line) => line.startsWith('-')));
      expect(second.names).toEqual([]);
      expect(first.events.filter((line) => line.startsWith('-'))).toHaveLength(1);
      release();
      await waitUntilAssigned([first, second], { [topic]: 2 });
    });

    it('commits with its member epoch and reads the committed offsets', async () => {
      const topic = await fixture.topic(2);
      const probe = fixture.member({ groupId: fixture.name('commit'), topics: [topic], protocol });
      await waitUntilAssigned([probe], { [topic]: 2 });
      await probe.member.commit([{ topic, partition: 1, offset: 42, leaderEpoch: 0, metadata: 'so far' }]);
      const partitions = [
        { topic, partition: 0 },
        { topic, partition: 1 },
      ];
      const expected = [undefined, { topic, partition: 1, offset: 42, leaderEpoch: 0, metadata: 'so far' }];
      expect(await probe.member.committed(partitions)).toEqual(expected);
    });

    it('commits while its epoch changes', async () => {
      const topic = await fixture.topic(6);
      const base = { groupId: fixture.name('epochs'), topics: [topic], protocol };
      const first = fixture.member(base);
      await waitUntilAssigned([first], { [topic]: 6 });
      let offset = 0;
      let isStopped = false;
      const committing = (async () => {
        while (!isStopped) {
          const [partition] = first.member.assigned;
          offset += 1;
          if (partition !== undefined) await first.member.commit([{ ...partition, offset }]);
        }
      })();
      const others = [fixture.member(base), fixture.member(base)];
      const settled = waitUntilAssigned([first, ...others], { [topic]: 6 });
      const outcome = committing.then(
        () => 'never rejected',
        (reason: Error) => reason.message,
      );
      await settled;
      isStopped = true;
      // The partition may be revoked between reading the assignment and committing.
      expect(await outcome).toMatch(/never rejected|was revoked before it was committed/);
      expect(offset).toBeGreaterThan(1);
    });

    it.each(['range', 'uniform'])("uses the broker's %s assignor", async (serverAssignor) => {
      const topic = await fixture.topic(4);
      const base = { groupId: fixture.name(serverAssignor), topics: [topic], protocol, serverAssignor };
      const members = [fixture.member(base), fixture.member(base)];
      // The first member may briefly own every partition, until the broker sees the second.
      await until('each member has half of the partitions', () => members.every(({ owned }) => owned.size === 2));
      await waitUntilAssigned(members, { [topic]: 4 });
    });

    it('fails when the broker does not have its assignor', async () => {
      const topic = await fixture.topic(1);
      const options = { groupId: fixture.name('assignor'), topics: [topic], protocol, serverAssignor: 'nothing' };
      const probe = fixture.member(options);
      await expect(probe.member.ready).rejects.toMatchObject({ code: 'UNSUPPORTED_ASSIGNOR' });
    });

    it('reads the topics that match a broker-side pattern, including ones created later', async () => {
      const prefix = fixture.name('pattern');
      await fixture.topic(2, `${prefix}-a`);
      const probe = fixture.member({ groupId: fixture.name('matching'), pattern: `${prefix}-.*`, protocol });
      await waitUntilAssigned([probe], { [`${prefix}-a`]: 2 });
      await fixture.topic(1, `${prefix}-b`);
      await waitUntilAssigned([probe], { [`${prefix}-a`]: 2, [`${prefix}-b`]: 1 });
    });

    it('fails when the broker cannot parse its pattern', async () => {
      const probe = fixture.member({ groupId: fixture.name('bad'), pattern: '(?<=a)b', protocol });
      await expect(probe.member.ready).rejects.toMatchObject({ code: 'INVALID_REGULAR_EXPRESSION' });
    });

    it('reads partitions that are added to a topic', async () => {
      const topic = await fixture.topic(2);
      const probe = fixture.member({ groupId: fixture.name('growth'), topics: [topic], protocol });
      await waitUntilAssigned([probe], { [topic]: 2 });
      await fixture.addPartitions(topic, 4);
      await waitUntilAssigned([probe], { [topic]: 4 });
    });

    it('loses its partitions when it is removed from the group, then rejoins', async () => {
      const topic = await fixture.topic(2);
      const groupId = fixture.name('out');
      const probe = fixture.member({ groupId, topics: [topic], protocol });
      await waitUntilAssigned([probe], { [topic]: 2 });
      await fixture.client.cluster.request(
        { kind: 'coordinator', type: 'group', key: groupId },
        ConsumerGroupHeartbeat,
        {
          groupId,
          memberId: probe.member.generation.memberId,
          memberEpoch: -1,
        },
      );
      const commit = probe.member.commit([{ topic, partition: 0, offset: 1 }]);
      await expect(commit).rejects.toMatchObject({ code: 'UNKNOWN_MEMBER_ID' });
      expect(probe.events).toContain(`! ${topic}/0`);
      await waitUntilAssigned([probe], { [topic]: 2 });
      expect(probe.member.lastError).toBeUndefined();
    });

    it('keeps the partitions of a static member that restarts', async () => {
      const topic = await fixture.topic(4);
      const base = { groupId: fixture.name('static'), topics: [topic], protocol };
      const other = fixture.member({ ...base, instanceId: 'other' });
      const first = fixture.member({ ...base, instanceId: 'one' });
      // One member may briefly own every partition and then give up half.
      await until(
        'each member has half of the partitions',
        () => [other, first].every(({ owned }) => owned.size === 2),
        60_000,
      );
      await waitUntilAssigned([other, first], { [topic]: 4 });
      const eventsBefore = other.events.length;
      const { names } = first;
      await first.member.close();
      const again = fixture.member({ ...base, instanceId: 'one' });
      await waitUntilAssigned([other, again], { [topic]: 4 });
      expect(again.names).toEqual(names);
      expect(other.events.slice(eventsBefore).filter((line) => line.startsWith('-'))).toEqual([]);
    });

    it('waits for an instance id that another member holds, and reports the error', async () => {
      const topic = await fixture.topic(1);
      const base = { groupId: fixture.name('twice'), topics: [topic], protocol, instanceId: 'one' };
      const first = fixture.member(base);
      await waitUntilAssigned([first], { [topic]: 1 });
      const second = fixture.member(base);
      await until('the error is reported', () => second.member.lastError?.includes('UNRELEASED_INSTANCE_ID'));
      await first.member.close();
      await waitUntilAssigned([second], { [topic]: 1 });
    });

    it('stabilizes when 20 members join at the same time', async () => {
      const topic = await fixture.topic(40);
      const groupId = fixture.name('storm');
      const members: RecordingMember[] = Array.from({ length: 20 }, () =>
        fixture.member({ groupId, topics: [topic], protocol }),
      );
      // The first members may briefly own every partition, until the broker reports the others.
      await until('each member has two partitions', () => members.every(({ owned }) => owned.size === 2), 60_000);
      await waitUntilAssigned(members, { [topic]: 40 });
      expect(members.map(({ owned }) => owned.size)).toEqual(members.map(() => 2));
    });

    it('shares a group with members of the classic protocol', async () => {
      const topic = await fixture.topic(4);
      const base = { groupId: fixture.name('mixed'), topics: [topic] };
      const classic = fixture.member({ ...base, heartbeatMs: 300 });
      await classic.member.ready;
      const modern = fixture.member({ ...base, protocol });
      await waitUntilAssigned([classic, modern], { [topic]: 4 });
      await classic.member.close();
      await waitUntilAssigned([modern], { [topic]: 4 });
    });

    it('is not removed by a classic LeaveGroup request', async () => {
      const topic = await fixture.topic(1);
      const groupId = fixture.name('foreign');
      const probe = fixture.member({ groupId, topics: [topic], protocol });
      await waitUntilAssigned([probe], { [topic]: 1 });
      const { body } = await fixture.client.cluster.request(
        { kind: 'coordinator', type: 'group', key: groupId },
        LeaveGroup,
        { groupId, members: [{ memberId: 'nobody' }] },
      );
      expect(body.members[0]?.errorCode).toBe(25);
      expect(probe.member.state).toBe('stable');
    });
  });
}

describe('the consumer protocol on a broker that has switched it off', () => {
  it('fails with UNSUPPORTED_VERSION', async () => {
    const fixture = await GroupFixture.start({
      ...trunkline,
      start: () => trunkline.start({ 'group.coordinator.rebalance.protocols': 'classic' }),
    });
    const probe = fixture.member({ groupId: fixture.name('old'), topics: ['nothing'], protocol: 'consumer' });
    await expect(probe.member.ready).rejects.toMatchObject({ code: 'UNSUPPORTED_VERSION' });
    await fixture.close();
  });
});
