import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { AcknowledgeResult } from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { type TestedBroker, kafkaBrokersWith } from './brokers.js';
import { SHORT_WAITS, ShareFixture, take, summarize, valuesOf } from './share-fixture.js';

const EXPLICIT = { acknowledgementMode: 'explicit' } as const;

for (const tested of kafkaBrokersWith('shareGroups')) describeShare(tested);

function describeShare(tested: TestedBroker): void {
  describe(`a share consumer with ${tested.name}`, () => {
    let fixture: ShareFixture;
    beforeAll(async () => {
      fixture = await ShareFixture.start(tested, SHORT_WAITS);
    });
    afterAll(() => fixture?.close());

    it('reads a topic from the beginning, in order, with delivery count 1', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a', 'b', 'c']);
      const consumer = fixture.consumer([topic], { groupId });
      const records = await take(consumer, 3);
      expect(valuesOf(records)).toEqual(['a', 'b', 'c']);
      expect(records.map(({ offset, deliveryCount }) => [offset, deliveryCount])).toEqual([
        [0, 1],
        [1, 1],
        [2, 1],
      ]);
      expect(consumer.acquisitionLockTimeoutMs).toBe(30_000);
    });

    it('reads only records written after the group started when the group resets to latest', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group({ 'share.auto.offset.reset': 'latest' });
      await fixture.produce(topic, ['before']);
      const consumer = fixture.consumer([topic], { groupId });
      await until('the consumer is assigned the partition', () => consumer.assignment.length === 1);
      expect(await consumer.poll(500)).toEqual([]);
      // The first fetch sets the group's start offset, possibly after its poll has returned. Only a delivered record
      // proves that it is set.
      let lastOffset = 0;
      const first = await until('the group has started', async () => {
        lastOffset = await fixture.writeValues(topic, 0, ['probe']);
        const records = await consumer.poll(500);
        return records.length > 0 ? records : undefined;
      });
      const rest = await take(consumer, lastOffset - first.at(-1)!.offset);
      expect(new Set(valuesOf([...first, ...rest]))).toEqual(new Set(['probe']));
      await fixture.produce(topic, ['after']);
      expect(valuesOf(await take(consumer, 1))).toEqual(['after']);
    });

    it('returns no records from an empty topic after the poll timeout', async () => {
      const consumer = fixture.consumer([await fixture.topic()], { groupId: await fixture.group() });
      const startedMs = performance.now();
      expect(await consumer.poll(700)).toEqual([]);
      expect(performance.now() - startedMs).toBeGreaterThan(690);
    });

    it('accepts the records of a poll with the next poll in implicit mode', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a', 'b']);
      const results: AcknowledgeResult[] = [];
      const onAcknowledged = (some: readonly AcknowledgeResult[]): void => void results.push(...some);
      const first = fixture.consumer([topic], { groupId, onAcknowledged });
      await take(first, 2);
      await first.poll(100);
      await until('the acknowledgement is reported', () => results.length > 0);
      expect(summarize(results)).toEqual(['accept 0-1 ok']);
      await first.close();
      const second = fixture.consumer([topic], { groupId });
      expect(await take(second, 1, 2_000)).toEqual([]);
    });

    it('accepts the records of the last poll on commit in implicit mode', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a', 'b', 'c']);
      const consumer = fixture.consumer([topic], { groupId });
      await take(consumer, 3);
      expect(summarize(await consumer.commit())).toEqual(['accept 0-2 ok']);
      expect(await consumer.commit()).toEqual([]);
    });

    it('redelivers a released record with delivery count 2', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a', 'b', 'c']);
      const consumer = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [a, b, c] = await take(consumer, 3);
      consumer.acknowledge(a!);
      consumer.acknowledge(b!, 'release');
      consumer.acknowledge(c!);
      const again = await take(consumer, 1);
      expect(again.map(({ offset, deliveryCount }) => [offset, deliveryCount])).toEqual([[1, 2]]);
      consumer.acknowledge(again[0]!);
      expect(summarize(await consumer.commit())).toEqual(['accept 1-1 ok']);
    });

    it('never redelivers a rejected record', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['bad', 'good']);
      const consumer = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const [bad, good] = await take(consumer, 2);
      consumer.acknowledge(bad!, 'reject');
      consumer.acknowledge(good!, 'release');
      expect(summarize(await consumer.commit())).toEqual(['reject 0-0 ok', 'release 1-1 ok']);
      const again = await take(consumer, 1);
      expect(valuesOf(again)).toEqual(['good']);
      consumer.acknowledge(again[0]!);
      expect(await take(consumer, 1, 1_500)).toEqual([]);
    });

    it("stops delivering a record at the group's delivery limit", async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['poison']);
      const consumer = fixture.consumer([topic], { groupId, ...EXPLICIT });
      const counts: number[] = [];
      for (let delivery = 1; delivery <= 5; delivery++) {
        const [record] = await take(consumer, 1);
        counts.push(record!.deliveryCount);
        consumer.acknowledge(record!, 'release');
      }
      expect(counts).toEqual([1, 2, 3, 4, 5]);
      expect(await take(consumer, 1, 1_500)).toEqual([]);
    });

    it('lets two members share one partition', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      const options = { groupId, maxPollRecords: 5, acquireMode: 'record_limit', ...EXPLICIT } as const;
      const [one, two] = [fixture.consumer([topic], options), fixture.consumer([topic], options)];
      await until(
        'both members are assigned the partition',
        () => one.assignment.length === 1 && two.assignment.length === 1,
      );
      const values = Array.from({ length: 40 }, (_, at) => `v${at}`);
      for (const value of values) await fixture.produce(topic, [value]);
      const taken = { one: 0, two: 0 };
      const seen: string[] = [];
      while (seen.length < 40) {
        for (const [name, member] of [
          ['one', one],
          ['two', two],
        ] as const) {
          const records = await member.poll(500);
          for (const record of records) member.acknowledge(record);
          taken[name] += records.length;
          seen.push(...valuesOf(records));
        }
      }
      expect(seen.toSorted()).toEqual(values.toSorted());
      expect(taken.one).toBeGreaterThan(0);
      expect(taken.two).toBeGreaterThan(0);
    });

    it('returns at most maxPollRecords records per poll', async () => {
      const topic = await fixture.topic();
      const groupId = await fixture.group();
      await fixture.produce(topic, ['a', 'b', 'c', 'd', 'e']);
      const consumer = fixture.consumer([topic], { groupId, maxPollRecords: 2 });
      const polls: number[] = [];
      while (polls.reduce((sum, count) => sum + count, 0) < 5) polls.push((await take(consumer, 1)).length);
      expect(polls).toEqual([2, 2, 1]);
    });

    it('acquires whole batches unless acquireMode is record_limit', async () => {
      const topic = await fixture.topic();
      await fixture.produce(topic, ['a', 'b', 'c', 'd', 'e']);
      const optimized = await fixture.group();
      const greedy = fixture.consumer([topic], { groupId: optimized, maxPollRecords: 2, ...EXPLICIT });
      const other = fixture.consumer([topic], { groupId: optimized, ...EXPLICIT });
      expect(valuesOf(await take(greedy, 2))).toEqual(['a', 'b']);
      expect(await take(other, 1, 1_500)).toEqual([]);
      const limited = await fixture.group();
      const options = { groupId: limited, maxPollRecords: 2, acquireMode: 'record_limit', ...EXPLICIT } as const;
      const bounded = fixture.consumer([topic], options);
      const next = fixture.consumer([topic], { groupId: limited, ...EXPLICIT });
      expect(valuesOf(await take(bounded, 2))).toEqual(['a', 'b']);
      expect(valuesOf(await take(next, 3))).toEqual(['c', 'd', 'e']);
    });

    it('reads all partitions of all topics', async () => {
      const [left, right] = [await fixture.topic(3), await fixture.topic(2)];
      const groupId = await fixture.group();
      for (let partition = 0; partition < 3; partition++) await fixture.produce(left!, [`l${partition}`], partition);
      for (let partition = 0; partition < 2; partition++) await fixture.produce(right!, [`r${partition}`], partition);
      const consumer = fixture.consumer([left!, right!], { groupId });
      expect(valuesOf(await take(consumer, 5)).toSorted()).toEqual(['l0', 'l1', 'l2', 'r0', 'r1']);
    });

    it('reads a topic that is created after it subscribed', async () => {
      const name = fixture.name('late');
      const groupId = await fixture.group();
      const consumer = fixture.consumer([name], { groupId });
      expect(await consumer.poll(300)).toEqual([]);
      await fixture.topic(1, name);
      await fixture.produce(name, ['here']);
      expect(valuesOf(await take(consumer, 1, 30_000))).toEqual(['here']);
    });

    it('reads partitions that are added', async () => {
      const topic = await fixture.topic(1);
      const groupId = await fixture.group();
      const consumer = fixture.consumer([topic], { groupId });
      await until('the consumer is assigned the partition', () => consumer.assignment.length === 1);
      await fixture.addPartitions(topic, 2);
      await until('the consumer is assigned both partitions', () => consumer.assignment.length === 2, 30_000);
      await fixture.produce(topic, ['second'], 1);
      expect(valuesOf(await take(consumer, 1))).toEqual(['second']);
    });

    it('switches topics when the subscription changes', async () => {
      const [old, fresh] = [await fixture.topic(), await fixture.topic()];
      const groupId = await fixture.group();
      await fixture.produce(old!, ['old']);
      const consumer = fixture.consumer([old!], { groupId });
      expect(valuesOf(await take(consumer, 1))).toEqual(['old']);
      consumer.subscribe([fresh!]);
      await fixture.produce(fresh!, ['fresh']);
      await fixture.produce(old!, ['nobody reads this']);
      const records = await take(consumer, 1);
      expect(valuesOf(records)).toEqual(['fresh']);
      expect(consumer.assignment).toEqual([{ topic: fresh, partition: 0 }]);
    });

    it('does not strand records that a fetch acquires after their partition was revoked', async () => {
      const [revoked, kept] = [await fixture.topic(), await fixture.topic()];
      const groupId = await fixture.group();
      await fixture.produce(revoked!, ['first']);
      const consumer = fixture.consumer([revoked!, kept!], { groupId, fetchMaxWaitMs: 20_000, ...EXPLICIT });
      await until('the consumer is assigned both partitions', () => consumer.assignment.length === 2);
      consumer.acknowledge((await take(consumer, 1))[0]!);
      await consumer.commit();
      const polled = consumer.poll(20_000);
      consumer.subscribe([kept!]);
      await until('the partition is revoked', () => consumer.assignment.length === 1);
      await fixture.produce(revoked!, ['late']);
      expect(valuesOf(await polled)).toEqual(['late']);
    });

    it('continues when a subscribed topic is deleted', async () => {
      const [deleted, kept] = [await fixture.topic(), await fixture.topic()];
      const groupId = await fixture.group();
      const consumer = fixture.consumer([deleted!, kept!], { groupId });
      await until('the consumer is assigned both partitions', () => consumer.assignment.length === 2);
      await consumer.poll(100);
      await fixture.deleteTopic(deleted!);
      await fixture.produce(kept!, ['still here']);
      expect(valuesOf(await take(consumer, 1))).toEqual(['still here']);
    });

    it('lets two groups read the same records', async () => {
      const topic = await fixture.topic();
      await fixture.produce(topic, ['a']);
      const [one, two] = [
        fixture.consumer([topic], { groupId: await fixture.group() }),
        fixture.consumer([topic], { groupId: await fixture.group() }),
      ];
      expect(valuesOf(await take(one, 1))).toEqual(['a']);
      expect(valuesOf(await take(two, 1))).toEqual(['a']);
    });
  });
}
