import { expect, it } from '@jest/globals';
import { ZERO_UUID } from '@trunkline/kernel';
import { describeAdmin, eventually } from './admin-fixture.js';
import { codeOf } from './client-fixture.js';

describeAdmin('topics', (fixture) => {
  it('creates a topic with partitions, replicas and configs', async () => {
    const { admin } = fixture();
    const name = fixture().name('made');
    const created = await admin.topics.create([
      { name, partitions: 3, replicationFactor: 1, configs: { 'retention.ms': '60000' } },
    ]);
    const { partitions, replicationFactor, configs, topicId } = created.value(name);
    expect([partitions, replicationFactor, configs?.get('retention.ms')]).toEqual([3, 1, '60000']);
    expect(topicId).toMatch(/^[\w-]{22}$/);
    (await admin.topics.delete([name])).check();
  });

  it("uses the broker's defaults", async () => {
    const name = await fixture().topic();
    const { partitions } = (await fixture().admin.topics.describe([name])).value(name);
    expect(partitions.length).toBeGreaterThan(0);
  });

  it('follows explicit replica assignments', async () => {
    const { admin } = fixture();
    const { nodeId } = (await admin.cluster.describe()).brokers[0]!;
    const name = await fixture().topic({ assignments: [[nodeId], [nodeId]] });
    const { partitions } = (await admin.topics.describe([name])).value(name);
    expect(partitions.map(({ replicas }) => replicas)).toEqual([[nodeId], [nodeId]]);
  });

  it('creates nothing with validateOnly', async () => {
    const { admin } = fixture();
    const name = fixture().name('checked');
    const checked = await admin.topics.create([{ name, partitions: 2 }], { validateOnly: true });
    expect(checked.get(name)?.ok).toBe(true);
    expect((await admin.topics.list()).some((topic) => topic.name === name)).toBe(false);
  });

  it('rejects an existing topic and creates the others', async () => {
    const { admin } = fixture();
    const existing = await fixture().topic();
    const other = fixture().name('other');
    const created = await admin.topics.create([{ name: existing }, { name: other }]);
    expect(created.get(existing)?.error?.code).toBe('TOPIC_ALREADY_EXISTS');
    expect(created.get(other)?.ok).toBe(true);
    (await admin.topics.delete([other])).check();
  });

  it('rejects an invalid name', async () => {
    const created = await fixture().admin.topics.create([{ name: 'with blanks' }]);
    expect(created.get('with blanks')?.error?.code).toBe('INVALID_TOPIC_EXCEPTION');
  });

  it('rejects more replicas than there are brokers', async () => {
    const name = fixture().name('replicas');
    const created = await fixture().admin.topics.create([{ name, partitions: 1, replicationFactor: 7 }]);
    expect(created.get(name)?.error?.code).toBe('INVALID_REPLICATION_FACTOR');
  });

  it('rejects zero partitions', async () => {
    const name = fixture().name('none');
    const created = await fixture().admin.topics.create([{ name, partitions: 0 }]);
    expect(created.get(name)?.error?.code).toBe('INVALID_PARTITIONS');
  });

  it('rejects an unknown config', async () => {
    const name = fixture().name('config');
    const created = await fixture().admin.topics.create([{ name, configs: { 'retention.years': '1' } }]);
    expect(created.get(name)?.error?.code).toBe('INVALID_CONFIG');
  });

  it('rejects a topic with both a partition count and assignments', async () => {
    const call = fixture().admin.topics.create([{ name: fixture().name('both'), partitions: 1, assignments: [[1]] }]);
    expect(await codeOf(call)).toBe('MISUSE');
  });

  it('rejects the same topic twice in one call', async () => {
    const name = fixture().name('twice');
    expect(
      await codeOf(
        fixture()
          .admin.topics.create([{ name }, { name }])
          .catch((e: unknown) => Promise.reject(e)),
      ),
    ).toBe('MISUSE');
  });

  it('lists topics with their ids', async () => {
    const name = await fixture().topic({ partitions: 2 });
    const { topicId } = (await fixture().admin.topics.describe([name])).value(name);
    const listed = (await fixture().admin.topics.list()).find((topic) => topic.name === name);
    expect(topicId).toEqual(expect.any(String));
    expect(listed).toEqual({ name, topicId, isInternal: false, partitions: 2 });
  });

  it('lists internal topics only on request', async () => {
    const { admin } = fixture();
    await admin.groups.describe([fixture().name('no-group')]); // Creates the offsets topic.
    const listsOffsetsTopic = async (includeInternal: boolean): Promise<boolean> =>
      (await admin.topics.list({ includeInternal })).some(({ name }) => name === '__consumer_offsets');
    expect(await listsOffsetsTopic(false)).toBe(false);
    expect(await listsOffsetsTopic(true)).toBe(true);
  });

  it('describes leaders and replicas', async () => {
    const { admin } = fixture();
    const name = await fixture().topic({ partitions: 2 });
    const { partitions, isInternal } = (await admin.topics.describe([name])).value(name);
    expect(isInternal).toBe(false);
    expect(partitions.map(({ partition }) => partition)).toEqual([0, 1]);
    for (const { leader, leaderEpoch, replicas, isr, offlineReplicas } of partitions) {
      expect(replicas).toEqual([leader]);
      expect(isr).toEqual([leader]);
      expect(offlineReplicas).toEqual([]);
      expect(leaderEpoch).toBeGreaterThanOrEqual(0);
    }
  });

  it('describes topics across several pages', async () => {
    const { admin } = fixture();
    const [many, few] = [await fixture().topic({ partitions: 7 }), await fixture().topic({ partitions: 2 })];
    const described = await admin.topics.describe([few, many], { maxPartitionsPerPage: 3 });
    expect(described.values().map(({ name, partitions }) => [name, partitions.length])).toEqual([
      [few, 2],
      [many, 7],
    ]);
  });

  it('describes a topic by id', async () => {
    const { admin } = fixture();
    const name = await fixture().topic();
    const { topicId } = (await admin.topics.describe([name])).value(name);
    expect((await admin.topics.describeById([topicId!])).value(topicId!).name).toBe(name);
  });

  it('reports an unknown topic id', async () => {
    const { admin } = fixture();
    const id = (ZERO_UUID.slice(0, 20) + 'zQ') as typeof ZERO_UUID;
    expect((await admin.topics.describeById([id])).get(id)?.error?.code).toBe('UNKNOWN_TOPIC_ID');
  });

  it('reports an unknown topic name and describes the others', async () => {
    const { admin } = fixture();
    const name = await fixture().topic();
    const described = await admin.topics.describe([name, 'admin-no-such-topic']);
    expect(described.get('admin-no-such-topic')?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(described.get(name)?.ok).toBe(true);
  });

  it('returns the authorized operations only on request', async () => {
    const { admin } = fixture();
    const name = await fixture().topic();
    expect((await admin.topics.describe([name])).value(name).authorizedOperations).toBeUndefined();
    const detailed = await admin.topics.describe([name], { includeAuthorizedOperations: true });
    expect(detailed.value(name).authorizedOperations).toEqual(
      expect.arrayContaining(['read', 'write', 'alter_configs']),
    );
  });

  it('deletes a topic by name', async () => {
    const { admin } = fixture();
    const name = fixture().name('gone');
    (await admin.topics.create([{ name }])).check();
    (await admin.topics.delete([name])).check();
    await eventually(
      async () => (await admin.topics.describe([name])).get(name)?.error?.code,
      'UNKNOWN_TOPIC_OR_PARTITION',
    );
  });

  it('deletes a topic by id, but not a newer topic with the same name', async () => {
    const { admin } = fixture();
    const name = fixture().name('gone');
    const first = (await admin.topics.create([{ name }])).value(name).topicId!;
    (await admin.topics.deleteById([first])).check();
    (await admin.topics.create([{ name }])).check();
    expect((await admin.topics.deleteById([first])).get(first)?.error?.code).toBe('UNKNOWN_TOPIC_ID');
    (await admin.topics.delete([name])).check();
  });

  it('rejects deleting an unknown topic', async () => {
    const deleted = await fixture().admin.topics.delete(['admin-no-such-topic']);
    expect(deleted.get('admin-no-such-topic')?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('adds partitions', async () => {
    const { admin } = fixture();
    const topic = await fixture().topic({ partitions: 1 });
    (await admin.topics.createPartitions([{ topic, total: 4 }])).check();
    await eventually(async () => (await admin.topics.describe([topic])).value(topic).partitions.length, 4);
  });

  it('adds no partitions with validateOnly', async () => {
    const { admin } = fixture();
    const topic = await fixture().topic({ partitions: 1 });
    (await admin.topics.createPartitions([{ topic, total: 4 }], { validateOnly: true })).check();
    expect((await admin.topics.describe([topic])).value(topic).partitions.length).toBe(1);
  });

  it('rejects reducing the partition count', async () => {
    const topic = await fixture().topic({ partitions: 3 });
    const results = await fixture().admin.topics.createPartitions([{ topic, total: 2 }]);
    expect(results.get(topic)?.error?.code).toBe('INVALID_PARTITIONS');
  });

  it('rejects adding partitions to an unknown topic', async () => {
    const results = await fixture().admin.topics.createPartitions([{ topic: 'admin-no-such-topic', total: 2 }]);
    expect(results.get('admin-no-such-topic')?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('splits the creation and deletion of many topics into several requests', async () => {
    const admin = fixture().newAdmin({ maxItemsPerRequest: 4 });
    const names = Array.from({ length: 10 }, (_, index) => fixture().name(`many-${index}`));
    (await admin.topics.create(names.map((name) => ({ name, partitions: 1 })))).check();
    await eventually(async () => (await admin.topics.describe(names)).failures.length, 0);
    expect((await admin.topics.describe(names)).keys()).toEqual(names);
    (await admin.topics.delete(names)).check();
    await admin.close();
  });
});

describeAdmin('records', (fixture, tested) => {
  it('deletes the records before an offset', async () => {
    const { admin } = fixture();
    const topic = await fixture().topic({ partitions: 1 });
    await fixture().send(topic, ['a', 'b', 'c']);
    const key = { topic, partition: 0 };
    expect((await admin.topics.deleteRecords([{ ...key, before: 2 }])).value(key)).toEqual({ logStartOffset: 2 });
    expect((await admin.offsets.list([{ ...key, at: 'earliest' }])).value(key).offset).toBe(2);
  });

  it('deletes all records', async () => {
    const { admin } = fixture();
    const topic = await fixture().topic({ partitions: 1 });
    await fixture().send(topic, ['a', 'b', 'c']);
    const key = { topic, partition: 0 };
    expect((await admin.topics.deleteRecords([{ ...key, before: 'all' }])).value(key)).toEqual({ logStartOffset: 3 });
  });

  it('rejects deleting beyond the log end and handles the other partitions', async () => {
    const topic = await fixture().topic({ partitions: 2 });
    const deleted = await fixture().admin.topics.deleteRecords([
      { topic, partition: 0, before: 99 },
      { topic, partition: 1, before: 0 },
    ]);
    expect(deleted.get({ topic, partition: 0 })?.error?.code).toBe('OFFSET_OUT_OF_RANGE');
    expect(deleted.value({ topic, partition: 1 })).toEqual({ logStartOffset: 0 });
  });

  it('rejects deleting before a negative offset', async () => {
    const call = fixture().admin.topics.deleteRecords([{ topic: 't', partition: 0, before: -1 }]);
    expect(await codeOf(call)).toBe('MISUSE');
  });

  it('rejects deleting from an unknown partition', async () => {
    const topic = await fixture().topic({ partitions: 1 });
    const deleted = await fixture().admin.topics.deleteRecords([{ topic, partition: 5, before: 'all' }]);
    expect(deleted.get({ topic, partition: 5 })?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('lists the earliest and the latest offset', async () => {
    const topic = await fixture().topic({ partitions: 2 });
    await fixture().send(topic, ['a', 'b', 'c']);
    const key = { topic, partition: 0 };
    const { admin } = fixture();
    expect((await admin.offsets.list([{ ...key, at: 'earliest' }])).value(key).offset).toBe(0);
    expect((await admin.offsets.list([{ ...key, at: 'latest' }])).value(key)).toEqual({
      offset: 3,
      timestampMs: undefined,
      leaderEpoch: expect.any(Number),
    });
  });

  it('finds an offset by timestamp', async () => {
    const topic = await fixture().topic({ partitions: 1 });
    const startMs = Date.now() - 10_000;
    await fixture().send(topic, ['a', 'b', 'c'], [startMs, startMs + 2_000, startMs + 1_000]);
    const key = { topic, partition: 0 };
    const at = { timestampMs: startMs + 1 };
    expect((await fixture().admin.offsets.list([{ ...key, at }])).value(key)).toMatchObject({
      offset: 1,
      timestampMs: startMs + 2_000,
    });
  });

  it('finds no offset for a timestamp after the last record', async () => {
    const topic = await fixture().topic({ partitions: 1 });
    await fixture().send(topic, ['a']);
    const key = { topic, partition: 0 };
    const at = { timestampMs: Date.now() + 1_000_000 };
    expect((await fixture().admin.offsets.list([{ ...key, at }])).value(key).offset).toBeUndefined();
  });

  it('finds the record with the largest timestamp', async () => {
    const topic = await fixture().topic({ partitions: 1 });
    const startMs = Date.now() - 10_000;
    await fixture().send(topic, ['a', 'b', 'c'], [startMs, startMs + 2_000, startMs + 1_000]);
    const key = { topic, partition: 0 };
    expect((await fixture().admin.offsets.list([{ ...key, at: 'max_timestamp' }])).value(key)).toMatchObject({
      offset: 1,
      timestampMs: startMs + 2_000,
    });
  });

  it('rejects listing the offsets of an unknown topic', async () => {
    const key = { topic: 'admin-no-such-topic', partition: 0 };
    const found = await fixture().admin.offsets.list([{ ...key, at: 'latest' }]);
    expect(found.get(key)?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('rejects an unknown offset spec', async () => {
    const call = fixture().admin.offsets.list([{ topic: 't', partition: 0, at: 'newest' as 'latest' }]);
    await expect(call).rejects.toThrow(/\[MISUSE\] the offset spec must be one of .*, got newest/);
  });

  if (tested.has.transactions) {
    it('excludes an open transaction from the latest offset with read_committed', async () => {
      const { admin } = fixture();
      const topic = await fixture().topic({ partitions: 1 });
      await fixture().send(topic, ['a']);
      const producer = fixture().producer({ transactionalId: fixture().name('tx') });
      await producer.initTransactions();
      producer.beginTransaction();
      await producer.send({ topic, partition: 0, value: 'open' });
      const query = [{ topic, partition: 0, at: 'latest' as const }];
      const end = async (isolationLevel: 'read_committed' | 'read_uncommitted') =>
        (await admin.offsets.list(query, { isolationLevel })).values()[0]?.offset;
      expect([await end('read_uncommitted'), await end('read_committed')]).toEqual([2, 1]);
      await producer.abortTransaction();
    });
  }
});
