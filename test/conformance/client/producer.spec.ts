import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RecordMetadata } from '@trunkline/kafka-client';
import { compression, crc32c } from '@trunkline/platform';
import { partitionOfKey } from '@trunkline/kafka-protocol';
import { itUnless, kafkaMessages } from '@trunkline/test-support';
import { kafkaBrokers } from './brokers.js';
import { ProducerFixture } from './producer-fixture.js';

const vectors = kafkaMessages('vectors/murmur2.jsonl');

const numbers = (count: number): string[] => Array.from({ length: count }, (_, n) => `${n}`);

for (const tested of kafkaBrokers())
  describe(`a producer with ${tested.name}`, () => {
    let fixture: ProducerFixture;
    beforeAll(async () => {
      fixture = await ProducerFixture.start(tested);
    });
    afterAll(() => fixture?.close());

    describe('records', () => {
      it('returns the partition, offset and timestamp of a record', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        const before = Date.now();
        const first = await producer.send({ topic, key: 'k', value: 'one' });
        const second = await producer.send({ topic, key: 'k', value: 'two' });
        expect([first, second]).toMatchObject([
          { topic, partition: 0, offset: 0 },
          { topic, partition: 0, offset: 1 },
        ]);
        expect(first.timestampMs).toBeGreaterThanOrEqual(before);
        expect(first.timestampMs).toBeLessThanOrEqual(Date.now());
        expect(await fixture.values(topic)).toEqual(['one', 'two']);
      });

      it('keeps headers, including duplicate names and null values', async () => {
        const topic = await fixture.topic();
        const value = Buffer.from('v');
        const headers = [
          { key: 'a', value },
          { key: 'a', value: null },
          { key: 'ümlaut', value: new Uint8Array(0) },
        ];
        await fixture.producer().send({ topic, value: 'x', headers });
        expect((await fixture.records(topic))[0]?.headers).toEqual([
          ['a', 'v'],
          ['a', null],
          ['ümlaut', ''],
        ]);
      });

      it('distinguishes null, empty and non-empty keys and values', async () => {
        const topic = await fixture.topic();
        await fixture
          .producer()
          .sendAll([
            { topic, key: null, value: null },
            { topic, key: '', value: '' },
            { topic, key: 'k', value: 'v' },
            { topic },
          ]);
        const stored = await fixture.records(topic);
        expect(stored.map(({ key, value }) => [key, value])).toEqual([
          [null, null],
          ['', ''],
          ['k', 'v'],
          [null, null],
        ]);
      });

      it('writes tombstones to a compacted topic', async () => {
        const topic = await fixture.topicWith({ 'cleanup.policy': 'compact' });
        await fixture.producer().send({ topic, key: 'k', value: null });
        expect(await fixture.values(topic)).toEqual([null]);
      });

      it('keeps an explicit timestamp', async () => {
        const topic = await fixture.topic();
        const timestampMs = Date.now() - 5_000;
        const sent = await fixture.producer().send({ topic, value: 'x', timestampMs });
        expect(sent.timestampMs).toBe(timestampMs);
        expect((await fixture.records(topic))[0]?.timestampMs).toBe(timestampMs);
      });

      it("returns the broker's timestamp for a topic with LogAppendTime", async () => {
        const topic = await fixture.topicWith({ 'message.timestamp.type': 'LogAppendTime' });
        const before = Date.now();
        const sent = await fixture.producer().send({ topic, value: 'x', timestampMs: 1_000 });
        expect(sent.timestampMs).toBeGreaterThanOrEqual(before - 1_000);
      });

      it('copies the bytes when a record is sent, so later changes to the buffer have no effect', async () => {
        const topic = await fixture.topic();
        const value = Buffer.from('before');
        const sent = fixture.producer().send({ topic, value });
        value.fill('x');
        await sent;
        expect(await fixture.values(topic)).toEqual(['before']);
      });

      it('sends many records in call order', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        const values = numbers(5_000);
        const sent = await Promise.all(values.map((value) => producer.send({ topic, value })));
        expect(sent.map(({ offset }) => offset)).toEqual(values.map(Number));
        expect(await fixture.values(topic)).toEqual(values);
      });

      it('resolves sendAll in the order of its records', async () => {
        const topic = await fixture.topic(3);
        const records = numbers(9).map((value) => ({ topic, partition: Number(value) % 3, value }));
        const sent = await fixture.producer().sendAll(records);
        expect(sent.map(({ partition, offset }) => [partition, offset])).toEqual(
          numbers(9).map((n) => [Number(n) % 3, Math.floor(Number(n) / 3)]),
        );
        expect(await fixture.producer().sendAll([])).toEqual([]);
      });

      it('calls the callback of each enqueued record exactly once', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        const settled: (readonly [string | undefined, number])[] = [];
        for (const value of numbers(10)) {
          producer.enqueue({ topic, value }, (error, _partition, offset) => settled.push([error?.code, offset]));
        }
        producer.enqueue({ topic: '', value: 'x' }, (error, _partition, offset) => settled.push([error?.code, offset]));
        expect(settled).toEqual([['MISUSE', -1]]);
        await producer.flush();
        expect(settled.slice(1)).toEqual(numbers(10).map((n) => [undefined, Number(n)]));
      });

      it('sends a record of several megabytes if the topic allows it', async () => {
        const topic = await fixture.topicWith({ 'max.message.bytes': '6000000' });
        const value = 'x'.repeat(5_000_000);
        await fixture.producer().send({ topic, value });
        expect((await fixture.values(topic))[0]?.length).toBe(5_000_000);
      });
    });

    describe('batches', () => {
      it('sends the records of one event-loop tick as one batch', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        await Promise.all(numbers(100).map((value) => producer.send({ topic, value })));
        const batches = await fixture.batches(topic);
        expect(batches.map(({ recordCount }) => recordCount)).toEqual([100]);
        expect(batches[0]?.checksumHolds(crc32c)).toBe(true);
      });

      it('batches the records that promise chains send within one event-loop tick', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        const later = async (hops: number): Promise<RecordMetadata> => {
          for (let hop = 0; hop < hops; hop++) await Promise.resolve();
          return await producer.send({ topic, value: `${hops}` });
        };
        await Promise.all([0, 1, 2, 3].map(later));
        expect((await fixture.batches(topic)).map(({ recordCount }) => recordCount)).toEqual([4]);
      });

      it('sends a record from a later tick in a new batch, without waiting', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        await producer.send({ topic, value: 'a' });
        await producer.send({ topic, value: 'b' });
        expect((await fixture.batches(topic)).map(({ recordCount }) => recordCount)).toEqual([1, 1]);
      });

      it('waits for lingerMs', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer({ lingerMs: 200 });
        const startedMs = performance.now();
        const first = producer.send({ topic, value: 'a' });
        await new Promise((resolve) => setImmediate(resolve));
        await Promise.all([first, producer.send({ topic, value: 'b' })]);
        expect(performance.now() - startedMs).toBeGreaterThanOrEqual(195);
        expect((await fixture.batches(topic)).map(({ recordCount }) => recordCount)).toEqual([2]);
      });

      it('limits a batch to maxBatchBytes', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer({ maxBatchBytes: 10_000 });
        await Promise.all(numbers(100).map(() => producer.send({ topic, value: 'x'.repeat(1_000) })));
        const batches = await fixture.batches(topic);
        expect(batches.length).toBeGreaterThanOrEqual(10);
        for (const { sizeBytes } of batches) expect(sizeBytes).toBeLessThanOrEqual(10_000);
        expect(batches.reduce((sum, { recordCount }) => sum + recordCount, 0)).toBe(100);
      });

      it('splits a batch that is too large for the topic', async () => {
        const topic = await fixture.topicWith({ 'max.message.bytes': '5000' });
        const producer = fixture.producer();
        const values = numbers(60).map((n) => n.padStart(500, '.'));
        const sent = await Promise.all(values.map((value) => producer.send({ topic, value })));
        expect(sent.map(({ offset }) => offset)).toEqual(numbers(60).map(Number));
        expect(await fixture.values(topic)).toEqual(values);
        for (const { sizeBytes } of await fixture.batches(topic)) expect(sizeBytes).toBeLessThanOrEqual(5_000);
      });

      it('splits a compressed batch that is too large for the topic', async () => {
        const topic = await fixture.topicWith({ 'max.message.bytes': '3000' });
        const producer = fixture.producer({ compression: 'zstd' });
        const values = numbers(40).map(() =>
          Buffer.from(crypto.getRandomValues(new Uint8Array(300))).toString('base64'),
        );
        await Promise.all(values.map((value) => producer.send({ topic, value })));
        expect(await fixture.values(topic)).toEqual(values);
      });

      it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)('compresses with %s', async (type) => {
        const topic = await fixture.topic();
        const producer = fixture.producer({ compression: type });
        const values = numbers(200).map((n) => `${n} trunkline trunkline trunkline`);
        await Promise.all(values.map((value) => producer.send({ topic, value })));
        expect(await fixture.values(topic)).toEqual(values);
        const [batch] = await fixture.batches(topic);
        expect(batch?.compression).toBe(type);
        expect([...batch!.records(compression)]).toHaveLength(200);
      });
    });

    describe('partitions', () => {
      it('partitions keys as the Java client does', async () => {
        const topic = await fixture.topic(7);
        const producer = fixture.producer();
        const keys = numbers(50).map((n) => `key ${n} ü`);
        const sent = await Promise.all(keys.map((key) => producer.send({ topic, key, value: key })));
        expect(sent.map(({ partition }) => partition)).toEqual(keys.map((key) => partitionOfKey(Buffer.from(key), 7)));
      });

      it('uses an explicit partition regardless of the key', async () => {
        const topic = await fixture.topic(3);
        const sent = await fixture.producer().send({ topic, key: 'k', partition: 2, value: 'x' });
        expect(sent.partition).toBe(2);
      });

      it('spreads records without a key evenly across the partitions', async () => {
        const topic = await fixture.topic(4);
        const producer = fixture.producer();
        const counts = [0, 0, 0, 0];
        for (let n = 0; n < 40; n++) {
          const { partition } = await producer.send({ topic, value: 'x' });
          counts[partition]! += 1;
        }
        expect(counts).toEqual([10, 10, 10, 10]);
      });

      it('sends keyless records from one tick to the same partition', async () => {
        const topic = await fixture.topic(4);
        const producer = fixture.producer();
        await producer.send({ topic, value: 'warm' });
        const sent = await Promise.all(numbers(20).map((value) => producer.send({ topic, value })));
        expect(new Set(sent.map(({ partition }) => partition)).size).toBe(1);
      });

      it('writes to many partitions of many topics in one tick', async () => {
        const topics = [await fixture.topic(20), await fixture.topic(20), await fixture.topic(20)];
        const producer = fixture.producer();
        const records = topics.flatMap((topic) =>
          numbers(20).map((n) => ({ topic, partition: Number(n), value: `${topic}/${n}` })),
        );
        const sent = await producer.sendAll(records);
        expect(sent.every(({ offset }) => offset === 0)).toBe(true);
        expect(await fixture.values(topics[2]!, 19)).toEqual([`${topics[2]}/19`]);
      });

      it('discovers added partitions', async () => {
        const topic = await fixture.topic(1);
        const producer = fixture.producer();
        await producer.send({ topic, value: 'a' });
        const sent = producer.send({ topic, partition: 3, value: 'b' });
        await fixture.addPartitions(topic, 4);
        expect(await sent).toMatchObject({ partition: 3, offset: 0 });
      });

      it('rejects a record for a partition that is never created', async () => {
        const topic = await fixture.topic(2);
        await fixture.waitForMetadata(topic, 2);
        const producer = fixture.producer({ unknownTopicTimeoutMs: 2_000 });
        await expect(producer.send({ topic, partition: 2, value: 'x' })).rejects.toThrow('the topic has 2 partitions');
      });
    });
  });

describe('partitioning', () => {
  itUnless(vectors.whyMissing, 'matches the vectors generated by the Java client', () => {
    const rows = readFileSync(vectors.path, 'utf8').trim().split('\n');
    for (const row of rows) {
      const { key, partition } = JSON.parse(row) as { key: string; partition: Record<string, number> };
      for (const [count, expected] of Object.entries(partition)) {
        expect(partitionOfKey(Buffer.from(key, 'hex'), Number(count))).toBe(expected);
      }
    }
  });
});
