import {
  type ChannelSpec,
  type Deliver,
  type Engine,
  type EngineFeatures,
  type EngineStartOptions,
  type OutgoingMessage,
  type Subscription,
  type SubscriptionOptions,
  TrunklineError,
} from '@trunkline/bus';
import { type ClientPorts, KafkaClient, KafkaError, LinkNetwork, hasTransactions } from '@trunkline/client';
import { type Link, type Logger, silentLogger } from '@trunkline/kernel';
import {
  NodeNetwork,
  TlsNetwork,
  compression,
  crc32c,
  nodeClock,
  nodeRandom,
  nodeScramHashes,
  withIsolatedContext,
} from '@trunkline/platform';
import { Channels } from './channels.js';
import { asTrunklineError } from './errors.js';
import { KafkaSubscription, type Shared } from './kafka-subscription.js';
import { type KafkaOptions, type KafkaSettings, kafkaSettings } from './options.js';
import { Publisher } from './publisher.js';
import { Solitude } from './solitude.js';

/** How long `close` lets handlers run that are under way. Subscriptions that were closed before had their own deadline. */
const CLOSE_DEADLINE_MS = 30_000;
/** Any time will do: the timer is there, it has nothing to do. */
const AWAKE_MS = 60_000;

const FEATURES: EngineFeatures = Object.freeze({
  durable: true,
  orderedByKey: true,
  multiProcess: true,
  replay: true,
  partitionedBroadcast: true,
  nativeDelay: false,
  dedupes: false,
  transactions: false,
  countsMembers: true,
  globalRates: false,
});

/** The world, where it is not Node's: time, dice, and how brokers are reached. */
export type EnginePorts = Partial<Pick<ClientPorts, 'network' | 'clock' | 'random'>>;

/** What there is between `start` and `close`. */
interface Running {
  readonly client: KafkaClient;
  readonly publisher: Publisher;
  readonly channels: Channels;
  readonly features: EngineFeatures;
}

/**
 * The bus on a broker that speaks Kafka's protocol: Trunkline's own, Apache Kafka from 2.4 on, Redpanda, MSK.
 *
 * Sends with acks=all, idempotently; reads in consumer groups of the classic protocol with cooperative rebalancing. A
 * rejected delivery is delivered again out of memory, after a pause; its partition's position waits for it.
 */
export class KafkaEngine implements Engine {
  readonly name = 'kafka';
  readonly messageBytesMax: number;
  readonly canRetryStart = true;
  readonly isolatesDeliveries = true;
  readonly negotiatesTransactions = true;
  readonly #settings: KafkaSettings;
  readonly #ownLogger: Logger | undefined;
  readonly #shared: Shared;
  #starting: Promise<void> | undefined;
  /** The client of a start in flight. Closing it aborts that start. */
  #connecting: KafkaClient | undefined;
  #running: Running | undefined;
  #willRetry = false;
  #isClosed = false;
  #awake: NodeJS.Timeout | undefined;

  /** `ports`: what stands in for Node's: links to a broker in the same process, the clock and dice of a simulation. */
  constructor(
    options: KafkaOptions,
    private readonly ports: EnginePorts = {},
  ) {
    this.#settings = kafkaSettings(options);
    this.#ownLogger = options.logger;
    this.messageBytesMax = this.#settings.messageBytesMax;
    const { clock = nodeClock, random = nodeRandom } = ports;
    this.#shared = {
      open: new Set(),
      solitude: new Solitude(clock),
      self: random.uuid(),
      restoreInternal: (channel) => this.#running?.channels.restoreInternal(channel),
    };
  }

  get features(): EngineFeatures {
    return this.#running?.features ?? FEATURES;
  }

  async start({ logger = silentLogger, willRetry = false }: EngineStartOptions = {}): Promise<void> {
    if (this.#isClosed) throw new TrunklineError('CLOSED', 'the engine is closed');
    this.#willRetry ||= willRetry;
    this.#starting ??= this.#start(this.#ownLogger ?? logger).catch((reason: unknown) => {
      this.#starting = undefined;
      if (!this.#willRetry) this.#releaseProcess();
      throw reason;
    });
    await this.#starting;
  }

  async ensure(channels: readonly ChannelSpec[]): Promise<void> {
    const { channels: topics, publisher } = this.#parts();
    for (const { channel, flush } of channels) if (flush === 'os') publisher.markOs(channel);
    try {
      await topics.ensure(channels);
    } catch (reason) {
      throw asTrunklineError(reason);
    }
  }

  publish(messages: readonly OutgoingMessage[]): Promise<void> {
    const running = this.#running;
    if (running === undefined) return Promise.reject(this.#notRunning());
    return running.publisher.publish(messages);
  }

  async subscribe(options: SubscriptionOptions, deliver: Deliver): Promise<Subscription> {
    const { cluster } = this.#parts().client;
    return await KafkaSubscription.open(cluster, this.#settings, options, withIsolatedContext(deliver), this.#shared);
  }

  async members(_channel: string, group: string): Promise<number> {
    return await this.#parts().channels.members(group);
  }

  async lag(channel: string, group: string): Promise<number> {
    return await this.#parts().channels.lag(channel, group);
  }

  async partitionCount(channel: string): Promise<number> {
    const { cluster } = this.#parts().client;
    try {
      return (await cluster.topic(channel))?.partitions.length ?? 0;
    } catch (reason) {
      throw asTrunklineError(reason);
    }
  }

  native(): KafkaClient {
    return this.#parts().client;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#connecting?.close();
    await this.#starting?.catch(() => {});
    const running = this.#running;
    this.#running = undefined;
    if (running === undefined) return this.#releaseProcess();
    await Promise.all([...this.#shared.open].map((subscription) => subscription.close(CLOSE_DEADLINE_MS)));
    await running.publisher.close();
    await running.channels.close();
    await running.client.close();
    this.#releaseProcess();
  }

  #releaseProcess(): void {
    clearInterval(this.#awake);
    this.#awake = undefined;
  }

  async #start(logger: Logger): Promise<void> {
    // Its connections hold the process, and no other timer does: a worker whose broker is away would end without a word.
    if (this.ports.network === undefined) this.#awake ??= setInterval(() => {}, AWAKE_MS);
    const client = this.#client(logger);
    this.#connecting = client;
    let transactions: boolean;
    try {
      await this.#reach(client);
      transactions = await hasTransactions(client.cluster);
    } catch (reason) {
      await client.close();
      const where = this.#settings.bootstrap.join(', ');
      const error = asTrunklineError(reason);
      if (error.code !== 'ENGINE_UNAVAILABLE') throw error;
      throw new TrunklineError(error.code, `no broker of ${where} answers: ${error.detail}`, { cause: reason });
    } finally {
      this.#connecting = undefined;
    }
    const channels = new Channels(client.cluster, this.#settings, logger);
    const publisher = new Publisher(client.cluster, this.#settings, (topic) => channels.restore(topic));
    this.#running = { client, publisher, channels, features: Object.freeze({ ...FEATURES, transactions }) };
  }

  /** A broker may end in the middle of the first questions; then another one is asked, as long as there are others. */
  async #reach(client: KafkaClient): Promise<void> {
    const { bootstrap, connectTimeoutMs } = this.#settings;
    for (let left = bootstrap.length; ; left--) {
      try {
        await client.cluster.features(undefined, { timeoutMs: connectTimeoutMs });
        return await client.connect();
      } catch (reason) {
        if (left === 1 || !(reason instanceof KafkaError) || reason.code !== 'DISCONNECTED') throw reason;
      }
    }
  }

  #client(logger: Logger): KafkaClient {
    const { bootstrap, clientId, sasl, tls, connectTimeoutMs, requestTimeoutMs, metadataMaxAgeMs } = this.#settings;
    const options = { bootstrap, clientId, connectTimeoutMs, requestTimeoutMs, metadataMaxAgeMs };
    return new KafkaClient(
      { ...options, ...(sasl !== undefined && { sasl }) },
      {
        network: this.ports.network ?? (tls === undefined ? new NodeNetwork() : new TlsNetwork(tls)),
        clock: this.ports.clock ?? nodeClock,
        random: this.ports.random ?? nodeRandom,
        crc32c,
        compression,
        hashes: nodeScramHashes,
        logger,
      },
    );
  }

  #parts(): Running {
    if (this.#running === undefined) throw this.#notRunning();
    return this.#running;
  }

  #notRunning(): TrunklineError {
    if (this.#willRetry && !this.#isClosed)
      return new TrunklineError('ENGINE_UNAVAILABLE', 'the engine is not connected yet');
    return new TrunklineError('CLOSED', this.#isClosed ? 'the engine is closed' : 'the engine is not started');
  }
}

/** The engine for `brokers`. Throws `MISUSE` for options that cannot be meant; connects with `start`. */
export function kafka(options: KafkaOptions): KafkaEngine {
  return new KafkaEngine(options);
}

/**
 * The engine for a broker in this process: the same bytes, over links instead of sockets. `link` gives a new connection
 * each time, whatever address is asked for.
 */
export function kafkaOverLinks(link: () => Link, options: KafkaOptions): KafkaEngine {
  return new KafkaEngine(options, { network: new LinkNetwork(link) });
}
