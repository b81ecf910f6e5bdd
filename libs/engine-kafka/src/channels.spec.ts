import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/client';
import { ZERO_UUID, silentLogger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { CreateTopics, Metadata, errorCode } from '@trunkline/protocol';
import { ManualClock, ScriptedCluster, SimRandom } from '@trunkline/testing';
import { Channels, existingTopic } from './channels.js';
import { kafkaSettings } from './options.js';

const LED = { epoch: 1 };
const STEP_MS = 20;

/** Three brokers that make topics of three replicas as Apache Kafka does: only while all of them are up. */
class World {
  readonly clock = new ManualClock();
  readonly brokers = new ScriptedCluster(3);
  /** Of those that take replicas; Metadata names `brokers.named`, which may know it later. */
  up = 3;
  /** Topic configs that the brokers reject with POLICY_VIOLATION, as managed services do. */
  forbidden: readonly string[] = [];
  /** The names of the configs in all requests so far. */
  readonly requested = new Set<string>();
  readonly #client: KafkaClient;
  readonly #channels: Channels;

  constructor() {
    const { clock, brokers } = this;
    brokers.topics = [{ name: '__consumer_offsets', leaders: [1, 2, 3].map((leader) => ({ leader, ...LED })) }];
    for (const broker of brokers.brokers)
      broker.on(CreateTopics, ({ topics, validateOnly }) => this.#create(topics, validateOnly));
    const ports = { network: brokers.network, clock, random: new SimRandom(7), crc32c, logger: silentLogger };
    this.#client = new KafkaClient({ bootstrap: brokers.bootstrap }, ports);
    const settings = kafkaSettings({ brokers: brokers.bootstrap, replicationFactor: 3, deliveryTimeoutMs: 20_000 });
    this.#channels = new Channels(this.#client.cluster, settings, silentLogger);
  }

  #create(topics: readonly { name: string; configs: readonly { name: string }[] }[], validateOnly: boolean) {
    const configs = topics.flatMap((topic) => topic.configs.map(({ name }) => name));
    for (const name of configs) this.requested.add(name);
    if (configs.some((name) => this.forbidden.includes(name))) {
      const violation = { errorCode: errorCode('POLICY_VIOLATION'), errorMessage: 'not allowed' };
      return { throttleTimeMs: 0, topics: topics.map(({ name }) => ({ name, ...violation })) };
    }
    const refused = { errorCode: errorCode('INVALID_REPLICATION_FACTOR'), errorMessage: `only ${this.up} registered` };
    if (this.up < 3) return { throttleTimeMs: 0, topics: topics.map(({ name }) => ({ name, ...refused })) };
    const made = topics.map(({ name }) => ({ name, leaders: [{ leader: 1, ...LED }] }));
    if (!validateOnly) this.brokers.topics = [...this.brokers.topics, ...made];
    return { throttleTimeMs: 0, topics: topics.map(({ name }) => ({ name, errorCode: 0, errorMessage: null })) };
  }

  ensure(then?: Readonly<Record<number, () => void>>): Promise<{ said: string; afterMs: number }> {
    return this.#watch(this.#channels.ensure([{ channel: 'mail' }]), then);
  }

  ensureInbox(): Promise<{ said: string }> {
    return this.#watch(this.#channels.ensure([{ channel: 'mail.inbox', flush: 'os', retentionMs: 600_000 }]));
  }

  count(then?: Readonly<Record<number, () => void>>): Promise<{ said: string; afterMs: number }> {
    return this.#watch(
      existingTopic(this.#client.cluster, 'mail').then(({ partitions }) => partitions.length),
      then,
    );
  }

  /** Lets time go on; `then`: what happens meanwhile, by milliseconds. Answers how it ended, and when. */
  async #watch(doing: Promise<number | void>, then: Readonly<Record<number, () => void>> = {}) {
    let said: string | undefined;
    doing.then(
      (count) => (said = count === undefined ? 'made' : String(count)),
      (reason: unknown) => (said = String(reason)),
    );
    for (let afterMs = 0; afterMs < 60_000; afterMs += STEP_MS) {
      for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
      if (said !== undefined) return { said, afterMs };
      then[afterMs]?.();
      this.clock.advance(STEP_MS);
    }
    throw new Error('neither made nor refused within a minute');
  }

  async close(): Promise<void> {
    await this.#channels.close();
    await this.#client.close();
  }
}

let world: World;
beforeEach(() => {
  world = new World();
});
afterEach(() => world.close());

it('waits for a broker that is away before it makes a topic', async () => {
  world.up = 2;
  const { said, afterMs } = await world.ensure({
    1_000: () => (world.brokers.named = [1, 2]), // Told to end, it is named a while longer.
    14_000: () => (world.brokers.named = [1, 2, 3]),
    15_000: () => (world.up = 3),
  });
  expect(said).toBe('made');
  expect(afterMs).toBeLessThan(16_000);
});

it('says who is away when the time is over', async () => {
  world.up = 2;
  world.brokers.named = [1, 2];
  const { said, afterMs } = await world.ensure();
  expect(said).toMatch(/ENGINE_UNAVAILABLE.*topic mail.*only 2 registered; 2 of 3 brokers are up: start 3, or set/);
  expect(afterMs).toBeGreaterThanOrEqual(20_000);
  expect(afterMs).toBeLessThan(22_000);
});

it('waits for brokers that start one after the other', async () => {
  world.up = 1;
  world.brokers.named = [1];
  world.brokers.topics = []; // Nobody has ever read in a group: who belongs to the cluster is not known.
  const { said } = await world.ensure({
    2_000: () => (world.brokers.named = [1, 2]),
    4_000: () => (world.brokers.named = [1, 2, 3]),
    4_500: () => (world.up = 3),
  });
  expect(said).toBe('made');
});

it('refuses soon where no broker is away, and there are too few', async () => {
  world.up = 1;
  world.brokers.named = [1];
  world.brokers.topics = [{ name: '__consumer_offsets', leaders: [{ leader: 1, ...LED }] }];
  const { said, afterMs } = await world.ensure();
  expect(said).toMatch(/ENGINE_REFUSED.*topic mail.*the cluster has 1 broker: add some, or set replicationFactor to 1/);
  expect(afterMs).toBeLessThan(5_000);
});

it('waits for brokers that have not heard of a topic yet', async () => {
  const { said, afterMs } = await world.count({
    2_000: () => (world.brokers.topics = [{ name: 'mail', leaders: [{ leader: 1, ...LED }] }]),
  });
  expect(said).toBe('1');
  expect(afterMs).toBeLessThan(3_000);
  world.brokers.topics = [];
});

it('refuses a topic that nobody has made', async () => {
  const { said, afterMs } = await world.count();
  expect(said).toMatch(/ENGINE_REFUSED.*topic mail does not exist; make it before/);
  expect(afterMs).toBeLessThan(7_000);
});

it('names the missing permission for a topic that it may create but not describe', async () => {
  const denied = { errorCode: errorCode('TOPIC_AUTHORIZATION_FAILED'), topicId: ZERO_UUID, partitions: [] };
  const brokers = world.brokers.brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port }));
  for (const broker of world.brokers.brokers) {
    broker.on(Metadata, ({ topics }) => ({
      brokers,
      controllerId: 1,
      topics: (topics ?? []).map(({ name }) => ({ name, ...denied })),
    }));
  }
  const { said, afterMs } = await world.ensure();
  expect(said).toContain('TOPIC_AUTHORIZATION_FAILED');
  expect(afterMs).toBeLessThan(2_000);
});

it('does not send trunkline.flush to other brokers, and leaves out a segment.ms that they reject', async () => {
  world.forbidden = ['trunkline.flush', 'segment.ms'];
  expect((await world.ensureInbox()).said).toBe('made');
  expect([...world.requested].toSorted()).toEqual(['max.message.bytes', 'retention.ms', 'segment.ms']);
});
