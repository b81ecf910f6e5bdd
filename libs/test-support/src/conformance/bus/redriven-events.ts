import { describe, expect, it } from '@jest/globals';
import { type Bus, type Message, Reject, type SubscribeOptions, type Topic, fixed, json, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast, bytesOf, message, ticks } from '../kit.js';

/** A cluster's first transaction waits for the transaction state topic to be created. */
const FIRST_TRANSACTION_MS = 45_000;

async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const each of source) found.push(each);
  return found;
}

const isRedriven = (event: Message): boolean => event.header('tl-redrives') !== undefined;

export function describeRedrivenEvents(kit: Kit): void {
  const newTopic = (partitions = 1): Topic<string> => topic(kit.name('placed'), json<string>(), { partitions });

  /** An instance of the service `shop`. It rejects the events that start with `bad` until they are redriven. */
  async function shop(
    Placed: Topic<string>,
    handle: (order: string, event: Message, bus: Bus) => unknown,
    options: SubscribeOptions = {},
  ): Promise<Bus> {
    const bus = kit.bus('shop');
    const handler = async (order: string, event: Message): Promise<void> => {
      if (order.startsWith('bad') && !isRedriven(event)) throw new Reject('a bug');
      await handle(order, event, bus);
    };
    bus.subscribe(Placed, handler, options);
    await bus.start();
    return bus;
  }

  async function deadLettered(bus: Bus, group: string, count: number): Promise<void> {
    const isComplete = async (): Promise<boolean> => (await all(bus.deadLetters(group).list())).length === count;
    await until(`${count} dead letters`, isComplete, FIRST_TRANSACTION_MS);
  }

  describe('redriven events', () => {
    it('stay out of their topic, and keep their origin through a second failure', async () => {
      const Placed = newTopic(3);
      const group = `${Placed.name}.shop`;
      const seen: object[] = [];
      const bus = await shop(Placed, (order, event) => {
        const { channel, partition, offset, key } = event;
        seen.push({ order, channel, partition, offset, key, region: event.header('region') });
        if (seen.length === 1) throw new Reject('another bug');
      });
      const engine = await kit.engine();
      await bus.publish(Placed, 'bad', { key: 'ada', headers: { region: 'eu' } });
      await deadLettered(bus, group, 1);
      expect(await engine.capabilities.hasChannel(`${group}.tl-retry`)).toBe(false);
      await bus.deadLetters(group).redrive();
      await deadLettered(bus, group, 2);
      await bus.deadLetters(group).redrive();
      const [first, second] = await all(bus.deadLetters(group).list());
      const expected = { order: 'bad', ...first!.origin, key: 'ada', region: 'eu' };
      expect(await atLeast(2, seen)).toEqual([expected, expected]);
      expect(second).toMatchObject({ origin: first!.origin, key: first!.key, redrives: 1 });
      const ranges = await engine.capabilities.admin.offsetRanges(Placed.name);
      expect(ranges.reduce((sum, { end }) => sum + end, 0)).toBe(1);
    });

    it('wait for a running event with their key, in whichever instance it runs', async () => {
      const Placed = newTopic(4);
      const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
      const gate = new Gate();
      const started: string[] = [];
      const handle = async (order: string): Promise<void> => {
        started.push(order);
        if (order === 'slow') await gate.passed;
      };
      const buses = await Promise.all([shop(Placed, handle), shop(Placed, handle)]);
      const isBalanced = (): boolean => buses.every((each) => each.health().lanes[0]!.assigned.length === 2);
      await until('both have partitions', isBalanced, WAIT_MS);
      const [bus] = buses;
      await Promise.all(keys.map((key) => bus.publish(Placed, 'bad, blocked', { key })));
      await deadLettered(bus, `${Placed.name}.shop`, 8);
      await Promise.all(keys.map((key) => bus.publish(Placed, 'bad, free', { key: `other ${key}` })));
      await deadLettered(bus, `${Placed.name}.shop`, 16);
      await Promise.all(keys.map((key) => bus.publish(Placed, 'slow', { key })));
      await atLeast(8, started);
      await bus.deadLetters(`${Placed.name}.shop`).redrive();
      await atLeast(16, started);
      await ticks(10);
      expect(started.slice(8)).toEqual(keys.map(() => 'bad, free'));
      gate.open();
      expect((await atLeast(24, started)).slice(16)).toEqual(keys.map(() => 'bad, blocked'));
    });

    it('wait for the next subscriber, which repeats none that is finished', async () => {
      const Placed = newTopic();
      const group = `${Placed.name}.shop`;
      const seen: string[] = [];
      const first = await shop(Placed, (order) => seen.push(order));
      for (const order of ['bad 1', 'bad 2']) await first.publish(Placed, order, { key: 'ada' });
      await deadLettered(first, group, 2);
      await first.deadLetters(group).redrive({ limit: 1 });
      await atLeast(1, seen);
      await first.handler(`subscribe ${Placed.name}`)!.close(WAIT_MS);
      await first.deadLetters(group).redrive();
      await shop(Placed, (order) => seen.push(order), { from: 'latest' });
      expect(await atLeast(2, seen)).toEqual(['bad 1', 'bad 2']);
    });

    it('reach every instance of a named broadcast group', async () => {
      const Placed = newTopic(2);
      const group = `${Placed.name}.shop.cache.broadcast`;
      const seen: string[] = [];
      const instance = (name: string): Promise<Bus> =>
        shop(Placed, () => seen.push(name), { broadcast: true, group: 'cache' });
      const bus = await instance('first');
      await bus.publish(Placed, 'bad');
      await deadLettered(bus, group, 1);
      await instance('second');
      await bus.deadLetters(group).redrive();
      expect((await atLeast(2, seen)).toSorted()).toEqual(['first', 'second']);
    });

    it('that an earlier release wrote to the topic reach their group, but no table or history', async () => {
      const Prices = newTopic();
      const seen: string[] = [];
      const bus = await shop(Prices, (price) => seen.push(price));
      await bus.publish(Prices, 'new', { key: 'anvil' });
      const headers = new Map([['tl-for-group', bytesOf(`${Prices.name}.shop`)]]);
      await (await kit.engine()).publish([message(Prices.name, '"old"', { keyText: 'anvil', headers })]);
      expect(await atLeast(2, seen)).toEqual(['new', 'old']);
      const table = bus.table(Prices);
      await table.ready();
      expect(table.get('anvil')).toBe('new');
      expect((await all(bus.history(Prices))).map(({ payload }) => payload)).toEqual(['new']);
    });

    if (!kit.tested.features.transactions) return;
    it("commit the sends of a transactional handler once, and leave the group's position", async () => {
      const [Placed, Billed] = [newTopic(), newTopic()];
      const options = { transactional: true, retry: { attempts: 3, backoff: fixed(10) } };
      const bill = async (order: string, event: Message, bus: Bus): Promise<void> => {
        await bus.publish(Billed, `${event.attempt}: ${order}`, { cause: event });
        if (order === 'bad 1' && event.attempt === 1) throw new Error('not yet');
      };
      const bills: string[] = [];
      const operator = await shop(Billed, (text) => bills.push(text), { broadcast: true });
      const first = await shop(Placed, bill, options);
      for (const order of ['bad 1', 'bad 2', 'good']) await first.publish(Placed, order);
      await until('the good one is billed', () => bills.length === 1, FIRST_TRANSACTION_MS);
      await operator.deadLetters(`${Placed.name}.shop`).redrive({ limit: 1 });
      await atLeast(2, bills);
      await first.handler(`subscribe ${Placed.name}`)!.close(WAIT_MS);
      await shop(Placed, bill, options);
      await operator.deadLetters(`${Placed.name}.shop`).redrive();
      expect(await atLeast(3, bills)).toEqual(['1: good', '2: bad 1', '1: bad 2']);
    });
  });
}
