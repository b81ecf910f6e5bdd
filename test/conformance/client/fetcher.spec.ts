import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { Fetch } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { until } from '@trunkline/test-support';
import { type TestedBroker, kafkaBrokers } from './brokers.js';
import { ConsumerFixture } from './consumer-fixture.js';
import { spyOnFetches } from './fetch-spy.js';

for (const tested of kafkaBrokers()) describeFetcher(tested);

function describeFetcher(tested: TestedBroker): void {
  describe(`a fetcher with ${tested.name}`, () => {
    let fixture: ConsumerFixture;

    beforeAll(async () => {
      fixture = await ConsumerFixture.start(tested);
    });
    afterEach(() => fixture.stopFetchers());
    afterAll(() => fixture?.close());

    it('reads records that were written before it started', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['a', 'b', 'c']);
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(3);
      expect(sink.values).toEqual(['a', 'b', 'c']);
      expect(sink.offsets).toEqual([0, 1, 2]);
    });

    it('reads records that are written while it waits', async () => {
      const topic = await fixture.topic();
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      for (const value of ['a', 'b', 'c']) {
        const { length } = sink.values;
        await fixture.writeValues(topic, 0, [value]);
        await sink.waitForValues(length + 1);
      }
      expect(sink.values).toEqual(['a', 'b', 'c']);
    });

    it('starts in the middle of a batch', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['a', 'b', 'c']);
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 1);
      await sink.waitForValues(2);
      expect(sink.offsets).toEqual([1, 2]);
    });

    it('reports the offsets and watermarks of the log', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['a', 'b', 'c']);
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(3);
      expect(sink.fetched[0]).toMatchObject({
        nextOffset: 3,
        highWatermark: 3,
        lastStableOffset: 3,
        logStartOffset: 0,
      });
      expect(sink.fetcher.position(topic, 0)).toBe(3);
    });

    it('fetches a partition that is added during a long poll, without waiting for the poll to end', async () => {
      const topic = await fixture.topic(2);
      await fixture.writeValues(topic, 1, ['a']);
      const sink = fixture.startFetcher({ maxWaitMs: 20_000 });
      sink.fetcher.add(topic, 0, 0);
      await until('the first partition is fetched', () => sink.fetcher.watermarks(topic, 0) !== undefined);
      sink.fetcher.add(topic, 1, 0);
      await sink.waitForValues(1);
      expect(sink.values).toEqual(['a']);
    });

    it.each(['gzip', 'snappy', 'lz4', 'zstd'] as const)('reads batches compressed with %s', async (type) => {
      const topic = await fixture.topic();
      const records = Array.from({ length: 50 }, (_, index) => ({ value: utf8(`value ${index}`), timestampMs: 5 }));
      await fixture.write(topic, 0, buildBatch(records, { crc32c, compression: type, codecs: compression }));
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(50);
      expect(sink.values[49]).toBe('value 49');
      expect(sink.fetched[0]!.batches[0]!.batch.compression).toBe(type);
    });

    it('reads keys, tombstones, headers and timestamps as they were written', async () => {
      const topic = await fixture.topic();
      const written = [
        { key: utf8('k'), value: null, timestampMs: 1_000, headers: [{ key: 'h', value: null }] },
        { key: null, value: utf8(''), timestampMs: 2_000, headers: [{ key: 'ü', value: utf8('x') }] },
      ];
      await fixture.write(topic, 0, buildBatch(written, { crc32c }));
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(2);
      const records = sink.fetched.flatMap(({ batches }) => batches.flatMap((batch) => [...batch.records()]));
      const read = records.map(({ key, value, timestampMs, headers }) => {
        const texts = headers.map((header) => ({
          key: header.key,
          value: header.value && new Uint8Array(header.value),
        }));
        return { key: key && new Uint8Array(key), value: value && new Uint8Array(value), timestampMs, headers: texts };
      });
      expect(read).toEqual(written);
    });

    it('returns the append time for a topic with LogAppendTime', async () => {
      const topic = await fixture.topicWith({ 'message.timestamp.type': 'LogAppendTime' });
      const beforeMs = Date.now() - 1;
      await fixture.writeValues(topic, 0, ['a'], 5);
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(1);
      const [record] = sink.fetched[0]!.batches[0]!.records();
      expect(record!.timestampMs).toBeGreaterThanOrEqual(beforeMs);
    });

    it('reads a batch that is larger than the fetch size limits', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['x'.repeat(100_000), 'y'.repeat(100_000)]);
      const sink = fixture.startFetcher({ maxBytes: 1_000, partitionMaxBytes: 1_000 });
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(2);
      expect(sink.offsets).toEqual([0, 1]);
    });

    it('reads a hundred partitions, each in order', async () => {
      const topic = await fixture.topic(100);
      const sink = fixture.startFetcher();
      for (let partition = 0; partition < 100; partition++) sink.fetcher.add(topic, partition, 0);
      for (let partition = 0; partition < 100; partition++) await fixture.writeValues(topic, partition, ['a', 'b']);
      await sink.waitForValues(200);
      const seen = new Map<number, number[]>();
      for (const { partition, batches } of sink.fetched) {
        const offsets = batches.flatMap((batch) => [...batch.records()].map(({ offset }) => offset as number));
        seen.set(partition, [...(seen.get(partition) ?? []), ...offsets]);
      }
      expect([...seen.values()]).toEqual(Array.from({ length: 100 }, () => [0, 1]));
    });

    it('waits for minBytes', async () => {
      const topic = await fixture.topic();
      const sink = fixture.startFetcher({ minBytes: 100_000, maxWaitMs: 300 });
      sink.fetcher.add(topic, 0, 0);
      const startedMs = performance.now();
      await fixture.writeValues(topic, 0, ['a']);
      await sink.waitForValues(1);
      expect(performance.now() - startedMs).toBeGreaterThan(150);
    });

    it('returns as soon as minBytes are available', async () => {
      const topic = await fixture.topic();
      const sink = fixture.startFetcher({ maxWaitMs: 20_000 });
      sink.fetcher.add(topic, 0, 0);
      await fixture.writeValues(topic, 0, ['a']);
      await sink.waitForValues(1);
      expect(sink.values).toEqual(['a']);
    });

    it('fetches nothing from a paused partition and resumes at its position', async () => {
      const topic = await fixture.topic(2);
      const sink = fixture.startFetcher({ maxWaitMs: 50 });
      sink.fetcher.add(topic, 0, 0);
      sink.fetcher.add(topic, 1, 0);
      sink.fetcher.pause(topic, 0);
      await fixture.writeValues(topic, 1, ['b']);
      await sink.waitForValues(1);
      await fixture.writeValues(topic, 0, ['a']);
      await fixture.writeValues(topic, 1, ['c']);
      await sink.waitForValues(2);
      expect(sink.values).toEqual(['b', 'c']);
      sink.fetcher.resume(topic, 0);
      await sink.waitForValues(3);
      expect(sink.values).toEqual(['b', 'c', 'a']);
    });

    it('seeks backwards', async () => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['a', 'b', 'c', 'd']);
      const sink = fixture.startFetcher({ maxWaitMs: 20_000 });
      sink.fetcher.add(topic, 0, 3);
      await sink.waitForValues(1);
      sink.fetcher.seek(topic, 0, 1);
      await sink.waitForValues(4);
      expect(sink.values).toEqual(['d', 'b', 'c', 'd']);
    });

    it('delivers nothing from a removed partition', async () => {
      const topic = await fixture.topic(2);
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      sink.fetcher.add(topic, 1, 0);
      sink.fetcher.remove(topic, 0);
      await fixture.writeValues(topic, 0, ['a']);
      await fixture.writeValues(topic, 1, ['b']);
      await sink.waitForValues(1);
      expect(sink.values).toEqual(['b']);
    });

    it('buffers no more of a partition than its prefetch limit, while the other partitions continue', async () => {
      const topic = await fixture.topic(2);
      const big = 'x'.repeat(10_000);
      for (let index = 0; index < 5; index++) await fixture.writeValues(topic, 0, [big]);
      const sink = fixture.startFetcher({
        maxPartitionPrefetchBytes: 15_000,
        partitionMaxBytes: 10_500,
        maxWaitMs: 20_000,
      });
      sink.autoDrain = false;
      sink.fetcher.add(topic, 0, 0);
      sink.fetcher.add(topic, 1, 0);
      await until('the partition buffer is full', () => sink.fetcher.isFull(topic, 0));
      await fixture.writeValues(topic, 1, ['b']);
      await until('the other partition is read', () => sink.values.includes('b'));
      expect(sink.offsets).toEqual([0, 1, 0]);
      sink.autoDrain = true;
      sink.fetcher.drained(topic, 0, sink.fetcher.bufferedBytes);
      await sink.waitForValues(6);
      expect(sink.values.filter((value) => value === big)).toHaveLength(5);
    });

    it('uses a fetch session and omits unchanged partitions', async () => {
      const topic = await fixture.topic(10);
      const { cluster, seen } = spyOnFetches(fixture.client.cluster);
      const sink = fixture.startFetcher({ maxWaitMs: 50 }, cluster);
      for (let partition = 0; partition < 10; partition++) sink.fetcher.add(topic, partition, 0);
      expect(seen).toEqual([]);
      await until('a fetch lists no partitions', () => seen.length >= 3 && seen.at(-1)!.requested === 0);
      expect(seen[0]).toMatchObject({ sessionId: 0, sessionEpoch: 0, requested: 10 });
      expect(seen.at(-1)!.sessionId).toBeGreaterThan(0);
      // Retry if the session was lost in the meantime and the fetcher listed all ten partitions again.
      await until('a fetch lists one partition', async () => {
        const before = sink.values.length;
        await fixture.writeValues(topic, 4, ['a']);
        await sink.waitForValues(before + 1);
        return seen.some(({ sessionEpoch, requested }) => sessionEpoch > 1 && requested === 1);
      });
    });

    it('starts a new session when the broker has lost the old one', async () => {
      const topic = await fixture.topic();
      const { cluster, seen } = spyOnFetches(fixture.client.cluster);
      const sink = fixture.startFetcher({ maxWaitMs: 50 }, cluster);
      sink.fetcher.add(topic, 0, 0);
      await until('a session is open', () => seen.some(({ sessionId }) => sessionId > 0));
      const { sessionId } = seen.at(-1)!;
      const ended = { maxWaitMs: 0, minBytes: 0, sessionId, sessionEpoch: -1, topics: [] };
      await fixture.client.cluster.request({ kind: 'anyone' }, Fetch, ended);
      await until('a new session is open', () =>
        seen.some((fetch) => fetch.sessionId > 0 && fetch.sessionId !== sessionId),
      );
      await fixture.writeValues(topic, 0, ['a']);
      await sink.waitForValues(1);
      expect(sink.failures).toEqual([]);
    });

    it.each([4, 6, 7, 11, 12, 13, 16])('reads with Fetch v%i', async (version) => {
      const topic = await fixture.topic();
      await fixture.writeValues(topic, 0, ['a']);
      const sink = fixture.startFetcher({ maxWaitMs: 100 }, spyOnFetches(fixture.client.cluster, version).cluster);
      sink.fetcher.add(topic, 0, 0);
      await sink.waitForValues(1);
      await fixture.writeValues(topic, 0, ['b']);
      await sink.waitForValues(2);
      expect(sink.values).toEqual(['a', 'b']);
    });

    it('resumes after its connection is cut', async () => {
      const topic = await fixture.topic();
      const { cluster, seen } = spyOnFetches(fixture.client.cluster);
      const sink = fixture.startFetcher({ maxWaitMs: 20_000 }, cluster);
      sink.fetcher.add(topic, 0, 0);
      await fixture.writeValues(topic, 0, ['a']);
      await sink.waitForValues(1);
      fixture.client.cluster.closeConnections(seen.at(-1)!.connectionName);
      await fixture.writeValues(topic, 0, ['b']);
      await sink.waitForValues(2);
      expect(sink.values).toEqual(['a', 'b']);
    });

    it('delivers nothing after it is stopped', async () => {
      const topic = await fixture.topic();
      const sink = fixture.startFetcher();
      sink.fetcher.add(topic, 0, 0);
      sink.fetcher.stop();
      const other = fixture.startFetcher();
      other.fetcher.add(topic, 0, 0);
      await fixture.writeValues(topic, 0, ['a']);
      await other.waitForValues(1);
      expect(sink.values).toEqual([]);
      expect(() => sink.fetcher.add(topic, 0, 0)).toThrow(/CLOSED/u);
    });
  });
}
