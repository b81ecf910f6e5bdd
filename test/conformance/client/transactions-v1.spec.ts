import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RequestOptions, type Cluster, KafkaError, Producer } from '@trunkline/kafka-client';
import { type AnyApi, AddPartitionsToTxn } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { kafkaBrokersWith } from './brokers.js';
import { ProducerFixture } from './producer-fixture.js';

/** A cluster that reports no transaction feature, like Kafka before version 4, and the requests sent through it. */
interface SpiedCluster {
  readonly cluster: Cluster;
  readonly requests: { readonly api: string; readonly versionMax: number | undefined }[];
}

function withTransactionsV1(cluster: Cluster): SpiedCluster {
  const requests: { api: string; versionMax: number | undefined }[] = [];
  const record = (api: AnyApi, options: RequestOptions | undefined): void =>
    void requests.push({ api: api.name, versionMax: options?.versionMax });
  const proxy = new Proxy(cluster, {
    get: (target, name) => {
      if (name === 'features') return async () => new Map<string, number>();
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== 'function') return value;
      return (...args: unknown[]): unknown => {
        if (name === 'request') record(args[1] as AnyApi, args[3] as RequestOptions);
        if (name === 'send') record(args[1] as AnyApi, args[3] as RequestOptions);
        return Reflect.apply(value, target, args);
      };
    },
  });
  return { cluster: proxy, requests };
}

for (const tested of kafkaBrokersWith('transactions'))
  describe(`transaction version 1 with ${tested.name}`, () => {
    let fixture: ProducerFixture;
    const producers: Producer[] = [];
    beforeAll(async () => {
      fixture = await ProducerFixture.start(tested);
    });
    afterAll(async () => {
      for (const producer of producers) await producer.close({ timeoutMs: 2_000 });
      await fixture?.close();
    });

    async function transactional(
      transactionalId = fixture.name('txn1'),
    ): Promise<{ producer: Producer; requests: SpiedCluster['requests'] }> {
      const { cluster, requests } = withTransactionsV1(fixture.client.cluster);
      const producer = new Producer(cluster, { transactionalId, deliveryTimeoutMs: 20_000 });
      producers.push(producer);
      await producer.initTransactions();
      return { producer, requests };
    }

    it('adds partitions before writing to them, batching those of one event-loop tick', async () => {
      const topic = await fixture.topic(3);
      const { producer, requests } = await transactional();
      producer.beginTransaction();
      const sent = [0, 1, 2].map((partition) => producer.send({ topic, partition, value: 'x' }));
      await producer.commitTransaction();
      await Promise.all(sent);
      const names = requests.map(({ api }) => api).filter((api) => api !== 'FindCoordinator' && api !== 'Metadata');
      expect([...new Set(names)]).toEqual(['InitProducerId', 'AddPartitionsToTxn', 'Produce', 'EndTxn']);
      expect(requests.filter(({ api }) => api === 'Produce').every(({ versionMax }) => versionMax === 11)).toBe(true);
    });

    it('adds a partition once per transaction', async () => {
      const topic = await fixture.topic();
      const { producer, requests } = await transactional();
      const additions = (): number => requests.filter(({ api }) => api === AddPartitionsToTxn.name).length;
      for (let round = 0; round < 2; round++) {
        const before = additions();
        producer.beginTransaction();
        await producer.send({ topic, value: 'first' });
        const added = additions(); // There is more than one request if the previous transaction was still completing.
        expect(added).toBeGreaterThan(before);
        for (let n = 0; n < 3; n++) await producer.send({ topic, value: `${n}` });
        await producer.commitTransaction();
        expect(additions()).toBe(added);
      }
    });

    it('keeps its epoch and sequence numbers across transactions', async () => {
      const topic = await fixture.topic();
      const { producer } = await transactional();
      for (let round = 0; round < 3; round++) {
        producer.beginTransaction();
        await producer.send({ topic, value: `${round}` });
        await producer.commitTransaction();
      }
      const batches = (await fixture.batches(topic)).filter(({ isControl }) => !isControl);
      expect(
        batches.map(({ producerEpoch, baseSequence }) => [producerEpoch - batches[0]!.producerEpoch, baseSequence]),
      ).toEqual([
        [0, 0],
        [0, 1],
        [0, 2],
      ]);
    });

    it('continues after an abort', async () => {
      const topic = await fixture.topic();
      const { producer } = await transactional();
      producer.beginTransaction();
      await producer.send({ topic, value: 'gone' });
      await producer.abortTransaction();
      producer.beginTransaction();
      await producer.send({ topic, value: 'stays' });
      await producer.commitTransaction();
      await until(
        'both transaction markers are visible',
        async () => (await fixture.batches(topic, 0, 1)).length === 4,
      );
    });

    it('commits offsets after adding their group', async () => {
      const topic = await fixture.topic();
      const { producer, requests } = await transactional();
      producer.beginTransaction();
      await producer.sendOffsetsToTransaction([{ topic, partition: 0, offset: 3 }], fixture.name('group'));
      await producer.commitTransaction();
      const apis = requests.map(({ api }) => api).filter((api) => /Offset|EndTxn/.test(api));
      // Requests to a coordinator that is not ready are retried, but their order stays the same.
      const names = apis.filter((api, at) => api !== apis[at - 1]);
      expect(names).toEqual(['AddOffsetsToTxn', 'TxnOffsetCommit', 'EndTxn']);
    });

    it('bumps its epoch on abort after a failed send left a sequence gap', async () => {
      const topic = await fixture.topicWith({ 'max.message.bytes': '1000' });
      const { producer } = await transactional();
      producer.beginTransaction();
      await producer.send({ topic, value: 'a' });
      const sent = [producer.send({ topic, value: 'x'.repeat(3_000) }), producer.send({ topic, value: 'b' })];
      expect((await Promise.allSettled(sent)).map(({ status }) => status)).toContain('rejected');
      await producer.abortTransaction();
      producer.beginTransaction();
      await producer.send({ topic, value: 'c' });
      await producer.commitTransaction();
      await until('the last record is visible', async () => (await fixture.records(topic, 0, 1)).at(-1)?.value === 'c');
    });

    it('is fenced when another producer takes over its transactional id', async () => {
      const topic = await fixture.topic();
      const transactionalId = fixture.name('txn1');
      const { producer: older } = await transactional(transactionalId);
      await transactional(transactionalId);
      older.beginTransaction();
      const reason = await older.send({ topic, value: 'x' }).catch((error: unknown) => error);
      expect(reason).toBeInstanceOf(KafkaError);
      expect((reason as KafkaError).code).toBe('PRODUCER_FENCED');
      await expect(older.abortTransaction()).rejects.toThrow('PRODUCER_FENCED');
    });

    it('aborts records whose partition was not added to the transaction yet', async () => {
      const { producer } = await transactional();
      const topic = await fixture.topic();
      producer.beginTransaction();
      const sent = producer.send({ topic, value: 'x' });
      await producer.abortTransaction();
      await expect(sent).rejects.toThrow('the transaction was aborted');
      producer.beginTransaction();
      await producer.send({ topic, value: 'y' });
      await producer.commitTransaction();
    });
  });
