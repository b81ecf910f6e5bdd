import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import {
  Admin,
  type AdminOptions,
  KafkaClient,
  type NewTopic,
  Producer,
  type ProducerOptions,
  type SaslOptions,
} from '@trunkline/kafka-client';
import { until } from '@trunkline/test-support';
import { isDeepStrictEqual } from 'node:util';
import { type RunningBroker, type TestedBroker, kafkaBrokers, nodePorts } from './brokers.js';
import { waitForMarkers } from './transaction-markers.js';

/** An admin client for a running broker. `close()` removes the topics, producers and clients that the specs created. */
export class AdminFixture {
  readonly admin: Admin;
  readonly #topics: string[] = [];
  readonly #producers: Producer[] = [];
  readonly #clients: KafkaClient[] = [];
  #nameCount = 0;

  constructor(
    readonly running: RunningBroker,
    readonly tested: TestedBroker,
    sasl?: SaslOptions,
  ) {
    this.admin = this.newAdmin({}, this.client(sasl));
  }

  /** Returns a unique name. */
  name(label: string): string {
    this.#nameCount += 1;
    return `admin-${label}-${process.pid}-${Date.now()}-${this.#nameCount}`;
  }

  client(sasl?: SaslOptions): KafkaClient {
    const options = { bootstrap: this.running.bootstrap, ...(sasl !== undefined && { sasl }) };
    const client = new KafkaClient(options, nodePorts());
    this.#clients.push(client);
    return client;
  }

  newAdmin(options: AdminOptions = {}, client = this.#clients[0]!): Admin {
    return new Admin(client.cluster, { timeoutMs: 15_000, unknownTopicWaitMs: 0, ...options });
  }

  async topic(topic: Partial<NewTopic> = {}): Promise<string> {
    const name = topic.name ?? this.name('topic');
    (await this.admin.topics.create([{ ...topic, name }])).check();
    this.#topics.push(name);
    await waitUntilUsable(this.admin, name);
    return name;
  }

  producer(options: ProducerOptions = {}): Producer {
    const producer = new Producer(this.#clients[0]!.cluster, options);
    this.#producers.push(producer);
    return producer;
  }

  /** Sends each value to partition 0 in its own batch. */
  async send(topic: string, values: readonly string[], timestampsMs: readonly number[] = []): Promise<void> {
    const producer = this.producer();
    for (const [index, value] of values.entries()) {
      const timestampMs = timestampsMs[index];
      await producer.send({ topic, partition: 0, value, ...(timestampMs !== undefined && { timestampMs }) });
    }
    await producer.close();
  }

  async close(): Promise<void> {
    await Promise.all(this.#producers.map((producer) => producer.close({ timeoutMs: 1_000 }).catch(() => {})));
    try {
      await waitForMarkers(this.running.bootstrap);
      await this.admin.topics.delete(this.#topics);
    } finally {
      await this.admin.close();
      for (const client of this.#clients) await client.close();
      await this.running.close();
    }
  }
}

/**
 * Waits until a new topic is usable. Apache Kafka responds as soon as its controller knows the topic; the brokers learn
 * of it later and then create the replicas.
 */
export async function waitUntilUsable(admin: Admin, topic: string): Promise<void> {
  await until(`${topic} is usable`, async () => {
    const { partitions } = (await admin.topics.describe([topic])).value(topic);
    (
      await admin.offsets.list(partitions.map(({ partition }) => ({ topic, partition, at: 'latest' as const })))
    ).check();
    return true;
  });
}

/** Runs the same specs against each broker. */
export function describeAdmin(
  label: string,
  defineSpecs: (fixture: () => AdminFixture, tested: TestedBroker) => void,
  brokers: readonly TestedBroker[] = kafkaBrokers(),
): void {
  for (const tested of brokers) {
    describe(`${label} on ${tested.name}`, () => {
      let fixture: AdminFixture;
      beforeAll(async () => {
        fixture = new AdminFixture(await tested.start(), tested);
      });
      afterAll(() => fixture?.close());
      defineSpecs(() => fixture, tested);
    });
  }
}

/** Waits until `read` returns `expected`. A broker exposes a change shortly after it has acknowledged it. */
export async function eventually<T>(read: () => Promise<T>, expected: T): Promise<void> {
  let last: T | undefined;
  await until(
    `the value is ${JSON.stringify(expected)}`,
    async () => isDeepStrictEqual((last = await read()), expected),
    10_000,
  ).catch(() => expect(last).toEqual(expected));
}
