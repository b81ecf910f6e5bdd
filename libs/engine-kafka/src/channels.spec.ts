import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { sharedChannels } from '@trunkline/bus/engine';
import { KafkaClient } from '@trunkline/kafka-client';
import { ZERO_UUID, silentLogger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { CreateTopics, Metadata, errorCode } from '@trunkline/kafka-protocol';
import { ManualClock, ScriptedCluster, SimRandom } from '@trunkline/test-support';
import { Channels, existingTopic } from './channels.js';
import { kafkaSettings } from './options.js';

const EPOCH = { epoch: 1 };
const STEP_MS = 20;

/** Three brokers that, like Apache Kafka, create a topic with three replicas only while all three are up. */
class Fixture {
  readonly clock = new ManualClock();
  readonly brokers = new ScriptedCluster(3);
  /** The number of brokers that accept replicas. Metadata reports `brokers.named`, which may lag. */
  up = 3;
  /** Topic configs that the brokers reject with POLICY_VIOLATION, as managed services do. */
  forbidden: readonly string[] = [];
  /** The names of the configs in all requests so far. */
  readonly requested = new Set<string>();
  readonly #client: KafkaClient;
  readonly #channels: Channels;

  constructor() {
    const { clock, brokers } = this;
    brokers.topics = [{ name: '__consumer_offsets', leaders: [1, 2, 3].map((leader) => ({ leader, ...EPOCH })) }];
    for (const broker of brokers.brokers)
      broker.on(CreateTopics, ({ topics, validateOnly }) => this.#create(topics, validateOnly));
    const ports = { network: brokers.network, clock, random: new SimRandom(7), crc32c, logger: silentLogger };
    this.#client = new KafkaClient({ bootstrap: brokers.bootstrap }, ports);
    const settings = kafkaSettings({ brokers: brokers.bootstrap, replicationFactor: 3, deliveryTimeoutMs: 20_000 });
    this.#channels = new Channels(this.#client.cluster, settings, silentLogger, true);
  }

  #create(topics: readonly { name: string; configs: readonly { name: string }[] }[], validateOnly: boolean) {
    const configs = topics.flatMap((topic) => topic.configs.map(({ name }) => name));
    for (const name of configs) this.requested.add(name);
    if (configs.some((name) => this.forbidden.includes(name))) {
      const violation = { errorCode: errorCode('POLICY_VIOLATION'), errorMessage: 'not allowed' };
      return { throttleTimeMs: 0, topics: topics.map(({ name }) => ({ name, ...violation })) };
    }
    const rejection = {
      errorCode: errorCode('INVALID_REPLICATION_FACTOR'),
      errorMessage: `The target replication factor of 3 cannot be reached: only ${this.up} registered`,
    };
    if (this.up < 3) return { throttleTimeMs: 0, topics: topics.map(({ name }) => ({ name, ...rejection })) };
    const created = topics.map(({ name }) => ({ name, leaders: [{ leader: 1, ...EPOCH }] }));
    if (!validateOnly) this.brokers.topics = [...this.brokers.topics, ...created];
    return { throttleTimeMs: 0, topics: topics.map(({ name }) => ({ name, errorCode: 0, errorMessage: null })) };
  }

  ensure(events?: Readonly<Record<number, () => void>>): Promise<{ outcome: string; afterMs: number }> {
    return this.#run(this.#channels.ensure([{ channel: 'mail' }]), events);
  }

  ensureInbox(): Promise<{ outcome: string }> {
    return this.#run(this.#channels.ensure([{ channel: 'mail.inbox', flush: 'os', retentionMs: 600_000 }]));
  }

  ensureQueue(): Promise<{ outcome: string }> {
    return this.#run(this.#channels.ensure([{ channel: 'mail', isWork: true }]));
  }

  ensureAnnouncements(): Promise<{ outcome: string }> {
    return this.#run(this.#channels.ensure([sharedChannels().announcements]));
  }

  count(events?: Readonly<Record<number, () => void>>): Promise<{ outcome: string; afterMs: number }> {
    return this.#run(
      existingTopic(this.#client.cluster, 'mail').then(({ partitions }) => partitions.length),
      events,
    );
  }

  /**
   * Advances the clock until the operation settles, and returns its outcome and duration. `events` run at the given ms.
   */
  async #run(operation: Promise<number | void>, events: Readonly<Record<number, () => void>> = {}) {
    let outcome: string | undefined;
    operation.then(
      (count) => (outcome = count === undefined ? 'created' : String(count)),
      (reason: unknown) => (outcome = String(reason)),
    );
    for (let afterMs = 0; afterMs < 60_000; afterMs += STEP_MS) {
      for (let tick = 0; tick < 10; tick++) await new Promise((resolve) => setImmediate(resolve));
      if (outcome !== undefined) return { outcome, afterMs };
      events[afterMs]?.();
      this.clock.advance(STEP_MS);
    }
    throw new Error('the operation did not settle within a minute');
  }

  async close(): Promise<void> {
    await this.#channels.close();
    await this.#client.close();
  }
}

let fixture: Fixture;
beforeEach(() => {
  fixture = new Fixture();
});
afterEach(() => fixture.close());

it('waits for an offline broker before it creates a topic', async () => {
  fixture.up = 2;
  const { outcome, afterMs } = await fixture.ensure({
    1_000: () => (fixture.brokers.named = [1, 2]), // A broker that is shutting down stays listed for a moment.
    14_000: () => (fixture.brokers.named = [1, 2, 3]),
    15_000: () => (fixture.up = 3),
  });
  expect(outcome).toBe('created');
  expect(afterMs).toBeLessThan(16_000);
});

it('waits for a broker that stays listed throughout a slow shutdown', async () => {
  fixture.up = 2;
  const { outcome } = await fixture.ensure({ 15_000: () => (fixture.up = 3) });
  expect(outcome).toBe('created');
});

it('says that a listed broker takes no replicas when the delivery timeout expires', async () => {
  fixture.up = 2;
  const { outcome } = await fixture.ensure();
  expect(outcome).toMatch(/ENGINE_UNAVAILABLE.*topic mail.*some of the 3 brokers are shutting down or cordoned/);
});

it('names the offline broker when the delivery timeout expires', async () => {
  fixture.up = 2;
  fixture.brokers.named = [1, 2];
  const { outcome, afterMs } = await fixture.ensure();
  expect(outcome).toMatch(/ENGINE_UNAVAILABLE.*topic mail.*only 2 registered; 2 of 3 brokers are up: start 3, or set/);
  expect(afterMs).toBeGreaterThanOrEqual(20_000);
  expect(afterMs).toBeLessThan(22_000);
});

it('waits for brokers that start one after the other', async () => {
  fixture.up = 1;
  fixture.brokers.named = [1];
  fixture.brokers.topics = []; // No group has ever joined, so the size of the cluster is unknown.
  const { outcome } = await fixture.ensure({
    2_000: () => (fixture.brokers.named = [1, 2]),
    4_000: () => (fixture.brokers.named = [1, 2, 3]),
    4_500: () => (fixture.up = 3),
  });
  expect(outcome).toBe('created');
});

it('fails quickly if the cluster is too small and no broker is offline', async () => {
  fixture.up = 1;
  fixture.brokers.named = [1];
  fixture.brokers.topics = [{ name: '__consumer_offsets', leaders: [{ leader: 1, ...EPOCH }] }];
  const { outcome, afterMs } = await fixture.ensure();
  expect(outcome).toMatch(
    /ENGINE_REFUSED.*topic mail.*the cluster has 1 broker: add brokers, or set replicationFactor to 1/,
  );
  expect(afterMs).toBeLessThan(5_000);
});

it('waits for brokers that do not know a new topic yet', async () => {
  const { outcome, afterMs } = await fixture.count({
    2_000: () => (fixture.brokers.topics = [{ name: 'mail', leaders: [{ leader: 1, ...EPOCH }] }]),
  });
  expect(outcome).toBe('1');
  expect(afterMs).toBeLessThan(3_000);
  fixture.brokers.topics = [];
});

it('rejects a topic that was never created', async () => {
  const { outcome, afterMs } = await fixture.count();
  expect(outcome).toMatch(/ENGINE_REFUSED.*topic mail does not exist; create it first/);
  expect(afterMs).toBeLessThan(7_000);
});

it('names the missing permission for a topic that it may create but not describe', async () => {
  const denied = { errorCode: errorCode('TOPIC_AUTHORIZATION_FAILED'), topicId: ZERO_UUID, partitions: [] };
  const brokers = fixture.brokers.brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port }));
  for (const broker of fixture.brokers.brokers) {
    broker.on(Metadata, ({ topics }) => ({
      brokers,
      controllerId: 1,
      topics: (topics ?? []).map(({ name }) => ({ name, ...denied })),
    }));
  }
  const { outcome, afterMs } = await fixture.ensure();
  expect(outcome).toContain('TOPIC_AUTHORIZATION_FAILED');
  expect(afterMs).toBeLessThan(2_000);
});

it('does not send trunkline.flush to other brokers, and leaves out a segment.ms that they reject', async () => {
  fixture.forbidden = ['trunkline.flush', 'segment.ms'];
  expect((await fixture.ensureInbox()).outcome).toBe('created');
  expect([...fixture.requested].toSorted()).toEqual(['max.message.bytes', 'retention.ms', 'segment.ms']);
});

it("keeps segment.ms for the application's topics after the brokers reject the segment size of announcements", async () => {
  fixture.forbidden = ['segment.bytes'];
  expect(await fixture.ensureAnnouncements()).toMatchObject({ outcome: 'created' });
  fixture.requested.clear();
  expect(await fixture.ensureInbox()).toMatchObject({ outcome: 'created' });
  expect(fixture.requested).toContain('segment.ms');
});

it('creates a queue on brokers that do not allow its size limit to be removed', async () => {
  fixture.forbidden = ['retention.bytes'];
  expect(await fixture.ensureQueue()).toMatchObject({ outcome: 'created' });
  expect(fixture.requested).toContain('retention.bytes');
});

it('names the remedies if the brokers do not allow a queue without a retention', async () => {
  fixture.forbidden = ['retention.ms'];
  const { outcome } = await fixture.ensureQueue();
  expect(outcome).toMatch(/ENGINE_REFUSED.*POLICY_VIOLATION.*retention.ms=-1.*combined\(\).*expireJobs: true/);
});
