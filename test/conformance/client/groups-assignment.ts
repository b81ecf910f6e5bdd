import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  type Assignor,
  KafkaClient,
  cooperativeStickyAssignor,
  rangeAssignor,
  roundRobinAssignor,
  stickyAssignor,
} from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import kafkajs from 'kafkajs';
import { type TestedBroker, nodePorts } from './brokers.js';
import { GroupFixture, type RecordingMember, waitUntilAssigned } from './groups-fixture.js';

/** Specs for partition assignment in classic groups. */
export function describeAssignment(tested: TestedBroker): void {
  describe(`assignment in classic groups on ${tested.name}`, () => {
    let fixture: GroupFixture;
    beforeAll(async () => {
      fixture = await GroupFixture.start(tested);
    });
    afterAll(() => fixture?.close());

    it.each([rangeAssignor, roundRobinAssignor, stickyAssignor, cooperativeStickyAssignor])(
      'rebalances with $name as members join and leave',
      async (assignor) => {
        const topic = await fixture.topic(6);
        const options = {
          groupId: fixture.name(assignor.name),
          topics: [topic],
          heartbeatMs: 200,
          assignors: [assignor],
        };
        const members = [fixture.member(options), fixture.member(options)];
        await waitUntilAssigned(members, { [topic]: 6 });
        const third = fixture.member(options);
        await waitUntilAssigned([...members, third], { [topic]: 6 });
        expect(third.owned.size).toBe(2);
        await members[0]!.member.close();
        await waitUntilAssigned([members[1]!, third], { [topic]: 6 });
      },
    );

    it('uses range when it is the only assignor that all members support', async () => {
      const topic = await fixture.topic(4);
      const groupId = fixture.name('agree');
      const base = { groupId, topics: [topic], heartbeatMs: 200 };
      const both = fixture.member({ ...base, assignors: [stickyAssignor, rangeAssignor] });
      const one = fixture.member({ ...base, assignors: [rangeAssignor] });
      await waitUntilAssigned([both, one], { [topic]: 4 });
    });

    it('uses a custom assignor', async () => {
      const topic = await fixture.topic(4);
      const first: Assignor = {
        name: 'all-to-the-first',
        protocol: 'eager',
        assign: (peers, partitionsOf) => {
          const all = Array.from({ length: partitionsOf(topic) }, (_, partition) => ({ topic, partition }));
          return new Map([[peers.map(({ memberId }) => memberId).toSorted()[0]!, all]]);
        },
      };
      const options = { groupId: fixture.name('custom'), topics: [topic], heartbeatMs: 200, assignors: [first] };
      const members = [fixture.member(options), fixture.member(options)];
      await waitUntilAssigned(members, { [topic]: 4 });
      expect(members.map(({ owned }) => owned.size)).toContain(4);
    });

    it('rejects a member that has no assignor in common with the group, and reports the error', async () => {
      const topic = await fixture.topic(1);
      const base = { groupId: fixture.name('inconsistent'), topics: [topic], heartbeatMs: 200 };
      await fixture.member({ ...base, assignors: [rangeAssignor] }).member.ready;
      const other = fixture.member({ ...base, assignors: [stickyAssignor] });
      await until('the error is reported', () => other.member.lastError?.includes('INCONSISTENT_GROUP_PROTOCOL'));
    });

    it('assigns partitions among members with different subscriptions', async () => {
      const [left, right] = [await fixture.topic(3), await fixture.topic(3)];
      const groupId = fixture.name('different');
      const both = fixture.member({ groupId, topics: [left, right], heartbeatMs: 200 });
      const one = fixture.member({ groupId, topics: [right], heartbeatMs: 200 });
      await waitUntilAssigned([both, one], { [left]: 3, [right]: 3 });
      expect(one.owned.size).toBe(3);
    });

    it('reads partitions that are added to a topic', async () => {
      const topic = await fixture.topic(2);
      const groupId = fixture.name('growth');
      const members = [
        fixture.member({ groupId, topics: [topic], heartbeatMs: 200 }),
        fixture.member({ groupId, topics: [topic], heartbeatMs: 200 }),
      ];
      await waitUntilAssigned(members, { [topic]: 2 });
      await fixture.addPartitions(topic, 5);
      await waitUntilAssigned(members, { [topic]: 5 });
    });

    it('reads a topic that is created after the subscription', async () => {
      const name = fixture.name('later');
      const probe = fixture.member({ groupId: fixture.name('early'), topics: [name], heartbeatMs: 200 });
      await probe.member.ready;
      expect(probe.names).toEqual([]);
      await fixture.topic(2, name);
      await waitUntilAssigned([probe], { [name]: 2 });
    });

    it('reads the topics that match a pattern, including ones created later', async () => {
      const prefix = fixture.name('pattern');
      await fixture.topic(2, `${prefix}-a`);
      await fixture.topic(1, `not-${prefix}`);
      const options = {
        groupId: fixture.name('matching'),
        pattern: `${prefix}-.`,
        heartbeatMs: 200,
        patternRefreshMs: 300,
      };
      const members = [fixture.member(options), fixture.member(options)];
      await waitUntilAssigned(members, { [`${prefix}-a`]: 2 });
      await fixture.topic(3, `${prefix}-b`);
      await waitUntilAssigned(members, { [`${prefix}-a`]: 2, [`${prefix}-b`]: 3 });
    });

    it('stabilizes when 20 members join at the same time, and again when half of them leave', async () => {
      const topic = await fixture.topic(40);
      const groupId = fixture.name('storm');
      // The members share three clients, as they would in three processes.
      const clients = [0, 1, 2].map(() => new KafkaClient({ bootstrap: fixture.bootstrap }, nodePorts()));
      const members: RecordingMember[] = Array.from({ length: 20 }, (_, index) =>
        fixture.member({ groupId, topics: [topic], heartbeatMs: 500 }, {}, clients[index % 3]),
      );
      await waitUntilAssigned(members, { [topic]: 40 });
      expect(members.map(({ owned }) => owned.size)).toEqual(members.map(() => 2));
      const [leaving, staying] = [members.slice(0, 10), members.slice(10)];
      await Promise.all(leaving.map(({ member }) => member.close()));
      await waitUntilAssigned(staying, { [topic]: 40 });
      expect(staying.map(({ owned }) => owned.size)).toEqual(staying.map(() => 4));
      await Promise.all(staying.map(({ member }) => member.close()));
      await Promise.all(clients.map((client) => client.close()));
    });

    it('shares a topic with a kafkajs member, whichever member leads', async () => {
      const topic = await fixture.topic(4);
      const groupId = fixture.name('kafkajs');
      const kafka = new kafkajs.Kafka({ brokers: [fixture.bootstrap], logLevel: kafkajs.logLevel.NOTHING });
      const { MemberAssignment, MemberMetadata } = kafkajs.AssignerProtocol;
      const range: kafkajs.PartitionAssigner = ({ cluster }) => ({
        name: 'range',
        version: 0,
        protocol: ({ topics }) => ({
          name: 'range',
          metadata: MemberMetadata.encode({ version: 0, topics, userData: Buffer.alloc(0) }),
        }),
        assign: async ({ members, topics }) => {
          const ids = members.map(({ memberId }) => memberId).toSorted();
          return ids.map((memberId, index) => ({
            memberId,
            memberAssignment: MemberAssignment.encode({
              version: 0,
              assignment: Object.fromEntries(
                topics.map((name) => {
                  const indexes = cluster.findTopicPartitionMetadata(name).map(({ partitionId }) => partitionId);
                  return [name, indexes.toSorted((a, b) => a - b).filter((at) => at % ids.length === index)];
                }),
              ),
              userData: Buffer.alloc(0),
            }),
          }));
        },
      });
      let theirs: string[] = [];
      const consumer = kafka.consumer({
        groupId,
        partitionAssigners: [range],
        heartbeatInterval: 200,
        maxWaitTimeInMs: 200,
      });
      consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
        theirs = Object.entries(payload.memberAssignment).flatMap(([name, indexes]) =>
          indexes.map((index) => `${name}/${index}`),
        );
      });
      const first = fixture.member({ groupId, topics: [topic], heartbeatMs: 200, assignors: [rangeAssignor] });
      await waitUntilAssigned([first], { [topic]: 4 });
      await consumer.connect();
      await consumer.subscribe({ topics: [topic] });
      await consumer.run({ eachMessage: async () => {} });
      const sharedWithThem = (ours: readonly RecordingMember[]): Promise<unknown> =>
        until('every partition has exactly one owner', () => {
          const all = [...theirs, ...ours.flatMap(({ names }) => names)].toSorted();
          return theirs.length > 0 && all.join() === [0, 1, 2, 3].map((index) => `${topic}/${index}`).join();
        });
      await sharedWithThem([first]);
      // Once the first member has left, kafkajs leads and reads our subscriptions.
      const second = fixture.member({ groupId, topics: [topic], heartbeatMs: 200, assignors: [rangeAssignor] });
      await second.member.ready;
      await first.member.close();
      await sharedWithThem([second]);
      await consumer.disconnect();
      await waitUntilAssigned([second], { [topic]: 4 });
    });
  });
}
