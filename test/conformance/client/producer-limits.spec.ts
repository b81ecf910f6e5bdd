import { setImmediate } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { KafkaClient } from '@trunkline/kafka-client';
import { Metadata, errorCode } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { kafkaBrokers } from './brokers.js';
import { codeOf } from './client-fixture.js';
import { ProducerFixture } from './producer-fixture.js';

const numbers = (count: number): string[] => Array.from({ length: count }, (_, n) => `${n}`);

for (const tested of kafkaBrokers())
  describe(`producer limits with ${tested.name}`, () => {
    let fixture: ProducerFixture;
    beforeAll(async () => {
      fixture = await ProducerFixture.start(tested);
    });
    afterAll(() => fixture?.close());

    describe('idempotence', () => {
      it('is on by default and uses consecutive sequence numbers', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        for (const value of ['a', 'b', 'c']) await producer.send({ topic, value });
        const batches = await fixture.batches(topic);
        expect(batches.every(({ hasProducerId, producerEpoch }) => hasProducerId && producerEpoch === 0)).toBe(true);
        expect(batches.map(({ baseSequence }) => baseSequence)).toEqual([0, 1, 2]);
      });

      it('uses one producer id for all partitions', async () => {
        const topic = await fixture.topic(3);
        const producer = fixture.producer();
        await producer.sendAll([0, 1, 2].map((partition) => ({ topic, partition, value: 'x' })));
        const ids = new Set<bigint>();
        for (const partition of [0, 1, 2]) ids.add((await fixture.batches(topic, partition))[0]!.producerId);
        expect(ids.size).toBe(1);
      });

      it('can be turned off', async () => {
        const topic = await fixture.topic();
        await fixture.producer({ idempotent: false }).send({ topic, value: 'x' });
        expect((await fixture.batches(topic))[0]).toMatchObject({
          producerId: -1n,
          producerEpoch: -1,
          baseSequence: -1,
        });
      });

      it('writes with acks 1', async () => {
        const topic = await fixture.topic();
        expect(await fixture.producer({ acks: 1 }).send({ topic, value: 'x' })).toMatchObject({ offset: 0 });
      });

      it('writes with acks 0 and returns no offset', async () => {
        const topic = await fixture.topic();
        // The broker rejects records that arrive before the replica exists, and acks 0 never retries them.
        await fixture.waitForMetadata(topic, 1);
        await until('the replica exists', async () => (await fixture.endOffset(topic)) === 0);
        const producer = fixture.producer({ acks: 0 });
        const sent = await Promise.all(numbers(10).map((value) => producer.send({ topic, value })));
        expect(sent.every(({ offset }) => offset === -1)).toBe(true);
        await until('all records are stored', async () => (await fixture.values(topic)).length === 10);
      });
    });

    describe('records that cannot be written', () => {
      it('rejects a record over maxRequestBytes before sending it, and names its size and the limit', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer({ maxRequestBytes: 10_000 });
        const sent = producer.send({ topic, value: 'x'.repeat(20_000) });
        await expect(sent).rejects.toThrow(/the record needs 20\d\d\d bytes .* maxRequestBytes is 10000/);
        expect(await codeOf(sent)).toBe('MESSAGE_TOO_LARGE');
      });

      it('names the size of a record that is too large for the topic, and writes the others', async () => {
        const topic = await fixture.topicWith({ 'max.message.bytes': '2000' });
        const producer = fixture.producer();
        const sent = [
          producer.send({ topic, value: 'a' }),
          producer.send({ topic, value: 'x'.repeat(3_000) }),
          producer.send({ topic, value: 'b' }),
        ];
        await expect(sent[1]).rejects.toThrow(/a single record needs a batch of 30\d\d bytes/);
        await Promise.all([sent[0], sent[2]]);
        expect(await fixture.values(topic)).toEqual(['a', 'b']);
      });

      it('rejects a record without a key for a compacted topic, then continues', async () => {
        const topic = await fixture.topicWith({ 'cleanup.policy': 'compact' });
        const producer = fixture.producer();
        expect(await codeOf(producer.send({ topic, value: 'x' }))).toBe('INVALID_RECORD');
        expect(await producer.send({ topic, key: 'k', value: 'y' })).toMatchObject({ offset: 0 });
      });

      it('waits for a topic that is created after the send', async () => {
        const topic = fixture.name();
        const sent = fixture.producer().send({ topic, value: 'early' });
        await fixture.topic(1, topic);
        expect(await sent).toMatchObject({ topic, offset: 0 });
      });

      it('rejects a record for a topic that is never created', async () => {
        const producer = fixture.producer({ unknownTopicTimeoutMs: 2_000 });
        expect(await codeOf(producer.send({ topic: fixture.name(), value: 'x' }))).toBe('UNKNOWN_TOPIC_OR_PARTITION');
      });

      it('rejects an invalid topic name', async () => {
        const producer = fixture.producer({ unknownTopicTimeoutMs: 2_000 });
        const code = await codeOf(producer.send({ topic: 'no topic/has this name', value: 'x' }));
        expect(['INVALID_TOPIC_EXCEPTION', 'UNKNOWN_TOPIC_OR_PARTITION']).toContain(code);
      });

      it('continues after a topic is deleted and re-created', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        await producer.sendAll([{ topic, value: 'old' }]);
        await producer.send({ topic, value: 'old too' });
        await fixture.deleteTopic(topic);
        // Apache Kafka may confirm the deletion before it removes the log. A record sent in between would be deleted
        // with the log.
        await until('the broker no longer has the topic', () => isUnknown(fixture.client, topic));
        const sent = producer.send({ topic, value: 'new' });
        await until('the topic exists again', async () => (await fixture.topic(1, topic)) === topic);
        await sent;
        await producer.send({ topic, value: 'newer' });
        await fixture.client.cluster.refresh([topic]);
        expect(await fixture.values(topic)).toEqual(['new', 'newer']);
      });
    });

    describe('the buffer', () => {
      it('rejects a record immediately when it is full and maxBlockMs is 0', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer({ maxBufferBytes: 10_000, maxBlockMs: 0 });
        const codes = await Promise.all(
          numbers(20).map(() => codeOf(producer.send({ topic, value: 'x'.repeat(1_000) }))),
        );
        expect(codes.filter((code) => code === 'OVERLOADED').length).toBeGreaterThanOrEqual(10);
        expect(codes.filter((code) => code === 'no error').length).toBeGreaterThanOrEqual(9);
        await producer.send({ topic, value: 'the buffer has space again' });
      });

      it('blocks records while it is full and sends them in order', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer({ maxBufferBytes: 10_000 });
        const values = numbers(200).map((n) => n.padStart(1_000, '.'));
        await Promise.all(values.map((value) => producer.send({ topic, value })));
        expect(await fixture.values(topic)).toEqual(values);
      });

      it('blocks a record no longer than maxBlockMs', async () => {
        const producer = fixture.producer({ maxBufferBytes: 1_000, maxBlockMs: 100, unknownTopicTimeoutMs: 3_000 });
        const topic = fixture.name();
        const codes = numbers(2).map(() => codeOf(producer.send({ topic, value: 'x'.repeat(600) })));
        expect(await Promise.all(codes)).toEqual(['UNKNOWN_TOPIC_OR_PARTITION', 'OVERLOADED']);
      });

      it('limits the number of blocked records', async () => {
        const producer = fixture.producer({
          maxBufferBytes: 1_000,
          maxBlockedRecords: 1,
          unknownTopicTimeoutMs: 2_000,
        });
        const topic = fixture.name();
        const sent = numbers(3).map(() => producer.send({ topic, value: 'x'.repeat(600) }));
        const results = await Promise.allSettled(sent);
        expect(results[2]).toMatchObject({ reason: { code: 'OVERLOADED' } });
      });
    });

    describe('flush and close', () => {
      it('flushes lingering records', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer({ lingerMs: 30_000 });
        const sent = producer.send({ topic, value: 'x' });
        await producer.flush();
        expect(await sent).toMatchObject({ offset: 0 });
      });

      it('resolves a flush with no pending records before the next event-loop tick', async () => {
        const producer = fixture.producer({ lingerMs: 30_000 });
        const flush = (): Promise<string> =>
          Promise.race([setImmediate('pending'), producer.flush().then(() => 'flushed')]);
        expect(await flush()).toBe('flushed');

        const sent = producer.send({ topic: await fixture.topic(), value: 'x' });
        expect(await flush()).toBe('pending');
        await sent;
        expect(await flush()).toBe('flushed');
      });

      it('resolves a flush even when records were rejected', async () => {
        const producer = fixture.producer({ unknownTopicTimeoutMs: 3_000 });
        const code = codeOf(producer.send({ topic: fixture.name(), value: 'x' }));
        await producer.flush();
        expect(await code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
      });

      it('sends everything before it closes', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer({ lingerMs: 30_000 });
        const sent = numbers(100).map((value) => producer.send({ topic, value }));
        await producer.close();
        expect(await Promise.all(sent)).toHaveLength(100);
        expect(await fixture.values(topic)).toEqual(numbers(100));
      });

      it('rejects unsent records at the close timeout', async () => {
        const producer = fixture.producer();
        const code = codeOf(producer.send({ topic: fixture.name(), value: 'x' }));
        const startedMs = performance.now();
        await producer.close({ timeoutMs: 200 });
        // The bound is far below the 20 s delivery timeout, for which the producer would otherwise keep retrying.
        expect(performance.now() - startedMs).toBeLessThan(10_000);
        expect(await code).toBe('CLOSED');
      });

      it('rejects records after it is closed, and can be closed twice', async () => {
        const topic = await fixture.topic();
        const producer = fixture.producer();
        await Promise.all([producer.close(), producer.close()]);
        expect(await codeOf(producer.send({ topic, value: 'x' }))).toBe('CLOSED');
      });
    });
  });

/** Queries the broker directly, bypassing the client's metadata cache that the producer uses. */
async function isUnknown({ cluster }: KafkaClient, name: string): Promise<boolean> {
  const request = { topics: [{ name }], allowAutoTopicCreation: false };
  const { body } = await cluster.request({ kind: 'anyone' }, Metadata, request, { versionMin: 4 });
  return body.topics[0]!.errorCode === errorCode('UNKNOWN_TOPIC_OR_PARTITION');
}
