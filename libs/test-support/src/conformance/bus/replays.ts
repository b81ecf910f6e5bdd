import { describe, expect, it } from '@jest/globals';
import { Reject, RetryLater, json, queue, text, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { MISUSE } from './job-names.js';
import { started } from './tracked-jobs.js';

const MALFORMED = { ...text(), contentType: 'application/json' };

export function describeReplays(kit: Kit): void {
  describe('replays', () => {
    describeFilters(kit);
    describeGroupBacklog(kit);
    describeRedrivenBacklog(kit);
  });
}

function describeFilters(kit: Kit): void {
  it("read one key's events in order, and decode no others", async () => {
    const events = topic(kit.name('events'), json<number>(), { partitions: 2 });
    const [bus, other] = await Promise.all([started(kit, 'shop'), started(kit, 'other')]);
    for (const number of [1, 2, 3]) {
      await bus.publish(events, number, { key: 'acme' });
      const others = [undefined, 'acme2', 'Acme', 'globex', 'initech'];
      await Promise.all(others.map((key) => other.publish(topic(events.name, MALFORMED), '{', key ? { key } : {})));
    }
    await bus.publish(events, 4, { key: Uint8Array.of(0xff) });
    const found = await all(bus.history(events, { key: 'acme' }));
    expect(found.map(({ payload }) => payload)).toEqual([1, 2, 3]);
    const range = { since: { offset: found[1]!.message.offset }, until: { offset: found[2]!.message.offset } };
    expect(await payloads(bus.history(events, { key: 'acme', ...range }))).toEqual([2]);
    expect(await payloads(bus.history(events, { key: Uint8Array.of(0xff) }))).toEqual([4]);
    expect(await payloads(bus.history(events, { key: 'unknown' }))).toEqual([]);
    await expect(payloads(bus.history(events, { key: 'globex' }))).rejects.toMatchObject({ code: 'DECODE_FAILED' });
  });

  it('skip malformed events with skipUndecodable', async () => {
    const events = topic(kit.name('events'), json<number>(), { partitions: 1 });
    const [bus, other] = await Promise.all([started(kit, 'shop'), started(kit, 'other')]);
    await bus.publish(events, 1);
    await other.publish(topic(events.name, MALFORMED), '{');
    await bus.publish(events, 2);
    expect(await payloads(bus.history(events, { skipUndecodable: true }))).toEqual([1, 2]);
    await expect(payloads(bus.history(events))).rejects.toMatchObject({ code: 'DECODE_FAILED' });
  });

  it('read a list of kinds of one topic', async () => {
    const orders = topic(kit.name('orders'), json(), { partitions: 1 });
    const [placed, paid] = [orders.eventKind('placed', json<number>()), orders.eventKind('paid', json<number>())];
    const noted = orders.eventKind('noted', text());
    const bus = await started(kit, 'shop');
    await bus.publish(noted, 'first');
    await bus.publish(paid, 1);
    await bus.publish(placed, 2);
    await bus.publish(orders, 3);
    expect(await payloads<number | string>(bus.history([placed, noted]))).toEqual(['first', 2]);
    const foreign = topic(kit.name('refunds'), json()).eventKind('issued', json());
    for (const list of [[], [placed, foreign], [placed, orders as never]])
      await expect(payloads(bus.history(list))).rejects.toMatchObject(MISUSE);
  });
}

function describeGroupBacklog(kit: Kit): void {
  it("can be awaited, because any process reads a group's unfinished events and the time of the oldest", async () => {
    const usage = topic(kit.name('usage'), json<string>(), { partitions: 2 });
    const [metering, invoices] = [kit.bus('metering'), await started(kit, 'invoices')];
    const group = invoices.group(usage, 'metering');
    expect(await group.backlog()).toEqual({ events: 0, oldestAtMs: undefined });
    const times = new Map<string, number | undefined>();
    for (const key of ['finished', 'postponed', 'running', 'finished later']) {
      await invoices.publish(usage, key, { key });
      const [past] = await all(invoices.history(usage, { key }));
      times.set(key, past!.message.timestampMs);
      await until('the clock has advanced', () => Date.now() > past!.message.timestampMs);
    }
    expect(await group.backlog()).toEqual({ events: 4, oldestAtMs: times.get('finished') });

    const [gate, seen] = [new Gate(), [] as string[]];
    let isPostponing = true;
    metering.subscribe(usage, async (event) => {
      seen.push(event);
      if (event === 'running') await gate.passed;
      if (event === 'postponed' && isPostponing) throw new RetryLater(seen.length < 5 ? -1 : 50);
    });
    await metering.start();
    await atLeast(4, seen);
    const reaches = (events: number, oldest: string): Promise<unknown> =>
      until(
        `the oldest event is "${oldest}"`,
        async () => {
          expect(await group.backlog()).toEqual({ events, oldestAtMs: times.get(oldest) });
          return true;
        },
        WAIT_MS,
      );
    await reaches(2, 'postponed');
    isPostponing = false;
    await reaches(1, 'running');
    gate.open();
    await reaches(0, 'none');
    await expect(invoices.group(queue(kit.name('jobs'), json())).backlog()).rejects.toMatchObject(MISUSE);
  });
}

function describeRedrivenBacklog(kit: Kit): void {
  it("count a redriven event in its group's backlog, with its original time, until it is finished", async () => {
    const usage = topic(kit.name('usage'), json<number>(), { partitions: 1 });
    const [metering, invoices, gate] = [kit.bus('metering'), await started(kit, 'invoices'), new Gate()];
    const group = invoices.group(usage, 'metering');
    const handler = metering.subscribe(usage, async (_, { attempt, headers }) => {
      if (!headers.has('tl-redrives')) throw new Reject('a bug');
      if (attempt === 1) throw new RetryLater(10);
      await gate.passed;
    });
    await metering.start();
    for (const units of [1, 2]) await invoices.publish(usage, units);
    const isEmpty = async (): Promise<boolean> => (await group.backlog()).events === 0;
    await until('two dead letters', async () => handler.health().deadLettered === 2 && (await isEmpty()), WAIT_MS);
    const [first] = await all(invoices.history(usage));
    await until('the clock has advanced', () => Date.now() > first!.message.timestampMs);

    await invoices.deadLetters(group.name).redrive();
    const expected = { events: 2, oldestAtMs: first!.message.timestampMs };
    expect(await group.backlog()).toEqual(expected);
    await until('both are retried', () => handler.health().retried === 2, WAIT_MS);
    expect(await group.backlog()).toEqual(expected);
    gate.open();
    await until('the backlog is empty', isEmpty, WAIT_MS);
    expect({ handled: handler.health().handled, ...(await group.backlog()) }).toEqual({ handled: 2, events: 0 });
  });
}

export function describeJobHistory(kit: Kit): void {
  it("replays one key's jobs of a list of kinds", async () => {
    const media = queue(kit.name('media'), json(), { partitions: 2 });
    const [resize, scan] = [media.jobKind('resize', json<number>()), media.jobKind('scan', json<number>())];
    const label = media.jobKind('label', text());
    const bus = await started(kit, 'shop');
    for (const key of ['a', 'b', 'c', 'd']) {
      await bus.enqueue(resize, 1, { key });
      await bus.enqueue(scan, 2, { key });
      await bus.enqueue(label, key, { key });
    }
    for (const key of ['a', 'b', 'c', 'd'])
      expect(await payloads(bus.history([resize, label], { key }))).toEqual([1, key]);
  });
}

async function payloads<T>(history: AsyncIterable<{ readonly payload: T }>): Promise<T[]> {
  return (await all(history)).map(({ payload }) => payload);
}

async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const each of source) found.push(each);
  return found;
}
