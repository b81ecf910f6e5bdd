import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { type Admin, GroupMember, type TopicImage } from '@trunkline/kafka-client';
import { KafkaClient, type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';

const range = (from: number, count: number) => Array.from({ length: count }, (_, index) => from + index);
const sorted = (numbers: Iterable<number>) => [...numbers].toSorted((a, b) => a - b);
const isCaughtUp = async (bus: Bus) => (await bus.metrics().handlers[0]!.lag()) === 0;
const pricesTopic = (id: number) => topic(`prices-${id}`, json<number>(), { partitions: 2 });

/** An operator changes topics under running buses. The tests share one broker, so each uses names of its own. */
export function describeChangedTopics(bootstrap: () => string): void {
  const buses: Bus[] = [];
  let id = 0;
  let Prices: ReturnType<typeof pricesTopic>;
  let logger: RecordingLogger;
  let operator: KafkaClient;
  let admin: Admin;

  beforeEach(async () => {
    Prices = pricesTopic(++id);
    logger = new RecordingLogger();
    const bus = createBus({}, 'operator');
    await bus.start();
    operator = bus.native(KafkaClient);
    admin = operator.admin();
  });
  afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())));

  function createBus(options: Partial<KafkaOptions> = {}, service = 'shop'): Bus {
    const engine = kafka({ brokers: [bootstrap()], metadataMaxAgeMs: 200, heartbeatMs: 100, commitMs: 10, ...options });
    const bus = new Bus({ service: `${service}-${id}`, engine, logger, clock: nodeClock, random: nodeRandom });
    buses.push(bus);
    return bus;
  }

  /** Apache Kafka's controller confirms a change before its broker has applied it. */
  async function brokerShows(name: string, isChanged: (current: TopicImage | undefined) => boolean): Promise<void> {
    await until(`the metadata of ${name} has changed`, async () => {
      await operator.cluster.refresh([name], true);
      return isChanged(operator.cluster.image.topics.get(name));
    });
  }

  async function remove(name: string): Promise<void> {
    (await admin.topics.delete([name])).check();
    await brokerShows(name, (current) => current === undefined);
  }

  async function create(name: string, partitions: number): Promise<void> {
    (await admin.topics.create([{ name, partitions }])).check();
    await brokerShows(name, (current) => current?.partitions.length === partitions);
  }

  /** Publishes with a new bus, which knows the current partitions. The key of a price is its last two digits. */
  async function publish(prices: readonly number[]): Promise<void> {
    const bus = createBus();
    await bus.start();
    await Promise.all(prices.map((price) => bus.publish(Prices, price, { key: String(price % 100) })));
    await bus.close();
  }

  async function grow(): Promise<void> {
    (await admin.topics.createPartitions([{ topic: Prices.name, total: 6 }])).check();
    await brokerShows(Prices.name, (current) => current?.partitions.length === 6);
  }

  async function recreate(name: string, partitions: number): Promise<void> {
    await remove(name);
    await create(name, partitions);
  }

  describe('after partitions are added', () => {
    it.each([[{ broadcast: true }], [{ from: 'latest' }]] as const)(
      'a subscriber with %j receives what was written to them before it noticed',
      async (options) => {
        await publish([99]);
        const bus = createBus({ metadataMaxAgeMs: 60_000 });
        const seen = new Set<number>();
        bus.subscribe(Prices, (price) => void seen.add(price), options);
        await bus.start();
        await grow();
        await publish(range(0, 30));
        await bus.native(KafkaClient).cluster.refresh([Prices.name]);
        await until('all prices have arrived', () => seen.size >= 30);
        expect(sorted(seen)).toEqual(range(0, 30));
      },
    );

    it("a group with from: 'latest' that was stopped meanwhile reads them from the start", async () => {
      const seen = new Set<number>();
      const start = async () => {
        const bus = createBus();
        bus.subscribe(Prices, (price) => void seen.add(price), { from: 'latest' });
        await bus.start();
        return bus;
      };
      await publish([99]);
      await (await start()).close();
      await grow();
      await publish(range(0, 30));
      await start();
      await until('all prices have arrived', () => seen.size >= 30);
      expect(sorted(seen)).toEqual(range(0, 30));
    });

    it("history yields each key's events in order, although the key moved and the reader has not noticed", async () => {
      await publish(range(0, 12));
      const bus = createBus({ metadataMaxAgeMs: 60_000 });
      await bus.start();
      await Array.fromAsync(bus.history(Prices));
      await publish(range(100, 12));
      await grow();
      await publish(range(200, 12));
      for (const key of range(0, 12)) {
        const prices = await Array.fromAsync(bus.history(Prices, { key: String(key) }), ({ payload }) => payload);
        expect(prices).toEqual([key, 100 + key, 200 + key]);
      }
    });

    it('a table holds the newest value of a key that moved to another partition', async () => {
      await publish(range(0, 30));
      await grow();
      await publish(range(100, 30));
      const bus = createBus();
      const table = bus.table(Prices);
      await bus.start();
      await table.ready();
      expect(sorted([...table].map(([, price]) => price))).toEqual(range(100, 30));
    });
  });

  it('after a group is moved to offsets without records, its backlog has the time of the next event', async () => {
    await create(Prices.name, 1);
    const producers = range(0, 10).map((each) => operator.producer({ transactionalId: `${Prices.name}-${each}` }));
    for (const producer of producers) {
      await producer.initTransactions();
      producer.beginTransaction();
      await producer.send({ topic: Prices.name, value: '1' });
    }
    for (const producer of producers) await producer.commitTransaction();
    const bus = createBus();
    await bus.start();
    const history = () => Array.fromAsync(bus.history(Prices), ({ message }) => message.timestampMs);
    await until('the ten markers are written', async () => (await history()).length === 10);
    await bus.publish(Prices, 2);
    const group = bus.group(Prices);
    (await admin.groups.alterOffsets(group.name, [{ topic: Prices.name, partition: 0, offset: 10 }])).check();
    expect((await group.backlog()).oldestAtMs).toBe((await history())[10]);
  });

  describe('after a topic is re-created', () => {
    it.each([1, 2, 4])('with %i partitions, subscribers and tables read all of the new one', async (partitions) => {
      const bus = createBus();
      const [group, broadcast] = [new Set<number>(), new Set<number>()];
      bus.subscribe(Prices, (price) => void group.add(price), { from: 'latest' });
      bus.subscribe(Prices, (price) => void broadcast.add(price), { broadcast: true });
      const table = bus.table(Prices);
      await bus.start();
      await table.ready();
      await publish(range(0, 40));
      await until(
        'the old topic is consumed',
        async () => broadcast.size + table.size === 80 && (await isCaughtUp(bus)),
      );

      await recreate(Prices.name, partitions);
      await publish(range(100, 10));
      await until('the new topic is consumed', () => group.size === 50 && broadcast.size === 50 && table.size === 10);
      expect(sorted([...table].map(([, price]) => price))).toEqual(range(100, 10));
      await until('the new offsets are committed', () => isCaughtUp(bus));
      await until('the bus is healthy', () => bus.health().status === 'up');
    });

    it('a commit that waited for the deleted topic is rejected', async () => {
      await publish([1]);
      const bus = createBus();
      await bus.start();
      const listener = { onAssigned: () => {}, onRevoked: () => {}, onLost: () => {} };
      const { cluster } = bus.native(KafkaClient);
      await cluster.topic(Prices.name);
      const member = new GroupMember(cluster, { groupId: `readers-${id}`, topics: ['other'] }, listener);
      try {
        await member.ready;
        await member.commit([{ topic: Prices.name, partition: 0, offset: 1 }]);
        await remove(Prices.name);
        await cluster.refresh([Prices.name]);
        const outcome = member.commit([{ topic: Prices.name, partition: 0, offset: 20 }]).catch(String);
        await create(Prices.name, 2);
        await cluster.refresh([Prices.name]);
        expect(await outcome).toMatch(/INCONSISTENT_TOPIC_ID.*deleted and re-created/);
        expect(await member.committed([{ topic: Prices.name, partition: 0 }])).toEqual([undefined]);
      } finally {
        await member.close();
      }
    });

    it('a pause applies although its offset is lower than that of the last one', async () => {
      const Mail = queue(`mail-${id}`, json<number>());
      const bus = createBus();
      bus.work(Mail, () => {});
      await bus.start();
      const isIn = (state: string) => () => bus.health().lanes[0]!.state === state;
      await bus.group(Mail).pause();
      await until('the worker is paused', isIn('paused'));
      await recreate('trunkline.pauses', 1);
      await until('the pause has ended with its topic', isIn('running'));
      await bus.group(Mail).pause();
      await until('the worker is paused again', isIn('paused'));
      expect(await bus.group(Mail).isPaused()).toBe(true);
    });
  });

  describe('after a topic is deleted', () => {
    it('the next send creates it again', async () => {
      const bus = createBus();
      await bus.start();
      await bus.publish(Prices, 1);
      await remove(Prices.name);
      await bus.publish(Prices, 2);
      const stored: number[] = [];
      for await (const { payload } of bus.history(Prices)) stored.push(payload);
      expect(stored).toEqual([2]);
      expect(logger.messages('warn')).toContainEqual(expect.stringContaining(`topic ${Prices.name} was deleted`));
    });

    it('a caller restores its inbox', async () => {
      const Double = call(`double-${id}`, { request: json<number>(), reply: json<number>() });
      const [caller, responder] = [createBus({ push: false }), createBus({}, 'math')]; // Routed replies need no inbox.
      responder.respond(Double, (number) => 2 * number);
      await Promise.all([caller.start(), responder.start()]);
      expect(await caller.request(Double, 1)).toBe(2);
      await remove(`shop-${id}.inbox`);
      await until('health reports it', () => caller.health().status === 'down');
      await until('the inbox is back', () => caller.health().status === 'up', 15_000);
      expect(await caller.request(Double, 2)).toBe(4);
    });
  });
}
