import {
  NodeNetwork,
  compression,
  crc32c,
  nodeClock,
  nodeRandom,
  nodeScramHashes,
  stderrLogger,
} from '@trunkline/platform';
import { Admin } from './admin/admin.js';
import type { AdminOptions } from './admin/admin-options.js';
import { KafkaCluster } from './cluster/kafka-cluster.js';
import { type ClientSettings, type ClientOptions, clientConfig } from './config.js';
import { Consumer } from './consumer/consumer.js';
import type { ConsumerOptions } from './consumer/consumer-options.js';
import type { ClientPorts } from './ports.js';
import { Producer } from './producer/producer.js';
import type { ProducerOptions } from './producer/producer-options.js';
import { ShareConsumer } from './share/share-consumer.js';
import type { ShareConsumerOptions } from './share/share-options.js';

const CLOSE_TIMEOUT_MS = 30_000;
const SWEEP_FROM = 64;

interface Component {
  close(): Promise<void>;
}

/**
 * A client of one Kafka cluster. The producers, consumers and admins that it creates share its connections and
 * metadata.
 *
 * It connects on first use, or when `connect` is called. The constructor throws KafkaError MISUSE for invalid options.
 *
 * @example
 * const client = new KafkaClient({ bootstrap: 'kafka-1:9092' });
 * await client.producer().send({ topic: 'orders', key: 'a', value: 'hello' });
 * await client.close();
 */
export class KafkaClient {
  readonly config: ClientSettings;
  readonly cluster: KafkaCluster;
  /** Weak references, so that a closed and discarded producer or consumer can be garbage-collected. */
  #components: WeakRef<Component>[] = [];
  #sweepAt = SWEEP_FROM;
  #closing: Promise<void> | undefined;

  /** Each port defaults to Node's implementation: the network is plain TCP, and the logger writes to stderr. */
  constructor(options: ClientOptions, ports: Partial<ClientPorts> = {}) {
    this.config = clientConfig(options);
    this.cluster = new KafkaCluster(this.config, {
      ...ports,
      network: ports.network ?? new NodeNetwork(),
      clock: ports.clock ?? nodeClock,
      random: ports.random ?? nodeRandom,
      crc32c: ports.crc32c ?? crc32c,
      compression: ports.compression ?? compression,
      hashes: ports.hashes ?? nodeScramHashes,
      logger: ports.logger ?? stderrLogger(),
    });
  }

  /**
   * Connects and fetches the broker list. Rejects with UNREACHABLE, SASL_AUTHENTICATION_FAILED, UNSUPPORTED_BROKER, …
   */
  async connect(): Promise<void> {
    await this.cluster.refresh([]);
  }

  /** Creates a producer. Like consumers and admins, it can be closed on its own or together with the client. */
  producer(options: ProducerOptions = {}): Producer {
    return this.#track(new Producer(this.cluster, options, this.config.observer));
  }

  consumer(options: ConsumerOptions = {}): Consumer {
    return this.#track(new Consumer(this.cluster, options));
  }

  shareConsumer(options: ShareConsumerOptions): ShareConsumer {
    return this.#track(new ShareConsumer(this.cluster, options));
  }

  admin(options: AdminOptions = {}): Admin {
    return this.#track(new Admin(this.cluster, options));
  }

  /**
   * Shuts down gracefully: producers flush, consumers leave their groups, and then all connections close. Anything
   * still unfinished after `timeoutMs` (default 30,000) fails with CLOSED. Never rejects.
   */
  close({ timeoutMs = CLOSE_TIMEOUT_MS }: { readonly timeoutMs?: number } = {}): Promise<void> {
    this.#closing ??= this.#close(timeoutMs);
    return this.#closing;
  }

  async #close(timeoutMs: number): Promise<void> {
    const components = this.#components
      .map((component) => component.deref())
      .filter((component) => component !== undefined);
    const { logger } = this.cluster.ports;
    const closed = components.map(async (component) => {
      try {
        await component.close();
      } catch (reason) {
        logger.warn('a producer, consumer or admin did not close gracefully', { reason: String(reason) });
      }
    });
    if (closed.length > 0) {
      const { promise: over, resolve: isOver } = Promise.withResolvers<void>();
      const timer = this.cluster.after(timeoutMs, isOver);
      await Promise.race([Promise.all(closed), over]);
      timer.cancel();
    }
    this.cluster.close();
  }

  #track<P extends Component>(component: P): P {
    if (this.#components.length >= this.#sweepAt) {
      this.#components = this.#components.filter((kept) => kept.deref() !== undefined);
      this.#sweepAt = Math.max(SWEEP_FROM, 2 * this.#components.length);
    }
    this.#components.push(new WeakRef<Component>(component));
    return component;
  }
}
