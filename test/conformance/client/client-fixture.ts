import { type ClientOptions, KafkaClient, KafkaError } from '@trunkline/kafka-client';
import { ZERO_UUID, utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { CreatePartitions, CreateTopics, DeleteTopics, Produce } from '@trunkline/kafka-protocol';
import { type NewRecord, buildBatch } from '@trunkline/kafka-records';
import { until } from '@trunkline/test-support';
import { type RunningBroker, type TestedBroker, nodePorts } from './brokers.js';
import { waitForMarkers } from './transaction-markers.js';

const REQUEST_TIMEOUT_MS = 10_000;
const CONTROLLER = { kind: 'controller' } as const;

/** A running broker. If it has no `close`, the fixture does not own it and leaves it running. */
export type BorrowedBroker = Pick<RunningBroker, 'bootstrap'> & Partial<Pick<RunningBroker, 'close'>>;

/** A client for a running broker. `close()` deletes the topics that were created through the fixture. */
export class ClientFixture {
  readonly client: KafkaClient;
  readonly #running: BorrowedBroker;
  readonly #prefix: string;
  readonly #topics = new Set<string>();
  #nameCount = 0;

  /** `prefix` starts every name that this fixture generates. */
  constructor(running: BorrowedBroker, prefix: string, options: Partial<ClientOptions> = {}) {
    this.#running = running;
    this.#prefix = prefix;
    this.client = new KafkaClient({ bootstrap: running.bootstrap, ...options }, nodePorts());
  }

  /** Starts the broker. Closing the fixture stops it. */
  static async start<World extends ClientFixture>(
    this: new (running: BorrowedBroker) => World,
    tested: Pick<TestedBroker, 'start'>,
    config?: Readonly<Record<string, string>>,
  ): Promise<World> {
    const running = await tested.start(config);
    const fixture = new this(running);
    try {
      await fixture.client.connect();
    } catch (reason) {
      await fixture.close();
      throw reason;
    }
    return fixture;
  }

  get bootstrap(): string {
    return this.#running.bootstrap;
  }

  /** Returns a unique name. */
  name(label = 'topic'): string {
    this.#nameCount += 1;
    return `${this.#prefix}-${label}-${process.pid}-${Date.now()}-${this.#nameCount}`;
  }

  /** Creates a topic and waits until its partitions have leaders. */
  async topic(partitions = 1, name = this.name(), configs: Readonly<Record<string, string>> = {}): Promise<string> {
    await this.create(name, partitions, configs);
    await until(`${name} has leaders`, async () => {
      await this.client.cluster.refresh([name]);
      return this.client.cluster.image.topics.get(name)?.partitions.every(({ leader }) => leader >= 0);
    });
    return name;
  }

  /** Creates a topic with one partition and the given configs. */
  topicWith(configs: Readonly<Record<string, string>>): Promise<string> {
    return this.topic(1, this.name(), configs);
  }

  protected async create(
    name: string,
    numPartitions: number,
    configs: Readonly<Record<string, string>>,
  ): Promise<void> {
    const entries = Object.entries(configs).map(([key, value]) => ({ name: key, value }));
    const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: entries }];
    const { body } = await this.client.cluster.request(CONTROLLER, CreateTopics, {
      topics,
      timeoutMs: REQUEST_TIMEOUT_MS,
    });
    const { errorCode, errorMessage } = body.topics[0]!;
    if (errorCode !== 0) throw new Error(`creating topic ${name} failed: error ${errorCode} ${errorMessage ?? ''}`);
    this.#topics.add(name);
  }

  /** Adds partitions to a topic until it has `count` in total. */
  async addPartitions(name: string, count: number): Promise<void> {
    const request = {
      topics: [{ name, count, assignments: null }],
      timeoutMs: REQUEST_TIMEOUT_MS,
      validateOnly: false,
    };
    const { body } = await this.client.cluster.request(CONTROLLER, CreatePartitions, request);
    const { errorCode, errorMessage } = body.results[0]!;
    if (errorCode !== 0)
      throw new Error(`adding partitions to ${name} failed: error ${errorCode} ${errorMessage ?? ''}`);
  }

  async deleteTopic(name: string): Promise<void> {
    this.#topics.delete(name);
    await this.#delete([name]);
  }

  async #delete(topicNames: readonly string[]): Promise<void> {
    const topics = topicNames.map((name) => ({ name, topicId: ZERO_UUID }));
    await this.client.cluster.request(CONTROLLER, DeleteTopics, (version) =>
      version >= 6 ? { topics, timeoutMs: REQUEST_TIMEOUT_MS } : { topicNames, timeoutMs: REQUEST_TIMEOUT_MS },
    );
  }

  /** Returns the leader of a partition, or the leader of partition 0 if the partition is not in the metadata yet. */
  async leaderOf(topic: string, partition: number): Promise<{ readonly kind: 'node'; readonly nodeId: number }> {
    const { partitions } = (await this.client.cluster.topic(topic))!;
    return { kind: 'node', nodeId: (partitions[partition] ?? partitions[0]!).leader };
  }

  /**
   * Writes one batch with a raw Produce request and resolves with its base offset. Retries while a new leader is not
   * ready.
   */
  async write(topic: string, partition: number, batch: Uint8Array): Promise<number> {
    const target = await this.leaderOf(topic, partition);
    const { topicId } = (await this.client.cluster.topic(topic))!;
    return await until(`${topic}/${partition} is written`, async () => {
      const { body } = await this.client.cluster.request(target, Produce, {
        transactionalId: null,
        acks: -1,
        timeoutMs: REQUEST_TIMEOUT_MS,
        topicData: [{ name: topic, topicId, partitionData: [{ index: partition, records: batch }] }],
      });
      const { errorCode, errorMessage, baseOffset } = body.responses[0]!.partitionResponses[0]!;
      if (errorCode !== 0) throw new Error(`error ${errorCode} ${errorMessage ?? ''}`);
      return Number(baseOffset);
    });
  }

  /** Writes the strings as the values of one batch and resolves with its base offset. */
  async writeValues(
    topic: string,
    partition: number,
    values: readonly string[],
    timestampMs = Date.now(),
  ): Promise<number> {
    const records: NewRecord[] = values.map((value) => ({ value: utf8(value), timestampMs }));
    return await this.write(topic, partition, buildBatch(records, { crc32c }));
  }

  async close(): Promise<void> {
    try {
      if (this.#topics.size === 0) return;
      await waitForMarkers(this.bootstrap);
      // A failed deletion is harmless: the topics disappear when the broker stops.
      await this.#delete([...this.#topics]).catch(() => {});
    } finally {
      await this.client.close();
      await this.#running.close?.();
    }
  }
}

/** Resolves with the error code that the call rejects with, or with "no error". */
export async function codeOf(call: Promise<unknown>): Promise<string> {
  return await call.then(
    () => 'no error',
    (reason: unknown) => (reason instanceof KafkaError ? reason.code : String(reason)),
  );
}
