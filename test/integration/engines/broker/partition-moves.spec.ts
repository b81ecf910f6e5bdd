import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, type Message, type SubscribeOptions, text, topic } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { kafka } from '@trunkline/engine-kafka';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  apacheKafkaVersion,
  describeUnless,
  freePort,
  freePorts,
  startApacheKafka,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { startTrunkline } from '../../../conformance/engines/trunkline-process.js';

const WAIT_MS = 25_000;
const PARTITIONS = [0, 1, 2, 3];

interface EngineOptions {
  readonly revokeDeadlineMs?: number;
}

interface Server {
  readonly engine: (options: EngineOptions) => BusEngine;
  readonly close: () => Promise<void>;
}

let topics = 0;

/** Instances of one subscriber. The event `long` runs in the first instance until the test ends it. */
class Service {
  readonly topic = topic(`moves-${topics++}`, text(), { partitions: PARTITIONS.length });
  readonly runs: { readonly event: string; readonly instance: number; readonly message: Message }[] = [];
  readonly #buses: Bus[] = [];
  readonly #ends = new Map<number, () => void>();
  readonly #sender: Bus;

  constructor(private readonly server: Server) {
    this.#sender = new Bus({ service: 'shop', engine: server.engine({}), clock: nodeClock, random: nodeRandom });
  }

  async addInstance(options: SubscribeOptions = {}, engineOptions: EngineOptions = {}) {
    const engine = this.server.engine(engineOptions);
    const bus = new Bus({ service: 'search', engine, clock: nodeClock, random: nodeRandom });
    const instance = this.#buses.push(bus) - 1;
    const handle = async (event: string, message: Message): Promise<void> => {
      this.runs.push({ event, instance, message });
      if (event === 'long' && instance === 0) await new Promise<void>((end) => this.#ends.set(message.partition, end));
    };
    const handler = bus.subscribe(this.topic, handle, options);
    await bus.start();
    const owns = (count: number) =>
      until(`instance ${instance} owns ${count}`, () => handler.health().assigned.length === count, WAIT_MS);
    const postpones = (count: number) =>
      until(
        `${count} are postponed`,
        () => (handler.health().notice?.match(/postponed/g)?.length ?? 0) === count,
        WAIT_MS,
      );
    return { bus, handler, owns, postpones };
  }

  /** Starts a long event in each of the partitions. The event `next` waits for it. */
  async startLongEvents(partitions = PARTITIONS): Promise<void> {
    await this.#sender.start();
    await this.serves('probe');
    for (const partition of partitions) {
      const { key } = this.runsOf('probe').find(({ message }) => message.partition === partition)!.message;
      for (const event of ['long', 'next']) await this.#sender.publish(this.topic, event, { key: key! });
    }
    await this.ran('long', partitions.length);
  }

  /** Publishes events with new keys, and waits for all of them. */
  async serves(event: string): Promise<void> {
    const keys = Array.from({ length: 40 }, (_, index) => `${event} ${index}`);
    await Promise.all(keys.map((key) => this.#sender.publish(this.topic, event, { key })));
    await this.ran(event, keys.length);
  }

  runsOf(event: string) {
    return this.runs.filter((run) => run.event === event);
  }

  ran(event: string, count: number): Promise<unknown> {
    return until(`${event} has run ${count} times`, () => this.runsOf(event).length >= count, WAIT_MS);
  }

  endLongEvents(partitions = PARTITIONS): void {
    for (const partition of partitions) this.#ends.get(partition)?.();
  }

  get repeats(): number {
    return this.runs.length - new Set(this.runs.map(({ message }) => message.id)).size;
  }

  async close(): Promise<void> {
    this.endLongEvents();
    await Promise.all([this.#sender, ...this.#buses].map((bus) => bus.close()));
  }
}

function testMoves(start: () => Promise<Server>, subscribeOptions: readonly SubscribeOptions[] = [{}]): void {
  let server: Server;
  let service: Service;
  beforeAll(async () => void (server = await start()), 120_000);
  afterEach(() => service.close());
  afterAll(() => server.close());

  it('serves other keys through several rebalances, and moves when its run ends', async () => {
    service = new Service(server);
    const first = await service.addInstance();
    await service.startLongEvents();
    await service.addInstance();
    await first.postpones(2);
    await Promise.all([service.addInstance(), service.addInstance()]);
    await first.postpones(3);
    await service.serves('meanwhile');
    expect(service.runsOf('next')).toEqual([]);
    service.endLongEvents();
    await first.owns(1);
    await Promise.all([service.serves('afterwards'), service.ran('next', 4)]);
    expect(service.repeats).toBe(0);
  });

  it('stays, and is still committed, if the new instance leaves', async () => {
    service = new Service(server);
    const first = await service.addInstance();
    await service.startLongEvents();
    const second = await service.addInstance();
    await first.postpones(2);
    await second.bus.close();
    await first.postpones(0);
    service.endLongEvents();
    await Promise.all([service.serves('meanwhile'), service.ran('next', 4)]);
    await (await service.addInstance()).owns(2);
    await service.serves('afterwards');
    expect(service.repeats).toBe(0);
  });

  it('moves once its run has passed timeoutMs', async () => {
    service = new Service(server);
    await service.addInstance({ timeoutMs: 1_000 });
    await service.startLongEvents();
    await service.addInstance();
    await service.ran('next', 2);
    expect(service.repeats).toBe(2);
  });

  describe.each(subscribeOptions)('with %j', (options) => {
    it.each(['stop', 'close'])('is released on %s when its own run ends, whatever revokeDeadlineMs is', async (how) => {
      service = new Service(server);
      const first = await service.addInstance(options, { revokeDeadlineMs: 100 });
      await service.startLongEvents([0, 1]);
      const stopped =
        how === 'stop' ? busInternals(first.bus).handlerControl.stop(120_000) : first.handler.close(120_000);
      await first.owns(2);
      const second = await service.addInstance(options);
      await second.owns(2);
      service.endLongEvents([0]);
      await service.ran('next', 1);
      await first.owns(1);
      service.endLongEvents([1]);
      await Promise.all([stopped, service.ran('next', 2), service.serves('afterwards')]);
      expect(service.runsOf('next').map(({ instance }) => instance)).toEqual([1, 1]);
      expect(service.repeats).toBe(0);
    });
  });
}

function kafkaServer(broker: { readonly bootstrap: string; close(): Promise<void> }): Server {
  return { engine: (options) => kafka({ brokers: [broker.bootstrap], ...options }), close: () => broker.close() };
}

describe('a partition with a long event', () => {
  describe('in memory', () => {
    const store = new MemoryStore();
    testMoves(async () => ({ engine: () => new MemoryEngine({ store }), close: async () => {} }));
  });
  describe('on a Trunkline broker', () => {
    testMoves(async () => kafkaServer(await startTrunkline(await freePort())), [{}, { transactional: true }]);
  });
  describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'on Apache Kafka', () => {
    testMoves(async () => kafkaServer(await startApacheKafka({ port: await freePorts(2) })));
  });
  describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
    testMoves(async () => {
      const server = await startRedis();
      return { engine: (options) => redis({ url: server.url, ...options }), close: () => server.close() };
    });
  });
});
