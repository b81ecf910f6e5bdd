import { type ClientOptions, Consumer, KafkaClient, type Producer } from '@trunkline/kafka-client';
import { asError, fromUtf8 } from '@trunkline/kernel';
import { type ApacheKafkaCluster, startApacheKafkaCluster, until } from '@trunkline/test-support';
import { nodePorts } from './brokers.js';

/** Three partitions that are replicated on all nodes. Each node leads one. */
export const THREE_PARTITIONS = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
];
/** With this config, acknowledged records survive the loss of one node. */
export const MIN_ISR_2 = { 'min.insync.replicas': '2' };

const HEALTHY_TIMEOUT_MS = 60_000;
/** The maximum number of unacknowledged records of a background producer. */
const MAX_IN_FLIGHT = 200;

/** A running three-node cluster, with the topics and clients of one spec file. */
export class ThreeNodes {
  readonly #clients: KafkaClient[] = [];
  readonly #topics: string[] = [];
  #nameCount = 0;

  private constructor(
    readonly cluster: ApacheKafkaCluster,
    readonly client: KafkaClient,
  ) {}

  static async start(port: number): Promise<ThreeNodes> {
    const cluster = await startApacheKafkaCluster({ port });
    const client = new KafkaClient({ bootstrap: cluster.bootstrap }, nodePorts());
    const nodes = new ThreeNodes(cluster, client);
    try {
      await nodes.waitUntilHealthy();
    } catch (reason) {
      await nodes.close();
      throw reason;
    }
    return nodes;
  }

  name(label: string): string {
    this.#nameCount += 1;
    return `three-${label}-${this.#nameCount}`;
  }

  /** Creates a client that is closed with the cluster. */
  newClient(options: Partial<ClientOptions> = {}): KafkaClient {
    const client = new KafkaClient({ bootstrap: this.cluster.bootstrap, ...options }, nodePorts());
    this.#clients.push(client);
    return client;
  }

  /**
   * Creates a topic from the replicas of each partition, preferred leader first. Resolves once every partition has a
   * leader.
   */
  async topic(
    assignments: readonly (readonly number[])[],
    configs: Readonly<Record<string, string>> = {},
    name = this.name('topic'),
  ): Promise<string> {
    (await this.client.admin().topics.create([{ name, assignments, configs }])).check();
    if (!this.#topics.includes(name)) this.#topics.push(name);
    await until(`${name} has leaders`, async () => {
      const partitions = await this.#partitions(name);
      return partitions.length === assignments.length && partitions.every(({ leader }) => leader >= 0);
    });
    return name;
  }

  /** Starts any stopped node and waits until all three brokers are registered and every replica is in sync. */
  async waitUntilHealthy(): Promise<void> {
    await this.cluster.startAll();
    const topics = [...this.#topics, '__consumer_offsets', '__transaction_state', '__share_group_state'];
    await until(
      'three brokers are registered and all replicas are in sync',
      async () => {
        await this.client.cluster.refresh(topics);
        const { brokers, topics: known } = this.client.cluster.image;
        const ours = topics.flatMap((topic) => known.get(topic)?.partitions ?? []);
        return brokers.size === 3 && ours.every(({ isr, replicas }) => isr.length === replicas.length);
      },
      HEALTHY_TIMEOUT_MS,
    );
  }

  async leader(topic: string, partition = 0): Promise<number> {
    return (await this.#partitions(topic))[partition]!.leader;
  }

  async isr(topic: string, partition = 0): Promise<readonly number[]> {
    return (await this.#partitions(topic))[partition]!.isr;
  }

  async #partitions(topic: string) {
    await this.client.cluster.refresh([topic]);
    return this.client.cluster.image.topics.get(topic)?.partitions ?? [];
  }

  /** Reads all values of a partition with a new consumer. */
  async values(topic: string, partition = 0): Promise<string[]> {
    const options = { reset: 'earliest', isolationLevel: 'read_committed' } as const;
    const consumer = new Consumer(this.client.cluster, options);
    const found: string[] = [];
    try {
      const end = new Consumer(this.client.cluster, { ...options, reset: 'latest' });
      await end.assign([{ topic, partition }]);
      const endOffset = end.position(topic, partition);
      await end.close();
      await consumer.assign([{ topic, partition, offset: 0 }]);
      await until('the consumer reaches the log end', async () => {
        for (const { value } of await consumer.poll(200)) found.push(fromUtf8(value!));
        return consumer.position(topic, partition) >= endOffset;
      });
    } finally {
      await consumer.close();
    }
    return found;
  }

  async deleteTopic(name: string): Promise<void> {
    (await this.client.admin().topics.delete([name])).check();
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients, this.client].map((client) => client.close({ timeoutMs: 3_000 })));
    await this.cluster.close();
  }
}

/** Sends the values `0`, `1`, … to every partition of a topic until it is stopped. */
export class BackgroundProducer {
  /** The number of acknowledged records across all partitions. */
  acknowledged = 0;
  readonly failures: Error[] = [];
  readonly #done: Promise<void>;
  #count = 0;
  #inFlight = 0;
  #isStopped = false;

  constructor(
    readonly producer: Producer,
    readonly topic: string,
    readonly partitions: number,
  ) {
    this.#done = this.#write();
  }

  async #write(): Promise<void> {
    while (!this.#isStopped) {
      if (this.#inFlight < MAX_IN_FLIGHT) {
        for (let partition = 0; partition < this.partitions; partition++) this.#send(partition);
        this.#count += 1;
      }
      await new Promise((resolve) => setTimeout(resolve, 3));
    }
    await this.producer.flush();
    await until('all sends have settled', () => this.#inFlight === 0, 60_000);
  }

  #send(partition: number): void {
    this.#inFlight += 1;
    this.producer.enqueue({ topic: this.topic, partition, value: `${this.#count}` }, (error) => {
      this.#inFlight -= 1;
      if (error === undefined) this.acknowledged += 1;
      else this.failures.push(error);
    });
  }

  /** Waits until `more` further records are acknowledged, which shows that the cluster accepts writes. */
  async waitForMoreAcks(more = 300): Promise<void> {
    const target = this.acknowledged + more;
    await until(`${more} more records are acknowledged`, () => this.acknowledged >= target, 60_000);
  }

  /** Stops sending and resolves, once all sends have settled, with the values that every partition must contain. */
  async stop(): Promise<string[]> {
    this.#isStopped = true;
    await this.#done;
    return Array.from({ length: this.#count }, (_, n) => `${n}`);
  }
}

/** Collects the values that consumers receive, by partition, until it is stopped. */
export class BackgroundConsumer {
  readonly values: string[][] = [];
  failure: Error | undefined;
  readonly #done: Promise<unknown>;
  #isStopped = false;

  constructor(readonly consumers: readonly Consumer[]) {
    this.#done = Promise.all(consumers.map((consumer) => this.#read(consumer)));
  }

  async #read(consumer: Consumer): Promise<void> {
    try {
      while (!this.#isStopped) {
        for (const { partition, value } of await consumer.poll(200))
          (this.values[partition] ??= []).push(fromUtf8(value!));
      }
    } catch (reason) {
      this.failure = asError(reason);
    }
  }

  /** Waits until the last value of each partition is `value`. */
  async waitForValue(value: string, partitions: number): Promise<void> {
    await until(
      `${value} is read`,
      () => {
        if (this.failure !== undefined) return true;
        const lasts = Array.from({ length: partitions }, (_, partition) => this.values[partition]?.at(-1));
        if (lasts.every((last) => last === value)) return true;
        throw new Error(`the last values are ${lasts.join(', ')}`);
      },
      60_000,
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
    await Promise.all(this.consumers.map((consumer) => consumer.close()));
    if (this.failure !== undefined) throw this.failure;
  }
}
