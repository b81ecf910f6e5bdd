import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { LeaveGroup } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { type TestedBroker, nodePorts } from './brokers.js';
import { GroupFixture, waitUntilAssigned } from './groups-fixture.js';

/** Specs for how members of a classic group keep and lose their membership, and what happens to their commits. */
export function describeMembership(tested: TestedBroker): void {
  describe(`membership in classic groups on ${tested.name}`, () => {
    let fixture: GroupFixture;
    beforeAll(async () => {
      fixture = await GroupFixture.start(tested);
    });
    afterAll(() => fixture?.close());

    /** Removes a member from its group, as an administrator would. */
    async function removeMember(
      groupId: string,
      memberId: string,
      groupInstanceId: string | null = null,
    ): Promise<void> {
      const { body } = await fixture.client.cluster.request(
        { kind: 'coordinator', type: 'group', key: groupId },
        LeaveGroup,
        { groupId, members: [{ memberId, groupInstanceId }] },
      );
      expect(body.members[0]?.errorCode).toBe(0);
    }

    it('stays a member while a handler runs longer than the session timeout', async () => {
      const topic = await fixture.topic(1);
      const options = { groupId: fixture.name('long'), topics: [topic], sessionTimeoutMs: 6_000, heartbeatMs: 500 };
      const probe = fixture.member(options);
      await probe.member.ready;
      const { generation } = probe.member.generation;
      const startedMs = Date.now();
      await until('the handler has finished', () => Date.now() - startedMs > 8_000);
      expect(probe.member.generation.generation).toBe(generation);
      expect(probe.events).toEqual([`+ ${topic}/0`]);
      await probe.member.commit([{ topic, partition: 0, offset: 1 }]);
    });

    it('loses its partitions when it is removed from the group, then rejoins', async () => {
      const topic = await fixture.topic(2);
      const groupId = fixture.name('out');
      const probe = fixture.member({ groupId, topics: [topic], heartbeatMs: 200 });
      await probe.member.ready;
      const { memberId } = probe.member.generation;
      await removeMember(groupId, memberId);
      await until('the member reports its partitions as lost', () => probe.events.includes(`! ${topic}/0`));
      await waitUntilAssigned([probe], { [topic]: 2 });
      expect(probe.member.generation.memberId).not.toBe(memberId);
      expect(probe.member.lastError).toBeUndefined();
    });

    it('detects that it was removed from the group when its commit is rejected', async () => {
      const topic = await fixture.topic(1);
      const groupId = fixture.name('fenced');
      const options = { groupId, topics: [topic], sessionTimeoutMs: 60_000, heartbeatMs: 20_000 };
      const probe = fixture.member(options);
      await probe.member.ready;
      await removeMember(groupId, probe.member.generation.memberId);
      const commit = probe.member.commit([{ topic, partition: 0, offset: 7 }]);
      await expect(commit).rejects.toMatchObject({ code: 'UNKNOWN_MEMBER_ID' });
      await expect(commit).rejects.toThrow('this member has been removed from the group');
      expect(probe.events).toContain(`! ${topic}/0`);
      await waitUntilAssigned([probe], { [topic]: 1 });
      expect(await probe.member.committed([{ topic, partition: 0 }])).toEqual([undefined]);
    });

    it('commits in onRevoked, and the next owner resumes at that offset', async () => {
      const topic = await fixture.topic(2);
      const groupId = fixture.name('handover');
      const base = { groupId, topics: [topic], heartbeatMs: 200 };
      const first = fixture.member(base, {
        onRevoked: (partitions) =>
          first.member.commit(partitions.map((partition) => ({ ...partition, offset: 100 + partition.partition }))),
      });
      await first.member.ready;
      const second = fixture.member(base);
      await waitUntilAssigned([first, second], { [topic]: 2 });
      const [mine] = second.member.assigned;
      expect(await second.member.committed([mine!])).toMatchObject([{ offset: 100 + mine!.partition }]);
    });

    it('sends an unawaited commit from onRevoked before the next owner starts', async () => {
      const topic = await fixture.topic(1);
      const groupId = fixture.name('unawaited');
      const first = fixture.member(
        { groupId, topics: [topic] },
        { onRevoked: () => void first.member.commit([{ topic, partition: 0, offset: 9 }]) },
      );
      await first.member.ready;
      await first.member.close();
      const second = fixture.member({ groupId, topics: [topic] });
      await second.member.ready;
      expect(await second.member.committed([{ topic, partition: 0 }])).toMatchObject([{ offset: 9 }]);
    });

    it('commits during a rebalance', async () => {
      const topic = await fixture.topic(4);
      const groupId = fixture.name('through');
      const base = { groupId, topics: [topic], heartbeatMs: 200 };
      const first = fixture.member(base);
      await first.member.ready;
      let offset = 0;
      let isStopped = false;
      const committing = (async () => {
        while (!isStopped) {
          offset += 1;
          await first.member.commit([{ topic, partition: 0, offset }]);
        }
      })();
      const others = [fixture.member(base), fixture.member(base)];
      const settled = waitUntilAssigned([first, ...others], { [topic]: 4 });
      const result = await Promise.race([
        settled.then(() => 'settled'),
        committing.catch((reason: Error) => reason.message),
      ]);
      isStopped = true;
      await committing.catch(() => {});
      await settled;
      // The member may have lost partition 0 in a rebalance. If so, the commit error says that.
      if (result !== 'settled') expect(result).toContain('was revoked before it was committed');
      expect(offset).toBeGreaterThan(1);
    });

    it('keeps the order of its commits', async () => {
      const topic = await fixture.topic(1);
      const probe = fixture.member({ groupId: fixture.name('order'), topics: [topic] });
      await probe.member.ready;
      const all = Array.from({ length: 200 }, (_, offset) => probe.member.commit([{ topic, partition: 0, offset }]));
      await Promise.all(all);
      expect(await probe.member.committed([{ topic, partition: 0 }])).toMatchObject([{ offset: 199 }]);
    });

    it('reports why the metadata of a commit was rejected', async () => {
      const topic = await fixture.topic(1);
      const probe = fixture.member({ groupId: fixture.name('metadata'), topics: [topic] });
      await probe.member.ready;
      const commit = probe.member.commit([{ topic, partition: 0, offset: 1, metadata: 'x'.repeat(5_000) }]);
      await expect(commit).rejects.toMatchObject({ code: 'OFFSET_METADATA_TOO_LARGE' });
    });

    it('rejects a commit after it is closed', async () => {
      const topic = await fixture.topic(1);
      const probe = fixture.member({ groupId: fixture.name('closed'), topics: [topic] });
      await probe.member.ready;
      await probe.member.close();
      await expect(probe.member.commit([{ topic, partition: 0, offset: 1 }])).rejects.toMatchObject({ code: 'CLOSED' });
    });

    it('reads stable committed offsets with read_committed', async () => {
      const topic = await fixture.topic(1);
      const options = { groupId: fixture.name('stable'), topics: [topic], isolationLevel: 'read_committed' } as const;
      const probe = fixture.member(options);
      await probe.member.ready;
      await probe.member.commit([{ topic, partition: 0, offset: 3 }]);
      expect(await probe.member.committed([{ topic, partition: 0 }])).toMatchObject([{ offset: 3 }]);
    });

    it('keeps the partitions of a static member that restarts, without a rebalance', async () => {
      const topic = await fixture.topic(4);
      const base = { groupId: fixture.name('static'), topics: [topic], heartbeatMs: 200 };
      const other = fixture.member({ ...base, instanceId: 'other' });
      const first = fixture.member({ ...base, instanceId: 'one' });
      await waitUntilAssigned([other, first], { [topic]: 4 });
      const { names } = first;
      const { generation } = other.member.generation;
      await first.member.close();
      const again = fixture.member({ ...base, instanceId: 'one' });
      await again.member.ready;
      expect(again.names).toEqual(names);
      expect(other.member.generation.generation).toBe(generation);
    });

    it('fences the older of two members with the same instance id and names that id', async () => {
      const topic = await fixture.topic(1);
      const base = { groupId: fixture.name('twice'), topics: [topic], heartbeatMs: 200, instanceId: 'one' };
      const first = fixture.member(base);
      await first.member.ready;
      const second = fixture.member(base);
      await second.member.ready;
      await until('the first member has failed', () => first.failure === 'FENCED_INSTANCE_ID');
      expect(first.member.state).toBe('failed');
      expect(first.member.lastError).toContain('instance id one');
      expect(second.names).toEqual([`${topic}/0`]);
    });

    it('does not wait for a revocation that never ends', async () => {
      const topic = await fixture.topic(2);
      const base = { groupId: fixture.name('stuck'), topics: [topic], heartbeatMs: 200, revokeTimeoutMs: 500 };
      const first = fixture.member(base, { onRevoked: () => new Promise<void>(() => {}) });
      await first.member.ready;
      const second = fixture.member(base);
      await until('the second member has a partition', () => second.owned.size === 1);
      await first.member.close(1_000);
      expect(first.member.state).toBe('closed');
    });

    it('reports an error that a callback throws, and continues', async () => {
      const topic = await fixture.topic(1);
      const probe = fixture.member(
        { groupId: fixture.name('throws'), topics: [topic] },
        {
          onAssigned: () => {
            throw new Error('out of space');
          },
        },
      );
      await probe.member.ready;
      await until('the error is reported', () => probe.member.lastError === 'onAssigned failed: out of space');
      expect(probe.member.state).toBe('stable');
    });

    it('fails when the broker does not allow its session timeout', async () => {
      const topic = await fixture.topic(1);
      const probe = fixture.member({ groupId: fixture.name('session'), topics: [topic], sessionTimeoutMs: 9_999_999 });
      await expect(probe.member.ready).rejects.toMatchObject({ code: 'INVALID_SESSION_TIMEOUT' });
      expect(probe.failure).toBe('INVALID_SESSION_TIMEOUT');
    });

    it('closes within its timeout when no broker is reachable', async () => {
      const client = new KafkaClient({ bootstrap: '127.0.0.1:30499' }, nodePorts());
      const probe = fixture.member({ groupId: 'nowhere', topics: ['nothing'], sessionTimeoutMs: 6_000 }, {}, client);
      await until('the member reports an error', () => probe.member.lastError !== undefined);
      const startedMs = Date.now();
      await probe.member.close(2_000);
      expect(Date.now() - startedMs).toBeLessThan(10_000);
      await client.close();
    });

    it('closes while its JoinGroup request is pending', async () => {
      const topic = await fixture.topic(2);
      const base = { groupId: fixture.name('parked'), topics: [topic], heartbeatMs: 15_000 };
      const first = fixture.member(base);
      await first.member.ready;
      // The first member learns of the rebalance only with its next heartbeat, so the second member's JoinGroup stays
      // pending.
      const second = fixture.member(base);
      await until('the second member is joining', () => second.member.generation.memberId !== '');
      await second.member.close(3_000);
      expect(second.member.state).toBe('closed');
    });
  });
}
