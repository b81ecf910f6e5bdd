import { expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { describeAdmin } from './admin-fixture.js';
import { codeOf } from './client-fixture.js';
import { itSinceKafka4, kafkaBrokersWith } from './brokers.js';

describeAdmin('producers', (fixture) => {
  it('describes each producer with its last write', async () => {
    const topic = await fixture().topic({ partitions: 1 });
    const key = { topic, partition: 0 };
    await fixture().send(topic, ['a', 'b']);
    const [producer] = (await fixture().admin.transactions.describeProducers([key])).value(key);
    expect(producer).toMatchObject({ producerEpoch: 0, lastSequence: 1, openSince: undefined });
    expect(typeof producer!.producerId).toBe('bigint');
    expect(producer!.lastTimestampMs).toBeGreaterThan(Date.now() - 60_000);
  });

  it('sends the request to the named broker', async () => {
    const key = { topic: await fixture().topic({ partitions: 1 }), partition: 0 };
    const { nodeId } = (await fixture().admin.cluster.describe()).brokers[0]!;
    const described = await fixture().admin.transactions.describeProducers([key], { nodeId });
    expect(described.value(key)).toEqual([]);
  });

  it('reports an unknown partition and describes the others', async () => {
    const key = { topic: await fixture().topic({ partitions: 1 }), partition: 0 };
    const unknown = { topic: 'admin-no-such-topic', partition: 0 };
    const described = await fixture().admin.transactions.describeProducers([key, unknown]);
    expect(described.get(key)?.ok).toBe(true);
    expect(described.get(unknown)?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });
});

describeAdmin(
  'transactions',
  (fixture, tested) => {
    async function open(label: string) {
      const topic = await fixture().topic({ partitions: 1 });
      const transactionalId = fixture().name(label);
      const producer = fixture().producer({ transactionalId });
      await producer.initTransactions();
      producer.beginTransaction();
      await producer.send({ topic, partition: 0, value: 'open' });
      return { topic, transactionalId, producer, key: { topic, partition: 0 } };
    }

    it('lists open transactions', async () => {
      const { transactionalId, producer } = await open('listed');
      const { transactions } = fixture().admin;
      const listed = (await transactions.list()).find((one) => one.transactionalId === transactionalId)!;
      expect(listed.state).toBe('Ongoing');
      const ofProducer = await transactions.list({ producerIds: [listed.producerId] });
      expect(ofProducer.map((one) => one.transactionalId)).toEqual([transactionalId]);
      await producer.abortTransaction();
    });

    itSinceKafka4(tested, 'filters the list by state, id pattern and age', async () => {
      const { transactionalId, producer } = await open('filtered');
      const { transactions } = fixture().admin;
      const has = async (options: Parameters<typeof transactions.list>[0]): Promise<boolean> =>
        (await transactions.list(options)).some((one) => one.transactionalId === transactionalId);
      expect(await has({ states: ['Ongoing'] })).toBe(true);
      expect(await has({ states: ['CompleteCommit'] })).toBe(false);
      expect(await has({ idPattern: `${transactionalId.slice(0, -1)}.` })).toBe(true);
      expect(await has({ idPattern: 'admin-no-such.*' })).toBe(false);
      expect(await has({ openForMs: 3_600_000 })).toBe(false);
      await producer.abortTransaction();
    });

    itSinceKafka4(tested, 'rejects an invalid id pattern', async () => {
      expect(await codeOf(fixture().admin.transactions.list({ idPattern: '(' }))).toBe('INVALID_REGULAR_EXPRESSION');
    });

    it('describes a transaction with its partitions', async () => {
      const { transactionalId, producer, key } = await open('described');
      const described = (await fixture().admin.transactions.describe([transactionalId])).value(transactionalId);
      expect(described).toMatchObject({ state: 'Ongoing', partitions: [key], timeoutMs: expect.any(Number) });
      expect(described.startedMs).toBeGreaterThan(Date.now() - 60_000);
      await producer.commitTransaction();
      await until('the transaction is committed', async () => {
        const { state, startedMs } = (await fixture().admin.transactions.describe([transactionalId])).values()[0]!;
        return state === 'CompleteCommit' && startedMs !== undefined;
      });
    });

    it('reports an unknown transactional id and describes the others', async () => {
      const { transactionalId, producer } = await open('among');
      const described = await fixture().admin.transactions.describe([transactionalId, 'admin-no-such-id']);
      expect(described.get('admin-no-such-id')?.error?.code).toBe('TRANSACTIONAL_ID_NOT_FOUND');
      expect(described.get(transactionalId)?.ok).toBe(true);
      await producer.abortTransaction();
    });

    it('shows an open transaction in the producer state of its partition', async () => {
      const { key, producer } = await open('shown');
      const [described] = (await fixture().admin.transactions.describeProducers([key])).value(key);
      expect(described?.openSince).toBe(0);
      await producer.abortTransaction();
    });

    it('aborts a hanging transaction in its partition', async () => {
      const { transactions } = fixture().admin;
      const { key, transactionalId } = await open('hanging');
      const [hanging] = (await transactions.describeProducers([key])).value(key);
      await transactions.abort({ ...key, ...hanging! });
      const [ended] = (await transactions.describeProducers([key])).value(key);
      expect(ended?.openSince).toBeUndefined();
      (await transactions.fenceProducers([transactionalId])).check();
    });

    it('rejects aborting a transaction in an unknown partition', async () => {
      const hanging = { producerId: 1n, producerEpoch: 0, coordinatorEpoch: 0 };
      const call = fixture().admin.transactions.abort({ topic: 'admin-no-such-topic', partition: 0, ...hanging });
      expect(await codeOf(call)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    });

    it('fences a producer so that it cannot continue', async () => {
      const { transactions } = fixture().admin;
      const { transactionalId, producer, key } = await open('fenced');
      const before = (await transactions.describe([transactionalId])).value(transactionalId);
      const fenced = (await transactions.fenceProducers([transactionalId])).value(transactionalId);
      expect(fenced.producerId).toBe(before.producerId);
      expect(fenced.producerEpoch).toBeGreaterThan(before.producerEpoch);
      expect(await codeOf(producer.commitTransaction())).toMatch(/PRODUCER_FENCED|INVALID_PRODUCER_EPOCH/);
      const [ended] = (await transactions.describeProducers([key])).value(key);
      expect(ended?.openSince).toBeUndefined();
    });

    it('fences a transactional id that is not in use yet', async () => {
      const id = fixture().name('new');
      expect((await fixture().admin.transactions.fenceProducers([id])).value(id).producerEpoch).toBe(0);
    });

    it('withholds stable offsets while a transaction that commits them is open', async () => {
      const { groups } = fixture().admin;
      const { topic, producer, key } = await open('offsets');
      const groupId = fixture().name('group');
      await producer.sendOffsetsToTransaction([{ ...key, offset: 1 }], { groupId });
      const list = (timeoutMs: number) =>
        groups.listOffsets([{ groupId, partitions: [key] }], { requireStable: true, timeoutMs });
      expect((await list(3_000)).get(groupId)?.error?.code).toBe('UNSTABLE_OFFSET_COMMIT');
      const listed = list(10_000);
      await producer.commitTransaction();
      expect((await listed).value(groupId).value({ topic, partition: 0 })?.offset).toBe(1);
      await groups.delete([groupId]);
    });
  },
  kafkaBrokersWith('transactions'),
);
