import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { KafkaError, type ShareRecord } from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { type TestedBroker, kafkaBrokersWith, trunkline } from './brokers.js';
import { SHORT_WAITS, ShareFixture, take, summarize, valuesOf } from './share-fixture.js';

const EXPLICIT = { acknowledgementMode: 'explicit' } as const;
/** The default duration of an acquisition lock. */
const LOCK_MS = 30_000;

for (const tested of kafkaBrokersWith('shareGroups')) describeLocks(tested);

function describeLocks(tested: TestedBroker): void {
  // Apache Kafka runs with default settings, which allow no shorter lock.
  const shortLockMs = tested === trunkline ? 3_000 : 15_000;
  const shortLock = { 'share.record.lock.duration.ms': `${shortLockMs}` };
  describe(`share group acquisition locks on ${tested.name}`, () => {
    let fixture: ShareFixture;
    beforeAll(async () => {
      fixture = await ShareFixture.start(tested, SHORT_WAITS);
    });
    afterAll(() => fixture?.close());

    it('redelivers a record to another member when its lock expires, and rejects the late acknowledgement', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group(shortLock);
      await fixture.produce(topic, ['slow']);
      const slow = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const other = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [record] = await take(slow, 1);
      expect(slow.acquisitionLockTimeoutMs).toBe(shortLockMs);
      const [again] = await take(other, 1, 25_000);
      expect([again?.offset, again?.deliveryCount]).toEqual([0, 2]);
      slow.acknowledge(record!);
      const results = await slow.commit();
      expect(summarize(results)).toEqual(['accept 0-0 INVALID_RECORD_STATE']);
      other.acknowledge(again!);
      expect(summarize(await other.commit())).toEqual(['accept 0-0 ok']);
    });

    it('restarts the lock on renewal', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group(shortLock);
      await fixture.produce(topic, ['long work']);
      const worker = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const other = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [record] = await take(worker, 1);
      await take(other, 1, 0.5 * shortLockMs);
      worker.acknowledge(record!, 'renew');
      expect(summarize(await worker.commit())).toEqual(['renew 0-0 ok']);
      expect(await take(other, 1, 0.6 * shortLockMs)).toEqual([]);
      worker.acknowledge(record!);
      expect(summarize(await worker.commit())).toEqual(['accept 0-0 ok']);
    });

    it('reports a rejected renewal', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group({ 'share.renew.acknowledge.enable': 'false' });
      await fixture.produce(topic, ['a']);
      const worker = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [record] = await take(worker, 1);
      worker.acknowledge(record!, 'renew');
      const [result] = await worker.commit();
      expect(result?.error).toBeInstanceOf(KafkaError);
    });

    it('releases the locks immediately on close', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a', 'b', 'c']);
      const first = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const second = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [a] = await take(first, 3);
      first.acknowledge(a!);
      await first.close();
      const records = await take(second, 2, LOCK_MS / 2);
      expect(records.map(({ offset, deliveryCount }) => [offset, deliveryCount])).toEqual([
        [1, 2],
        [2, 2],
      ]);
    });

    it("releases the locks immediately when the member's connections close", async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a']);
      const { client, consumer } = await fixture.isolatedConsumer([topic], { groupId, ...EXPLICIT });
      const successor = fixture.consumer([topic], { groupId, ...EXPLICIT });
      await take(consumer, 1);
      await client.close();
      const [record] = await take(successor, 1, LOCK_MS / 2);
      expect(record?.deliveryCount).toBe(2);
    });

    it('reports locks that were lost with the connection, and redelivers the records', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a', 'b']);
      const consumer = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [a, b] = await take(consumer, 2);
      fixture.client.cluster.closeConnections(`share-${consumer.memberId}`);
      consumer.acknowledge(a!);
      expect(summarize(await consumer.commit())).toEqual(['accept 0-0 SHARE_SESSION_NOT_FOUND']);
      consumer.acknowledge(b!);
      expect(summarize(await consumer.commit())).toEqual(['accept 1-1 SHARE_SESSION_NOT_FOUND']);
      const again = await take(consumer, 2);
      expect(again.map(({ offset, deliveryCount }) => [offset, deliveryCount])).toEqual([
        [0, 2],
        [1, 2],
      ]);
      for (const record of again) consumer.acknowledge(record);
      expect(summarize(await consumer.commit())).toEqual(['accept 0-1 ok']);
    });

    it('delivers a record that one member releases to another member that is waiting', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a']);
      const first = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [record] = await take(first, 1);
      const second = fixture.consumer([topic], { groupId, ...EXPLICIT });
      await until('both members are assigned the partition', () => second.assignment.length === 1);
      const waiting = take(second, 1);
      first.acknowledge(record!, 'release');
      expect(summarize(await first.commit())).toEqual(['release 0-0 ok']);
      expect((await waiting).map(({ deliveryCount }) => deliveryCount)).toEqual([2]);
    });

    it('releases the unprocessed records when an iteration exits early', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a', 'b', 'c']);
      const consumer = fixture.consumer([topic], { groupId });
      const seen: ShareRecord[] = [];
      for await (const record of consumer) {
        seen.push(record);
        if (seen.length === 2) break;
      }
      expect(valuesOf(seen)).toEqual(['a', 'b']);
      const rest = await take(consumer, 2);
      expect(rest.map(({ offset, deliveryCount }) => [offset, deliveryCount])).toEqual([
        [1, 2],
        [2, 2],
      ]);
    });

    it('ends the iteration when the consumer is closed', async () => {
      const consumer = fixture.consumer([await fixture.topic()], { groupId: await fixture.group() });
      const ended = (async () => {
        for await (const record of consumer) expect(record).toBeUndefined();
      })();
      await until('the consumer is assigned the partition', () => consumer.assignment.length === 1);
      await consumer.close();
      await ended;
    });

    it('stops fetching while too many records are unacknowledged', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      for (const value of ['a', 'b', 'c', 'd']) await fixture.produce(topic, [value]);
      const options = { groupId, maxInFlightRecords: 2, acquireMode: 'record_limit', ...EXPLICIT } as const;
      const consumer = fixture.consumer([topic], options);
      const held = await take(consumer, 2);
      expect(held).toHaveLength(2);
      expect(await consumer.poll(800)).toEqual([]);
      consumer.acknowledge(held[0]!);
      expect(valuesOf(await take(consumer, 1))).toEqual(['c']);
    });

    it('rejects a second acknowledgement of a record', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a']);
      const consumer = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [record] = await take(consumer, 1);
      consumer.acknowledge(record!);
      expect(() => consumer.acknowledge(record!)).toThrow(/INVALID_RECORD_STATE/);
    });
  });
}
