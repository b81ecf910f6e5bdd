import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { type TestedBroker, kafkaBrokers } from './brokers.js';
import { GroupFixture, waitUntilAssigned } from './groups-fixture.js';
import { describeAssignment } from './groups-assignment.js';
import { describeMembership } from './groups-membership.js';

for (const tested of kafkaBrokers()) {
  describeGroups(tested);
  describeAssignment(tested);
  describeMembership(tested);
}

function describeGroups(tested: TestedBroker): void {
  describe(`classic groups on ${tested.name}`, () => {
    let fixture: GroupFixture;
    beforeAll(async () => {
      fixture = await GroupFixture.start(tested);
    });
    afterAll(() => fixture?.close());

    it('assigns all partitions to a single member', async () => {
      const topic = await fixture.topic(3);
      const probe = fixture.member({ groupId: fixture.name('lone'), topics: [topic] });
      await probe.member.ready;
      expect(probe.names).toEqual([`${topic}/0`, `${topic}/1`, `${topic}/2`]);
      expect(probe.member.state).toBe('stable');
      expect(probe.member.generation.generation).toBeGreaterThan(0);
      expect(probe.member.lastError).toBeUndefined();
      await probe.member.close();
      expect(probe.member.state).toBe('closed');
      expect(probe.names).toEqual([]);
    });

    it('rebalances with a second member without revoking the partitions that stay', async () => {
      const topic = await fixture.topic(4);
      const groupId = fixture.name('second');
      const first = fixture.member({ groupId, topics: [topic], heartbeatMs: 200 });
      await first.member.ready;
      const second = fixture.member({ groupId, topics: [topic], heartbeatMs: 200 });
      await waitUntilAssigned([first, second], { [topic]: 4 });
      expect(first.names).toHaveLength(2);
      // Only the two partitions that moved are revoked from the first member and assigned to the second.
      expect(first.events.filter((line) => line.startsWith('-'))).toHaveLength(2);
      expect(first.events.filter((line) => line.startsWith('+'))).toHaveLength(4);
      expect(second.events).toHaveLength(2);
    });

    it('takes over the partitions of a member that leaves', async () => {
      const topic = await fixture.topic(4);
      const groupId = fixture.name('leave');
      const first = fixture.member({ groupId, topics: [topic], heartbeatMs: 200 });
      const second = fixture.member({ groupId, topics: [topic], heartbeatMs: 200 });
      await waitUntilAssigned([first, second], { [topic]: 4 });
      await first.member.close();
      await waitUntilAssigned([second], { [topic]: 4 });
    });

    it('commits offsets and reads them back', async () => {
      const topic = await fixture.topic(2);
      const probe = fixture.member({ groupId: fixture.name('commit'), topics: [topic] });
      await probe.member.ready;
      await probe.member.commit([{ topic, partition: 0, offset: 42, leaderEpoch: 0, metadata: 'so far' }]);
      const committed = await probe.member.committed([
        { topic, partition: 0 },
        { topic, partition: 1 },
      ]);
      expect(committed).toEqual([{ topic, partition: 0, offset: 42, leaderEpoch: 0, metadata: 'so far' }, undefined]);
    });

    it('hands partitions over only after they are released', async () => {
      const topic = await fixture.topic(2);
      const groupId = fixture.name('revoke');
      let release: () => void = () => {};
      const finished = new Promise<void>((resolve) => (release = resolve));
      const first = fixture.member({ groupId, topics: [topic], heartbeatMs: 200 }, { onRevoked: () => finished });
      await first.member.ready;
      const second = fixture.member({ groupId, topics: [topic], heartbeatMs: 200 });
      await until('a partition is revoked', () => first.events.some((line) => line.startsWith('-')));
      await second.member.ready;
      expect(second.names).toEqual([]);
      release();
      await waitUntilAssigned([first, second], { [topic]: 2 });
    });
  });
}
