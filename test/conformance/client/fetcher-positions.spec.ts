import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { FetchError, KafkaError, Producer, offsetsFor } from '@trunkline/kafka-client';
import { utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { type TestedBroker, kafkaBrokers } from './brokers.js';
import { ConsumerFixture } from './consumer-fixture.js';

for (const tested of kafkaBrokers()) describePositions(tested);

function describePositions(tested: TestedBroker): void {
  let fixture: ConsumerFixture;

  beforeAll(async () => {
    fixture = await ConsumerFixture.start(tested);
  });
  afterEach(() => fixture.stopFetchers());
  afterAll(() => fixture?.close());

  /** Creates a topic with five records and deletes the first two, as retention would. */
  const truncatedTopic = async (): Promise<string> => {
    const topic = await fixture.topic();
    for (const value of ['a', 'b', 'c', 'd', 'e']) await fixture.writeValues(topic, 0, [value]);
    await fixture.deleteRecords(topic, 0, 2);
    return topic;
  };

  describe(`an out-of-range position on ${tested.name}`, () => {
    it('fails with an error that names the log bounds, and the partition waits for a seek', async () => {
      const topic = await truncatedTopic();
      const sink = fixture.startFetcher({ reset: 'none' });
      sink.fetcher.add(topic, 0, 1);
      await until('the fetch fails', () => sink.failures.length > 0);
      const [error] = sink.failures;
      expect(error).toBeInstanceOf(FetchError);
      expect(error).toMatchObject({ code: 'OFFSET_OUT_OF_RANGE', position: 1, logStartOffset: 2, logEndOffset: 5 });
      expect(sink.fetcher.lastErrorOf(topic, 0)).toBe(error);
      sink.fetcher.seek(topic, 0, 2);
      await sink.waitForValues(3);
      expect(sink.values).toEqual(['c', 'd', 'e']);
      expect(sink.fetcher.lastErrorOf(topic, 0)).toBeUndefined();
    });

    it('resets to the log start with earliest', async () => {
      const topic = await truncatedTopic();
      const sink = fixture.startFetcher({ reset: 'earliest' });
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(3);
      expect(sink.moves).toEqual([`${topic}/0 from 0 to 2: out-of-range`]);
      expect(sink.values).toEqual(['c', 'd', 'e']);
    });

    it('resets to the log end with latest', async () => {
      const topic = await truncatedTopic();
      const sink = fixture.startFetcher({ reset: 'latest' });
      sink.fetcher.add(topic, 0, 99);
      await until('the position is reset', () => sink.moves.length > 0);
      await fixture.writeValues(topic, 0, ['f']);
      await sink.waitForValues(1);
      expect(sink.values).toEqual(['f']);
      expect(sink.moves).toEqual([`${topic}/0 from 99 to 5: out-of-range`]);
    });

    it('is reset when retention overtakes the consumer', async () => {
      const topic = await truncatedTopic();
      const sink = fixture.startFetcher({
        reset: 'earliest',
        partitionMaxBytes: 1,
        maxBytes: 1,
        maxPartitionPrefetchBytes: 1,
      });
      sink.autoDrain = false;
      sink.fetcher.add(topic, 0, 2);
      await sink.waitForValues(1);
      await fixture.deleteRecords(topic, 0, 4);
      sink.autoDrain = true;
      sink.fetcher.drained(topic, 0, sink.fetcher.bufferedBytes);
      await until('the last record has arrived', () => sink.values.includes('e'));
      expect(sink.moves).toEqual([`${topic}/0 from 3 to 4: out-of-range`]);
    });
  });

  describe(`a fetched topic on ${tested.name}`, () => {
    it('is read once it is created', async () => {
      const name = `consumer-later-${Date.now()}`;
      const sink = fixture.startFetcher();
      sink.fetcher.add(name, 0, 0);
      await until('the fetcher reports an error', () => sink.fetcher.lastErrorOf(name, 0) !== undefined);
      await fixture.topic(1, name);
      await fixture.writeValues(name, 0, ['a']);
      await sink.waitForValues(1);
      expect(sink.fetcher.lastError).toBeUndefined();
    });

    it('is read from the beginning after it is deleted and re-created', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['a', 'b', 'c']);
      const sink = fixture.startFetcher({ maxWaitMs: 100 });
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(3);
      await fixture.deleteTopic(topic);
      await until('the fetcher reports the missing topic', () => sink.fetcher.lastErrorOf(topic, 0) !== undefined);
      await fixture.topic(1, topic);
      await fixture.writeValues(topic, 0, ['new']);
      await sink.waitForValues(4);
      expect(sink.values).toEqual(['a', 'b', 'c', 'new']);
      expect(sink.moves).toEqual([`${topic}/0 from 3 to 0: re-created`]);
    });

    it('fails after it is deleted and re-created if there is no reset policy', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['a']);
      const sink = fixture.startFetcher({ maxWaitMs: 100, reset: 'none' });
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(1);
      await fixture.deleteTopic(topic);
      await fixture.topic(1, topic);
      await until('the fetch fails', () => sink.failures.length > 0);
      expect(sink.failures[0]).toMatchObject({ code: 'UNKNOWN_TOPIC_ID', position: 1 });
    });
  });

  describe(`offset lookups on ${tested.name}`, () => {
    it('find the earliest and the latest offset', async () => {
      const topic = await truncatedTopic();
      const [start] = await offsetsFor(fixture.client.cluster, [{ topic, partition: 0 }], 'earliest');
      const [end] = await offsetsFor(fixture.client.cluster, [{ topic, partition: 0 }], 'latest');
      expect([start?.offset, end?.offset]).toEqual([2, 5]);
    });

    it('find an offset by timestamp and by largest timestamp', async () => {
      const topic = await fixture.topic();
      const baseMs = Date.now() - 60_000;
      for (const [index, value] of ['a', 'b', 'c'].entries())
        await fixture.writeValues(topic, 0, [value], baseMs + index * 1_000);
      const partitions = [{ topic, partition: 0 }];
      const at = async (spec: number | 'max-timestamp'): Promise<number> => {
        const [found] = await offsetsFor(fixture.client.cluster, partitions, spec);
        return found!.offset;
      };
      expect(await at(baseMs + 500)).toBe(1);
      expect(await at(baseMs + 5_000)).toBe(-1);
      expect(await at('max-timestamp')).toBe(2);
    });

    it('return an offset or an error for each partition, in request order', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['a']);
      const partitions = [7, 0].map((partition) => ({ topic, partition }));
      const found = await offsetsFor(fixture.client.cluster, partitions, 'latest', { timeoutMs: 3_000 });
      expect(found[0]).toMatchObject({ partition: 7, offset: -1 });
      expect(found[0]!.error!.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
      expect(found[1]).toMatchObject({ partition: 0, offset: 1, error: undefined });
    });

    it('reject an invalid offset spec', async () => {
      const lookUp = offsetsFor(fixture.client.cluster, [], -7);
      await expect(lookUp).rejects.toThrow(KafkaError);
    });
  });

  if (!tested.has.transactions) return; // The remaining tests need transactions.
  describe(`fetching transactions from ${tested.name}`, () => {
    let producer: Producer;
    beforeAll(async () => {
      producer = new Producer(fixture.client.cluster, { transactionalId: `consumer-${Date.now()}` });
      await producer.initTransactions();
    });
    afterAll(() => producer.close());

    const transact = async (topic: string, value: string, commits: boolean): Promise<void> => {
      producer.beginTransaction();
      await producer.send({ topic, partition: 0, value: utf8(value) });
      await (commits ? producer.commitTransaction() : producer.abortTransaction());
    };

    it('hides aborted records with read_committed and skips their offsets', async () => {
      const topic = await fixture.topic();
      await transact(topic, 'a', true);
      await transact(topic, 'b', false);
      await transact(topic, 'c', true);
      // The broker responds to a commit before it writes the marker.
      await until('the commit marker is written', async () => {
        const [end] = await offsetsFor(fixture.client.cluster, [{ topic, partition: 0 }], 'latest');
        return end?.offset === 6;
      });
      await fixture.writeValues(topic, 0, ['d']);
      const sink = fixture.startFetcher({ isolationLevel: 'read_committed' });
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(3);
      expect(sink.values).toEqual(['a', 'c', 'd']);
      expect(sink.offsets).toEqual([0, 4, 6]);
      expect(sink.fetcher.position(topic, 0)).toBe(7);
    });

    it('delivers aborted records with read_uncommitted, but never control records', async () => {
      const topic = await fixture.topic();
      await transact(topic, 'a', true);
      await transact(topic, 'b', false);
      await fixture.writeValues(topic, 0, ['c']);
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(3);
      expect(sink.values).toEqual(['a', 'b', 'c']);
    });

    it('stops at the last stable offset while a transaction is open', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['before']);
      producer.beginTransaction();
      await producer.send({ topic, partition: 0, value: utf8('inside') });
      await fixture.writeValues(topic, 0, ['after']);
      const sink = fixture.startFetcher({ isolationLevel: 'read_committed', maxWaitMs: 100 });
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(1);
      expect(sink.fetched[0]).toMatchObject({ lastStableOffset: 1, highWatermark: 3 });
      await producer.commitTransaction();
      await sink.waitForValues(3);
      expect(sink.values).toEqual(['before', 'inside', 'after']);
    });

    it('returns the last stable offset as the latest offset with read_committed', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['before']);
      producer.beginTransaction();
      await producer.send({ topic, partition: 0, value: utf8('inside') });
      const partitions = [{ topic, partition: 0 }];
      const [stable] = await offsetsFor(fixture.client.cluster, partitions, 'latest', {
        isolationLevel: 'read_committed',
      });
      const [latest] = await offsetsFor(fixture.client.cluster, partitions, 'latest');
      await producer.abortTransaction();
      expect([stable?.offset, latest?.offset]).toEqual([1, 2]);
    });
  });
}
