import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { FetchError, KafkaError, Producer, offsetsFor } from '@trunkline/client';
import { utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/testing';
import { type TestedBroker, kafkaBrokers } from './brokers.js';
import { ConsumerBench } from './consumer-fixture.js';

for (const tested of kafkaBrokers()) describePositions(tested);

function describePositions(tested: TestedBroker): void {
  let bench: ConsumerBench;

  beforeAll(async () => {
    bench = await ConsumerBench.start(tested);
  });
  afterEach(() => bench.hush());
  afterAll(() => bench?.close());

  /** Creates a topic with five records and deletes the first two, as retention would. */
  const shortened = async (): Promise<string> => {
    const topic = await bench.topic();
    for (const value of ['a', 'b', 'c', 'd', 'e']) await bench.say(topic, 0, [value]);
    await bench.deleteRecords(topic, 0, 2);
    return topic;
  };

  describe(`an out-of-range position on ${tested.name}`, () => {
    it('fails with an error that names the log bounds, and the partition waits for a seek', async () => {
      const topic = await shortened();
      const heard = bench.hear({ reset: 'none' });
      heard.fetcher.add(topic, 0, 1);
      await until('the fetch fails', () => heard.failures.length > 0);
      const [error] = heard.failures;
      expect(error).toBeInstanceOf(FetchError);
      expect(error).toMatchObject({ code: 'OFFSET_OUT_OF_RANGE', position: 1, logStartOffset: 2, logEndOffset: 5 });
      expect(heard.fetcher.troubleOf(topic, 0)).toBe(error);
      heard.fetcher.seek(topic, 0, 2);
      await heard.has(3);
      expect(heard.values).toEqual(['c', 'd', 'e']);
      expect(heard.fetcher.troubleOf(topic, 0)).toBeUndefined();
    });

    it('resets to the log start with earliest', async () => {
      const topic = await shortened();
      const heard = bench.hear({ reset: 'earliest' });
      heard.fetcher.add(topic, 0, 0);
      await heard.has(3);
      expect(heard.moves).toEqual([`${topic}/0 from 0 to 2: out-of-range`]);
      expect(heard.values).toEqual(['c', 'd', 'e']);
    });

    it('resets to the log end with latest', async () => {
      const topic = await shortened();
      const heard = bench.hear({ reset: 'latest' });
      heard.fetcher.add(topic, 0, 99);
      await until('the position is reset', () => heard.moves.length > 0);
      await bench.say(topic, 0, ['f']);
      await heard.has(1);
      expect(heard.values).toEqual(['f']);
      expect(heard.moves).toEqual([`${topic}/0 from 99 to 5: out-of-range`]);
    });

    it('is reset when retention overtakes the consumer', async () => {
      const topic = await shortened();
      const heard = bench.hear({ reset: 'earliest', partitionMaxBytes: 1, maxBytes: 1, partitionPrefetchBytesMax: 1 });
      heard.drains = false;
      heard.fetcher.add(topic, 0, 2);
      await heard.has(1);
      await bench.deleteRecords(topic, 0, 4);
      heard.drains = true;
      heard.fetcher.drained(topic, 0, heard.fetcher.bufferedBytes);
      await until('the last record has arrived', () => heard.values.includes('e'));
      expect(heard.moves).toEqual([`${topic}/0 from 3 to 4: out-of-range`]);
    });
  });

  describe(`a fetched topic on ${tested.name}`, () => {
    it('is read once it is created', async () => {
      const name = `consumer-later-${Date.now()}`;
      const heard = bench.hear();
      heard.fetcher.add(name, 0, 0);
      await until('the fetcher reports an error', () => heard.fetcher.troubleOf(name, 0) !== undefined);
      await bench.topic(1, name);
      await bench.say(name, 0, ['a']);
      await heard.has(1);
      expect(heard.fetcher.trouble).toBeUndefined();
    });

    it('is read from the beginning after it is deleted and re-created', async () => {
      const topic = await bench.topic();
      await bench.say(topic, 0, ['a', 'b', 'c']);
      const heard = bench.hear({ maxWaitMs: 100 });
      heard.fetcher.add(topic, 0, 0);
      await heard.has(3);
      await bench.deleteTopic(topic);
      await until('the fetcher reports the missing topic', () => heard.fetcher.troubleOf(topic, 0) !== undefined);
      await bench.topic(1, topic);
      await bench.say(topic, 0, ['new']);
      await heard.has(4);
      expect(heard.values).toEqual(['a', 'b', 'c', 'new']);
      expect(heard.moves).toEqual([`${topic}/0 from 3 to 0: re-created`]);
    });

    it('fails after it is deleted and re-created if there is no reset policy', async () => {
      const topic = await bench.topic();
      await bench.say(topic, 0, ['a']);
      const heard = bench.hear({ maxWaitMs: 100, reset: 'none' });
      heard.fetcher.add(topic, 0, 0);
      await heard.has(1);
      await bench.deleteTopic(topic);
      await bench.topic(1, topic);
      await until('the fetch fails', () => heard.failures.length > 0);
      expect(heard.failures[0]).toMatchObject({ code: 'UNKNOWN_TOPIC_ID', position: 1 });
    });
  });

  describe(`offset lookups on ${tested.name}`, () => {
    it('find the earliest and the latest offset', async () => {
      const topic = await shortened();
      const [start] = await offsetsFor(bench.client.cluster, [{ topic, partition: 0 }], 'earliest');
      const [end] = await offsetsFor(bench.client.cluster, [{ topic, partition: 0 }], 'latest');
      expect([start?.offset, end?.offset]).toEqual([2, 5]);
    });

    it('find an offset by timestamp and by largest timestamp', async () => {
      const topic = await bench.topic();
      const baseMs = Date.now() - 60_000;
      for (const [index, value] of ['a', 'b', 'c'].entries())
        await bench.say(topic, 0, [value], baseMs + index * 1_000);
      const about = [{ topic, partition: 0 }];
      const at = async (spec: number | 'max-timestamp'): Promise<number> => {
        const [found] = await offsetsFor(bench.client.cluster, about, spec);
        return found!.offset;
      };
      expect(await at(baseMs + 500)).toBe(1);
      expect(await at(baseMs + 5_000)).toBe(-1);
      expect(await at('max-timestamp')).toBe(2);
    });

    it('return an offset or an error for each partition, in request order', async () => {
      const topic = await bench.topic();
      await bench.say(topic, 0, ['a']);
      const about = [7, 0].map((partition) => ({ topic, partition }));
      const found = await offsetsFor(bench.client.cluster, about, 'latest', { timeoutMs: 3_000 });
      expect(found[0]).toMatchObject({ partition: 7, offset: -1 });
      expect(found[0]!.error!.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
      expect(found[1]).toMatchObject({ partition: 0, offset: 1, error: undefined });
    });

    it('reject an invalid offset spec', async () => {
      const lookUp = offsetsFor(bench.client.cluster, [], -7);
      await expect(lookUp).rejects.toThrow(KafkaError);
    });
  });

  if (!tested.has.transactions) return; // The remaining tests need transactions.
  describe(`fetching transactions from ${tested.name}`, () => {
    let producer: Producer;
    beforeAll(async () => {
      producer = new Producer(bench.client.cluster, { transactionalId: `consumer-${Date.now()}` });
      await producer.initTransactions();
    });
    afterAll(() => producer.close());

    const transact = async (topic: string, value: string, commits: boolean): Promise<void> => {
      producer.beginTransaction();
      await producer.send({ topic, partition: 0, value: utf8(value) });
      await (commits ? producer.commitTransaction() : producer.abortTransaction());
    };

    it('hides aborted records with read_committed and skips their offsets', async () => {
      const topic = await bench.topic();
      await transact(topic, 'a', true);
      await transact(topic, 'b', false);
      await transact(topic, 'c', true);
      // The broker responds to a commit before it writes the marker.
      await until('the commit marker is written', async () => {
        const [end] = await offsetsFor(bench.client.cluster, [{ topic, partition: 0 }], 'latest');
        return end?.offset === 6;
      });
      await bench.say(topic, 0, ['d']);
      const heard = bench.hear({ isolationLevel: 'read_committed' });
      heard.fetcher.add(topic, 0, 0);
      await heard.has(3);
      expect(heard.values).toEqual(['a', 'c', 'd']);
      expect(heard.offsets).toEqual([0, 4, 6]);
      expect(heard.fetcher.position(topic, 0)).toBe(7);
    });

    it('delivers aborted records with read_uncommitted, but never control records', async () => {
      const topic = await bench.topic();
      await transact(topic, 'a', true);
      await transact(topic, 'b', false);
      await bench.say(topic, 0, ['c']);
      const heard = bench.hear();
      heard.fetcher.add(topic, 0, 0);
      await heard.has(3);
      expect(heard.values).toEqual(['a', 'b', 'c']);
    });

    it('stops at the last stable offset while a transaction is open', async () => {
      const topic = await bench.topic();
      await bench.say(topic, 0, ['before']);
      producer.beginTransaction();
      await producer.send({ topic, partition: 0, value: utf8('inside') });
      await bench.say(topic, 0, ['after']);
      const heard = bench.hear({ isolationLevel: 'read_committed', maxWaitMs: 100 });
      heard.fetcher.add(topic, 0, 0);
      await heard.has(1);
      expect(heard.fetched[0]).toMatchObject({ lastStableOffset: 1, highWatermark: 3 });
      await producer.commitTransaction();
      await heard.has(3);
      expect(heard.values).toEqual(['before', 'inside', 'after']);
    });

    it('returns the last stable offset as the latest offset with read_committed', async () => {
      const topic = await bench.topic();
      await bench.say(topic, 0, ['before']);
      producer.beginTransaction();
      await producer.send({ topic, partition: 0, value: utf8('inside') });
      const about = [{ topic, partition: 0 }];
      const [stable] = await offsetsFor(bench.client.cluster, about, 'latest', { isolationLevel: 'read_committed' });
      const [latest] = await offsetsFor(bench.client.cluster, about, 'latest');
      await producer.abortTransaction();
      expect([stable?.offset, latest?.offset]).toEqual([1, 2]);
    });
  });
}
