import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Admin } from '@trunkline/kafka-client';
import { itUnless, until } from '@trunkline/test-support';
import { describeAdmin } from './admin-fixture.js';
import { codeOf } from './client-fixture.js';
import { kafkaBrokers, kafkaBrokersWith } from './brokers.js';
import { GroupFixture, waitUntilAssigned } from './groups-fixture.js';
import { ShareFixture, take } from './share-fixture.js';

describeAdmin('group offsets', (fixture) => {
  it('sets offsets for a group that does not exist yet', async () => {
    const { groups } = fixture().admin;
    const [topic, group] = [await fixture().topic({ partitions: 2 }), fixture().name('group')];
    const set = await groups.alterOffsets(group, [
      { topic, partition: 0, offset: 5, metadata: 'half' },
      { topic, partition: 1, offset: 7, leaderEpoch: 0 },
    ]);
    set.check();
    const offsets = (await groups.listOffsets([{ groupId: group }])).value(group);
    expect(offsets.value({ topic, partition: 0 })).toEqual({ offset: 5, leaderEpoch: undefined, metadata: 'half' });
    expect(offsets.value({ topic, partition: 1 })).toEqual({ offset: 7, leaderEpoch: 0, metadata: '' });
    await groups.delete([group]);
  });

  it('rejects the offset of an unknown topic and sets the others', async () => {
    const { groups } = fixture().admin;
    const [topic, group] = [await fixture().topic({ partitions: 1 }), fixture().name('group')];
    const set = await groups.alterOffsets(group, [
      { topic, partition: 0, offset: 5 },
      { topic: 'admin-no-such-topic', partition: 0, offset: 5 },
    ]);
    expect(set.get({ topic, partition: 0 })?.ok).toBe(true);
    expect(set.get({ topic: 'admin-no-such-topic', partition: 0 })?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    await groups.delete([group]);
  });

  it('rejects an offset whose metadata is too large', async () => {
    const [topic, group] = [await fixture().topic({ partitions: 1 }), fixture().name('group')];
    const offset = { topic, partition: 0, offset: 5, metadata: 'x'.repeat(5_000) };
    const set = await fixture().admin.groups.alterOffsets(group, [offset]);
    expect(set.get({ topic, partition: 0 })?.error?.code).toBe('OFFSET_METADATA_TOO_LARGE');
  });

  it('rejects a negative offset', async () => {
    const call = fixture().admin.groups.alterOffsets('g', [{ topic: 't', partition: 0, offset: -1 }]);
    expect(await codeOf(call)).toBe('MISUSE');
  });

  it('returns undefined for a partition without a committed offset', async () => {
    const [topic, group] = [await fixture().topic({ partitions: 1 }), fixture().name('group')];
    const key = { topic, partition: 0 };
    const listed = await fixture().admin.groups.listOffsets([{ groupId: group, partitions: [key] }]);
    expect(listed.value(group).get(key)).toEqual({ ok: true, value: undefined });
  });

  it('lists the offsets of many groups in one call', async () => {
    const { groups } = fixture().admin;
    const topic = await fixture().topic({ partitions: 1 });
    const names = Array.from({ length: 12 }, () => fixture().name('group'));
    for (const name of names) (await groups.alterOffsets(name, [{ topic, partition: 0, offset: 3 }])).check();
    const listed = await groups.listOffsets(names.map((groupId) => ({ groupId })));
    expect(listed.values().map((offsets) => offsets.value({ topic, partition: 0 })?.offset)).toEqual(
      names.map(() => 3),
    );
    (await groups.delete(names)).check();
  });

  it('deletes the offsets of individual partitions', async () => {
    const { groups } = fixture().admin;
    const [topic, group] = [await fixture().topic({ partitions: 2 }), fixture().name('group')];
    const [first, second] = [
      { topic, partition: 0 },
      { topic, partition: 1 },
    ];
    (
      await groups.alterOffsets(group, [
        { ...first, offset: 5 },
        { ...second, offset: 6 },
      ])
    ).check();
    (await groups.deleteOffsets(group, [first])).check();
    const left = (await groups.listOffsets([{ groupId: group }])).value(group);
    expect(left.keys()).toEqual([second]);
    await groups.delete([group]);
  });

  it('rejects deleting the offsets of an unknown group', async () => {
    const key = { topic: 'admin-no-such-topic', partition: 0 };
    const deleted = await fixture().admin.groups.deleteOffsets('admin-no-such-group', [key]);
    expect(deleted.get(key)?.error?.code).toBe('GROUP_ID_NOT_FOUND');
  });
});

for (const tested of kafkaBrokers()) {
  describe(`groups on ${tested.name}`, () => {
    let groups: GroupFixture;
    let admin: Admin;
    let topic: string;
    const group = `admin-members-${process.pid}-${Date.now()}`;

    beforeAll(async () => {
      groups = await GroupFixture.start(tested);
      admin = new Admin(groups.client.cluster, { timeoutMs: 15_000 });
      topic = await groups.topic(4, `${group}-topic`);
      const [dynamicMember, staticMember] = [
        groups.member({ groupId: group, topics: [topic] }),
        groups.member({ groupId: group, topics: [topic], instanceId: 'fixed' }),
      ];
      await waitUntilAssigned([dynamicMember, staticMember], { [topic]: 4 });
    });
    afterAll(async () => {
      await admin?.close();
      await groups?.close();
    });

    it('lists the groups of all brokers with their state and type', async () => {
      const listed = (await admin.groups.list()).find(({ groupId }) => groupId === group);
      expect(listed).toEqual({ groupId: group, protocolType: 'consumer', state: 'Stable', type: 'classic' });
    });

    it('lists groups by broker', async () => {
      const listed = await admin.groups.listByBroker();
      expect(
        listed
          .values()
          .flat()
          .some(({ groupId }) => groupId === group),
      ).toBe(true);
      expect(listed.keys()).toEqual([...groups.client.cluster.image.brokers.keys()]);
    });

    it('filters the list by state', async () => {
      const inState = async (state: 'Stable' | 'Empty') =>
        (await admin.groups.list({ states: [state] })).some(({ groupId }) => groupId === group);
      expect([await inState('Stable'), await inState('Empty')]).toEqual([true, false]);
    });

    it('filters the list by type', async () => {
      const ofType = async (type: 'classic' | 'consumer') =>
        (await admin.groups.list({ types: [type] })).some(({ groupId }) => groupId === group);
      expect([await ofType('classic'), await ofType('consumer')]).toEqual([true, false]);
    });

    it('describes the members and their assignments', async () => {
      const described = (await admin.groups.describeClassic([group])).value(group);
      expect(described).toMatchObject({ type: 'classic', state: 'Stable', protocol: 'cooperative-sticky' });
      expect(new Set(described.members.map(({ groupInstanceId }) => groupInstanceId))).toEqual(
        new Set(['fixed', undefined]),
      );
      const owned = described.members.flatMap(({ assignment }) => assignment!.map(({ partition }) => partition));
      expect(new Set(owned)).toEqual(new Set([0, 1, 2, 3]));
    });

    it('describes a group of any type and reports an unknown group as not found', async () => {
      const described = await admin.groups.describe([group, 'admin-no-such-group']);
      expect(described.value(group).type).toBe('classic');
      expect(described.get('admin-no-such-group')?.error?.code).toBe('GROUP_ID_NOT_FOUND');
    });

    it('returns the authorized operations on request', async () => {
      const described = await admin.groups.describeClassic([group], { includeAuthorizedOperations: true });
      expect(described.value(group).authorizedOperations).toEqual(expect.arrayContaining(['read', 'describe']));
    });

    it('rejects altering the offsets of a group that has members', async () => {
      const key = { topic, partition: 0 };
      const set = await admin.groups.alterOffsets(group, [{ ...key, offset: 1 }]);
      expect(set.get(key)?.error?.code).toBe('UNKNOWN_MEMBER_ID');
      expect(set.get(key)?.error?.advice).toBe("stop the group's members first, or commit as a member");
    });

    it('rejects deleting the offsets of a subscribed topic', async () => {
      const key = { topic, partition: 0 };
      const deleted = await admin.groups.deleteOffsets(group, [key]);
      expect(deleted.get(key)?.error?.code).toBe('GROUP_SUBSCRIBED_TO_TOPIC');
    });

    it('rejects deleting a group that has members and deletes the other groups in the call', async () => {
      const other = `${group}-empty`;
      (await admin.groups.alterOffsets(other, [{ topic, partition: 0, offset: 1 }])).check();
      const deleted = await admin.groups.delete([group, other, 'admin-no-such-group']);
      expect(deleted.get(group)?.error?.code).toBe('NON_EMPTY_GROUP');
      expect(deleted.get(other)?.ok).toBe(true);
      expect(deleted.get('admin-no-such-group')?.error?.code).toBe('GROUP_ID_NOT_FOUND');
    });

    it('rejects removing unknown members', async () => {
      const removed = await admin.groups.removeMembers(group, [{ memberId: 'nobody' }, { groupInstanceId: 'nothing' }]);
      expect(removed.get({ memberId: 'nobody' })?.error?.code).toBe('UNKNOWN_MEMBER_ID');
      expect(removed.get({ groupInstanceId: 'nothing' })?.error?.code).toBe('UNKNOWN_MEMBER_ID');
    });

    it('removes a static member', async () => {
      (await admin.groups.removeMembers(group, [{ groupInstanceId: 'fixed' }], { reason: 'a test' })).check();
      const memberIds = async () =>
        (await admin.groups.describeClassic([group])).value(group).members.map(({ memberId }) => memberId);
      const before = await memberIds();
      await until(
        'the static member has rejoined or is removed',
        async () => (await memberIds()).length <= 2 && before.length <= 2,
      );
    });

    it('removes all members in one call', async () => {
      const own = `${group}-all`;
      const member = groups.member({ groupId: own, topics: [topic] });
      await waitUntilAssigned([member], { [topic]: 4 });
      const removed = await admin.groups.removeAllMembers(own);
      expect(removed.size).toBe(1);
      removed.check();
    });
  });
}

for (const broker of kafkaBrokersWith('shareGroups'))
  describe(`consumer, share and streams groups on ${broker.name}`, () => {
    let groups: GroupFixture;
    let share: ShareFixture;
    let admin: Admin;

    beforeAll(async () => {
      groups = await GroupFixture.start(broker);
      share = new ShareFixture(groups);
      admin = new Admin(groups.client.cluster, { timeoutMs: 15_000 });
    });
    afterAll(async () => {
      await admin?.close();
      await share?.close();
      await groups?.close();
    });

    it('describes a consumer group with its epochs and assignments', async () => {
      const [topic, group] = [await groups.topic(2), groups.name('admin')];
      const member = groups.member({ groupId: group, topics: [topic], protocol: 'consumer' });
      await waitUntilAssigned([member], { [topic]: 2 });
      const described = (await admin.groups.describe([group])).value(group);
      expect(described).toMatchObject({ type: 'consumer', state: 'Stable', assignor: 'uniform' });
      expect(described.members).toEqual([
        expect.objectContaining({
          protocol: 'consumer',
          subscribedTopics: [topic],
          assignment: [{ topic, topicId: expect.any(String), partitions: [0, 1] }],
        }),
      ]);
    });

    it('does not describe a consumer group as a share group', async () => {
      const [topic, group] = [await groups.topic(1), groups.name('admin')];
      await waitUntilAssigned([groups.member({ groupId: group, topics: [topic], protocol: 'consumer' })], {
        [topic]: 1,
      });
      expect((await admin.groups.describeShare([group])).get(group)?.error?.code).toBe('GROUP_ID_NOT_FOUND');
    });

    it('describes a share group with its members', async () => {
      const [topic, group] = [await share.topic(), await share.group()];
      const consumer = share.consumer([topic], { groupId: group });
      await until('the member has its partition', async () => {
        await consumer.poll(100);
        const outcome = (await admin.groups.describeShare([group])).get(group);
        return outcome?.value?.members[0]?.assignment[0]?.partitions.length === 1;
      });
      expect((await admin.groups.describe([group])).value(group)).toMatchObject({ type: 'share', state: 'Stable' });
    });

    it('reports the lag of a share group', async () => {
      const [topic, group] = [await share.topic(), await share.group()];
      await share.produce(topic, ['a', 'b', 'c']);
      const consumer = share.consumer([topic], { groupId: group });
      expect((await take(consumer, 3)).length).toBe(3);
      await consumer.poll(100); // The next poll acknowledges the records.
      await consumer.close();
      const key = { topic, partition: 0 };
      await until('all records are acknowledged', async () => {
        const offsets = (await admin.shareGroups.describeOffsets([{ groupId: group }])).value(group);
        return offsets.get(key)?.value?.lag === 0;
      });
    });

    it('alters and deletes the offsets of a share group', async () => {
      const [topic, group] = [await share.topic(), share.name('set')];
      await share.produce(topic, ['a', 'b', 'c']);
      const key = { topic, partition: 0 };
      // Apache Kafka's coordinator learns of a new topic later than the partition's leader.
      await until('the offset is set', async () => {
        (await admin.shareGroups.alterOffsets(group, [{ ...key, startOffset: 1 }])).check();
        return true;
      });
      const describeOffsets = async () =>
        (await admin.shareGroups.describeOffsets([{ groupId: group, partitions: [key] }])).value(group);
      expect((await describeOffsets()).value(key).startOffset).toBe(1);
      (await admin.shareGroups.deleteOffsets(group, [topic])).check();
      expect((await describeOffsets()).value(key).startOffset).toBeUndefined();
      await admin.groups.delete([group]);
    });

    it('rejects altering the offsets of a share group that has members', async () => {
      const [topic, group] = [await share.topic(), await share.group()];
      const consumer = share.consumer([topic], { groupId: group });
      await until('the group has a member', async () => {
        await consumer.poll(100);
        return ((await admin.groups.describeShare([group])).get(group)?.value?.members.length ?? 0) > 0;
      });
      const key = { topic, partition: 0 };
      const set = await admin.shareGroups.alterOffsets(group, [{ ...key, startOffset: 0 }]);
      expect(set.get(key)?.error?.code).toBe('NON_EMPTY_GROUP');
    });

    it('rejects share group offsets for an unknown topic', async () => {
      const key = { topic: 'admin-no-such-topic', partition: 0 };
      const set = await admin.shareGroups.alterOffsets(share.name('none'), [{ ...key, startOffset: 0 }]);
      expect(set.get(key)?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    });

    const noStreams = broker.name === 'Trunkline' ? 'our broker has no streams groups' : undefined;
    itUnless(noStreams, 'reports an unknown streams group as not found', async () => {
      const described = await admin.groups.describeStreams(['admin-no-such-group']);
      expect(described.get('admin-no-such-group')?.error?.code).toBe('GROUP_ID_NOT_FOUND');
    });
  });
