import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { KafkaClient, type Producer, type ProducerOptions } from '@trunkline/kafka-client';
import { OffsetFetch } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { itSinceKafka4, kafkaBrokersWith, nodePorts } from './brokers.js';
import { codeOf } from './client-fixture.js';
import { ProducerFixture } from './producer-fixture.js';
import { RecordingNetwork } from './recording-network.js';

for (const tested of kafkaBrokersWith('transactions'))
  describe(`transactions with ${tested.name}`, () => {
    let fixture: ProducerFixture;
    beforeAll(async () => {
      fixture = await ProducerFixture.start(tested);
    });
    afterAll(() => fixture?.close());

    async function transactional(options: ProducerOptions = {}): Promise<Producer> {
      const producer = fixture.producer({ transactionalId: fixture.name('txn'), ...options });
      await producer.initTransactions();
      return producer;
    }

    async function committedValues(topic: string, partition = 0): Promise<(string | null)[]> {
      return (await fixture.records(topic, partition, 1)).map(({ value }) => value);
    }

    async function expectCommitted(topic: string, values: readonly string[], partition = 0): Promise<void> {
      await until(
        'the committed records are visible',
        async () => (await committedValues(topic, partition)).length >= values.length,
      );
      expect(await committedValues(topic, partition)).toEqual(values);
    }

    it('makes committed records visible to read_committed consumers', async () => {
      const topic = await fixture.topic();
      const producer = await transactional();
      producer.beginTransaction();
      await producer.send({ topic, value: 'a' });
      await producer.send({ topic, value: 'b' });
      await producer.commitTransaction();
      await expectCommitted(topic, ['a', 'b']);
    });

    it('ends an aborted and a committed transaction with one marker each', async () => {
      const topic = await fixture.topic();
      const producer = await transactional();
      producer.beginTransaction();
      await producer.send({ topic, value: 'gone' });
      await producer.abortTransaction();
      producer.beginTransaction();
      await producer.send({ topic, value: 'stays' });
      await producer.commitTransaction();
      await until(
        'both transactions and their markers are visible',
        async () => (await fixture.batches(topic, 0, 1)).length === 4,
      );
      const batches = await fixture.batches(topic, 0, 1);
      expect(batches.map(({ isControl }) => isControl)).toEqual([false, true, false, true]);
      expect(batches.every(({ isTransactional }) => isTransactional)).toBe(true);
    });

    it('commits many transactions in a row, each with many partitions', async () => {
      const topic = await fixture.topic(3);
      const producer = await transactional();
      for (let round = 0; round < 5; round++) {
        producer.beginTransaction();
        const sent = [0, 1, 2].map((partition) => producer.send({ topic, partition, value: `${round}` }));
        await producer.commitTransaction();
        await Promise.all(sent);
      }
      for (const partition of [0, 1, 2]) await expectCommitted(topic, ['0', '1', '2', '3', '4'], partition);
    });

    it('commits sends that were not awaited', async () => {
      const topic = await fixture.topic();
      const producer = await transactional();
      producer.beginTransaction();
      const sent = Array.from({ length: 50 }, (_, n) => producer.send({ topic, value: `${n}` }));
      await producer.commitTransaction();
      expect(await Promise.all(sent)).toHaveLength(50);
      await expectCommitted(
        topic,
        Array.from({ length: 50 }, (_, n) => `${n}`),
      );
    });

    itSinceKafka4(
      tested,
      'bumps the epoch after each transaction when the cluster has transaction version 2',
      async () => {
        const topic = await fixture.topic();
        const producer = await transactional();
        for (let round = 0; round < 3; round++) {
          producer.beginTransaction();
          await producer.send({ topic, value: `${round}` });
          await producer.commitTransaction();
        }
        const batches = (await fixture.batches(topic)).filter(({ isControl }) => !isControl);
        const [first] = batches;
        expect(batches.map(({ producerEpoch }) => producerEpoch - first!.producerEpoch)).toEqual([0, 1, 2]);
        expect(batches.map(({ baseSequence }) => baseSequence)).toEqual([0, 0, 0]);
      },
    );

    it('ends an empty transaction without sending a request', async () => {
      const topic = await fixture.topic();
      const network = new RecordingNetwork();
      const client = new KafkaClient({ bootstrap: fixture.bootstrap }, nodePorts({ network }));
      try {
        const producer = client.producer({ transactionalId: fixture.name('txn') });
        await producer.initTransactions();
        expect(network.takeRequests()).toContain('InitProducerId');

        producer.beginTransaction();
        await producer.commitTransaction();
        producer.beginTransaction();
        await producer.abortTransaction();
        producer.beginTransaction();
        await producer.commitTransaction();
        expect(network.takeRequests()).toEqual([]);

        producer.beginTransaction();
        await producer.send({ topic, value: 'a' });
        await producer.commitTransaction();
        expect(network.takeRequests()).toContain('EndTxn');
        await expectCommitted(topic, ['a']);
      } finally {
        await client.close();
      }
    });

    it("commits a group's offsets together with the records", async () => {
      const topic = await fixture.topic();
      const groupId = fixture.name('group');
      const producer = await transactional();
      producer.beginTransaction();
      await producer.send({ topic, value: 'a' });
      await producer.sendOffsetsToTransaction([{ topic, partition: 0, offset: 42, metadata: 'm' }], groupId);
      await producer.commitTransaction();
      await until('the offset is committed', async () => (await offsetOf(groupId, topic)) === 42);
    });

    it('discards the offsets of an aborted transaction', async () => {
      const topic = await fixture.topic();
      const groupId = fixture.name('group');
      const producer = await transactional();
      producer.beginTransaction();
      await producer.sendOffsetsToTransaction([{ topic, partition: 0, offset: 7 }], groupId);
      await producer.commitTransaction();
      producer.beginTransaction();
      await producer.sendOffsetsToTransaction([{ topic, partition: 0, offset: 99 }], groupId);
      await producer.abortTransaction();
      await until('the earlier offset is still committed', async () => (await offsetOf(groupId, topic)) === 7);
    });

    it('rejects offsets from a client that is not a member of the group', async () => {
      const topic = await fixture.topic();
      const producer = await transactional();
      producer.beginTransaction();
      const group = { groupId: fixture.name('group'), memberId: 'nobody', generationId: 3 };
      const code = await codeOf(producer.sendOffsetsToTransaction([{ topic, partition: 0, offset: 1 }], group));
      expect(['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION']).toContain(code);
      expect(await codeOf(producer.commitTransaction())).toBe(code);
      await producer.abortTransaction();
      producer.beginTransaction();
      await producer.send({ topic, value: 'works again' });
      await producer.commitTransaction();
    });

    it('fences the older producer of a transactional id', async () => {
      const topic = await fixture.topic();
      const transactionalId = fixture.name('txn');
      const older = await transactional({ transactionalId });
      older.beginTransaction();
      await older.send({ topic, value: 'older' });
      const newer = await transactional({ transactionalId });
      expect(['INVALID_PRODUCER_EPOCH', 'PRODUCER_FENCED']).toContain(
        await codeOf(older.send({ topic, value: 'too late' })),
      );
      expect(await codeOf(older.abortTransaction())).toBe('PRODUCER_FENCED');
      expect(() => older.beginTransaction()).toThrow('has failed permanently');
      newer.beginTransaction();
      await newer.send({ topic, value: 'newer' });
      await newer.commitTransaction();
      await until(
        'both transactions and their markers are visible',
        async () => (await fixture.batches(topic, 0, 1)).length === 4,
      );
    });

    it('rejects the commit of a fenced producer', async () => {
      const topic = await fixture.topic();
      const transactionalId = fixture.name('txn');
      const older = await transactional({ transactionalId });
      older.beginTransaction();
      await older.send({ topic, value: 'older' });
      await transactional({ transactionalId });
      expect(await codeOf(older.commitTransaction())).toBe('PRODUCER_FENCED');
    });

    it('rejects a commit after a failed send, and continues after an abort', async () => {
      const topic = await fixture.topicWith({ 'max.message.bytes': '1000' });
      const producer = await transactional();
      producer.beginTransaction();
      await producer.send({ topic, value: 'fits' });
      expect(await codeOf(producer.send({ topic, value: 'x'.repeat(2_000) }))).toBe('MESSAGE_TOO_LARGE');
      await expect(producer.commitTransaction()).rejects.toThrow('call abortTransaction()');
      await producer.abortTransaction();
      producer.beginTransaction();
      await producer.send({ topic, value: 'again' });
      await producer.commitTransaction();
      await until(
        'both transactions and their markers are visible',
        async () => (await fixture.batches(topic, 0, 1)).length === 4,
      );
    });

    it('rejects unawaited sends when the transaction is aborted', async () => {
      const topic = await fixture.topic();
      const producer = await transactional();
      producer.beginTransaction();
      const sent = Array.from({ length: 10 }, () => codeOf(producer.send({ topic, value: 'x' })));
      await producer.abortTransaction();
      expect(new Set(await Promise.all(sent))).toEqual(new Set(['ABORTED']));
      producer.beginTransaction();
      await producer.send({ topic, value: 'y' });
      await producer.commitTransaction();
    });

    it('commits when the transaction callback resolves and aborts when it throws', async () => {
      const topic = await fixture.topic();
      const producer = await transactional();
      const sent = await producer.transaction((open) => open.send({ topic, value: 'done' }));
      expect(sent.offset).toBe(0);
      const failed = producer.transaction(async (open) => {
        await open.send({ topic, value: 'undone' });
        throw new Error('callback failed');
      });
      await expect(failed).rejects.toThrow('callback failed');
      await expect(producer.transaction(async () => 3)).resolves.toBe(3);
    });

    it('explains the error when methods are called in the wrong order', async () => {
      const topic = await fixture.topic();
      const early = fixture.producer({ transactionalId: fixture.name('txn') });
      expect(() => early.beginTransaction()).toThrow('await initTransactions() first');
      await expect(early.send({ topic, value: 'x' })).rejects.toThrow('await initTransactions() first');
      await early.initTransactions();
      await expect(early.initTransactions()).rejects.toThrow('call beginTransaction() first');
      await expect(early.send({ topic, value: 'x' })).rejects.toThrow('call beginTransaction() first');
      await expect(early.commitTransaction()).rejects.toThrow('no transaction is open');
      await expect(early.abortTransaction()).rejects.toThrow('no transaction is open');
      early.beginTransaction();
      expect(() => early.beginTransaction()).toThrow('a transaction is open');
      await early.abortTransaction();
    });

    it('requires a transactional id', async () => {
      const plain = fixture.producer();
      expect(() => plain.beginTransaction()).toThrow('set the producer option transactionalId');
      await expect(plain.initTransactions()).rejects.toThrow('[MISUSE]');
    });

    it('rejects a transaction timeout that the broker does not allow', async () => {
      const producer = fixture.producer({ transactionalId: fixture.name('txn'), transactionTimeoutMs: 2_000_000_000 });
      expect(await codeOf(producer.initTransactions())).toBe('INVALID_TRANSACTION_TIMEOUT');
    });

    it('aborts an open transaction on close', async () => {
      const topic = await fixture.topic();
      const producer = await transactional();
      producer.beginTransaction();
      await producer.send({ topic, value: 'open' });
      await producer.close();
      await until('the abort marker is visible', async () => (await fixture.batches(topic, 0, 1)).length === 2);
      expect((await fixture.batches(topic, 0, 1)).map(({ isControl }) => isControl)).toEqual([false, true]);
    });

    it('does not add untouched partitions to the transaction', async () => {
      const topic = await fixture.topic(2);
      const producer = await transactional();
      producer.beginTransaction();
      await producer.send({ topic, partition: 1, value: 'x' });
      await producer.commitTransaction();
      await until('the commit marker is visible', async () => (await fixture.batches(topic, 1, 1)).length === 2);
      expect(await fixture.batches(topic, 0)).toEqual([]);
    });

    async function offsetOf(groupId: string, topic: string): Promise<number> {
      const { body } = await fixture.client.cluster.request(
        { kind: 'coordinator', type: 'group', key: groupId },
        OffsetFetch,
        {
          groups: [{ groupId, topics: [{ name: topic, topicId: undefined, partitionIndexes: [0] }] }],
          requireStable: true,
        },
        { versionMin: 8, versionMax: 8 },
      );
      return Number(body.groups[0]?.topics[0]?.partitions[0]?.committedOffset ?? -1);
    }
  });
