import { expect, it } from '@jest/globals';
import { json, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { KafkaClient } from '@trunkline/kafka-client';
import { describeUnless, until } from '@trunkline/test-support';
import { ownKafkaSkipReason } from '../../../conformance/client/brokers.js';
import { WAIT_MS } from '../permissions/secured-cluster.js';
import {
  cluster,
  createBus,
  createTopic,
  expireOffsets,
  sorted,
  started,
  trunkline,
  upTo,
  useApacheKafka,
  warnings,
} from './job-logs.js';

describeUnless(ownKafkaSkipReason, 'a subscriber whose offsets have expired on Apache Kafka', () => {
  useApacheKafka();

  async function subscribe(name: string, options: object, instances = 1, busOptions = {}) {
    const Events = topic(name, json<number>(), { partitions: 3 });
    const seen: number[] = [];
    const buses = upTo(instances).map(() => createBus(busOptions));
    for (const bus of buses) bus.subscribe(Events, (event) => void seen.push(event), options);
    await Promise.all(buses.map((bus) => bus.start()));
    const handleUntil = async (count: number) => {
      await until(`${count} events are handled`, () => seen.length >= count);
      await Promise.all(buses.map((bus) => bus.drain(WAIT_MS)));
      return sorted(seen);
    };
    return { handleUntil };
  }

  async function publish(name: string, events: number[], timestampMs = Date.now()) {
    const records = events.map((event) => ({
      topic: name,
      partition: event % 3,
      value: Buffer.from(String(event)),
      timestampMs,
    }));
    await (await started()).native(KafkaClient).producer().sendAll(records);
  }

  it.each([
    ['latest', { from: 'latest' }, 3, false],
    ['earliest', { from: 'earliest' }, 1, false],
    ['default', {}, 1, false],
    ['transactional', { from: 'latest', transactional: true }, 1, false],
    ['combined', { from: 'latest' }, 1, true],
  ])('resumes at its checkpoints (%s)', async (label, options, instances, isCombined) => {
    const name = `orders-${label}`;
    const first = await subscribe(name, options, 1, isCombined ? { rest: memory() } : {});
    await publish(name, upTo(4), Date.now() - 3_600_000);
    await first.handleUntil(4);
    await expireOffsets(`${name}.shop`);
    await publish(name, upTo(200, 4));
    const second = await subscribe(name, options, instances, isCombined ? { rest: memory() } : {});
    const seen = await second.handleUntil(200);
    expect({ seen, warnings }).toEqual({ seen: upTo(200, 4), warnings: [] });
  });

  it.each([
    ['stopped', {}],
    ['paused', {}],
    ['prefixed', { prefix: 'team.' }],
  ])('resumes where a reset has put it (%s)', async (label, busOptions) => {
    const name = `skipped-${label}`;
    const first = await subscribe(name, { from: 'earliest' }, 1, busOptions);
    await publish(name, upTo(6));
    await first.handleUntil(6);
    await publish(name, upTo(20, 6));
    if (label === 'paused') {
      const group = (await started()).group(topic(name, json()), 'shop');
      await group.pause();
      const ends = await cluster.operator.capabilities.admin.offsetRanges(name);
      await group.moveTo(
        ends.map(({ partition, end }) => ({ partition, offset: end })),
        { skipUnfinished: true },
      );
      await group.resume();
    } else expect(await trunkline(`groups reset ${name}.shop --to latest`)).toMatchObject({ code: 0 });
    await publish(name, upTo(6, 26));
    await expireOffsets(`${name}.shop`);
    expect(await (await subscribe(name, { from: 'earliest' }, 1, busOptions)).handleUntil(6)).toEqual(upTo(6, 26));
  });

  it('replays from a reset that came before its first start', async () => {
    await (await subscribe('other-orders', {})).handleUntil(0);
    await createTopic('prepared', {}, 3);
    await publish('prepared', upTo(6));
    expect(await trunkline('groups reset prepared.shop --topic prepared --to earliest')).toMatchObject({ code: 0 });
    await expireOffsets('prepared.shop');
    expect(await (await subscribe('prepared', { from: 'latest' })).handleUntil(6)).toEqual(upTo(6));
  });

  it("warns an operator who may not move the checkpoints, but not about another consumer's group", async () => {
    await createTopic('guarded');
    const read = { resourceName: 'guarded', patternType: 'prefixed', operation: 'read' } as const;
    await cluster.grant('describe', [
      { ...read, resourceType: 'topic' },
      { ...read, resourceType: 'group' },
    ]);
    const reset = (group: string) => trunkline(`groups reset ${group} --topic guarded --to earliest`, 'describe');
    expect(await reset('guarded.shop')).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('not its checkpoints'),
    });
    expect(await reset('guarded-by-spark')).toMatchObject({
      code: 0,
      stderr: expect.not.stringContaining('checkpoints'),
    });
  });

  it('ignores the checkpoints of a deleted topic of the same name', async () => {
    const name = 'recreated';
    const first = await subscribe(name, { from: 'earliest' });
    await publish(name, upTo(6));
    await first.handleUntil(6);
    await expireOffsets(`${name}.shop`);
    (await cluster.admin.topics.delete([name])).check();
    await createTopic(name, {}, 3);
    await publish(name, upTo(12, 6));
    expect(await (await subscribe(name, { from: 'earliest' })).handleUntil(12)).toEqual(upTo(12, 6));
  });
});
