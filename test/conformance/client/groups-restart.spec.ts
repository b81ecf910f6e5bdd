import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { type RestartableBroker, type TestedBroker, kafkaBrokers } from './brokers.js';
import { GroupFixture, waitUntilAssigned } from './groups-fixture.js';

for (const tested of kafkaBrokers())
  describeRestarts(tested, tested.has.consumerGroups ? ['classic', 'consumer'] : ['classic']);

/** Specs for group members whose coordinator is unavailable. */
function describeRestarts(tested: TestedBroker, protocols: readonly ('classic' | 'consumer')[]): void {
  describe(`a coordinator restart on ${tested.name}`, () => {
    let node: RestartableBroker;
    let fixture: GroupFixture;
    beforeAll(async () => {
      node = await tested.startRestartable();
      fixture = new GroupFixture(node);
    });
    afterAll(() => fixture?.close());

    it.each(protocols)('leaves the assignments of a %s group unchanged', async (protocol) => {
      const topic = await fixture.topic(4);
      const base = { groupId: fixture.name('stays'), topics: [topic], protocol, ...fastHeartbeat(protocol) };
      const members = [fixture.member(base), fixture.member(base)];
      await until('each member has two partitions', () =>
        members.every(({ owned, member }) => owned.size === 2 && member.state === 'stable'),
      );
      const before = members.map(({ events }) => events.length);
      await node.kill();
      await until('the members report an error', () => members.every(({ member }) => member.lastError !== undefined));
      await node.start();
      await until('the members are stable again', () =>
        members.every(({ member }) => member.lastError === undefined && member.state === 'stable'),
      );
      await waitUntilAssigned(members, { [topic]: 4 });
      expect(members.map(({ events }) => events.length)).toEqual(before);
    });

    it.each(protocols)('accepts a commit that a %s group made during the outage', async (protocol) => {
      const topic = await fixture.topic(1);
      const probe = fixture.member({
        groupId: fixture.name('commit'),
        topics: [topic],
        protocol,
        ...fastHeartbeat(protocol),
      });
      await waitUntilAssigned([probe], { [topic]: 1 });
      await node.kill();
      const commit = probe.member.commit([{ topic, partition: 0, offset: 5 }]);
      await node.start();
      await commit;
      expect(await probe.member.committed([{ topic, partition: 0 }])).toMatchObject([{ offset: 5 }]);
    });

    // This waits for the client's own timeout, so one broker is enough for the consumer protocol.
    it.each(protocols.filter((protocol) => protocol === 'classic' || tested.name !== 'Trunkline'))(
      'makes a member of a %s group lose and regain its partitions if it outlasts the session timeout',
      async (protocol) => {
        const topic = await fixture.topic(2);
        const options = { groupId: fixture.name('lapse'), topics: [topic], protocol, sessionTimeoutMs: 6_000 };
        const probe = fixture.member({ ...options, ...fastHeartbeat(protocol) });
        await waitUntilAssigned([probe], { [topic]: 2 });
        await node.kill();
        await until('the member reports its partitions as lost', () => probe.events.includes(`! ${topic}/0`), 30_000);
        expect(probe.names).toEqual([]);
        expect(probe.member.lastError).toContain('no response from the coordinator');
        await expect(probe.member.commit([{ topic, partition: 0, offset: 1 }])).rejects.toMatchObject({
          code: 'ILLEGAL_GENERATION',
        });
        await node.start();
        await waitUntilAssigned([probe], { [topic]: 2 });
        expect(probe.member.lastError).toBeUndefined();
      },
    );
  });
}

function fastHeartbeat(protocol: string): { heartbeatMs?: number } {
  return protocol === 'classic' ? { heartbeatMs: 300 } : {};
}
