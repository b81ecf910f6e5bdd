import type { Clock, NodeId, Timer } from '@trunkline/kernel';
import type { MetadataImage, MetadataManager, TopicImage } from '@trunkline/broker-metadata';
import { ApiVersions } from '@trunkline/kafka-protocol';
import { VERSIONS_REQUEST } from '../peers/peer-versions.js';
import type { Peers } from '../peers/peers.js';

export interface SuspectedBrokersOptions {
  readonly metadata: Pick<MetadataManager, 'image' | 'watchImage'>;
  readonly peers: Peers;
  readonly clock: Clock;
}

interface Suspicion {
  /** The registration that is suspected. A restarted broker has another. */
  readonly brokerEpoch: bigint;
  readonly ended: Promise<void>;
  readonly end: () => void;
  readonly expiry: Timer;
}

/** The longest suspicion. It covers the election of a new active controller, which then fences the broker. */
const SUSPICION_MS_MAX = 750;
/** A broker that was neither fenced nor reachable in time is not suspected again for this long. */
const COOLDOWN_MS = 30_000;
const PING_RETRY_MS = 100;

/**
 * The brokers that may have just died: this node's connection to them has closed, but they are not fenced yet.
 *
 * A client loses its connection at the same moment and requests metadata immediately. If the response names the dead
 * leader, librdkafka does not try again until its next check, a second later. A response that waits for the failover
 * lets it resume sooner.
 *
 * A suspicion ends when the broker is fenced, registers again or responds, or after {@link SUSPICION_MS_MAX}. It only
 * delays responses, and never changes them.
 */
export class SuspectedBrokers {
  readonly #options: SuspectedBrokersOptions;
  readonly #suspicions = new Map<NodeId, Suspicion>();
  readonly #cooldownEndsMs = new Map<NodeId, number>();
  #closed = false;

  constructor(options: SuspectedBrokersOptions) {
    this.#options = options;
    options.peers.onLost((id) => this.#suspect(id));
    options.metadata.watchImage((image) => this.#onImage(image));
  }

  get isEmpty(): boolean {
    return this.#suspicions.size === 0;
  }

  /** Resolves when the suspicions of the topics' current leaders have ended. Undefined if none is suspected. */
  failoverOf(topics: Iterable<TopicImage>): Promise<unknown> | undefined {
    const pending = new Set<Promise<void>>();
    for (const { partitions } of topics) {
      for (const { leader } of partitions) {
        const suspicion = this.#suspicions.get(leader);
        if (suspicion !== undefined) pending.add(suspicion.ended);
      }
    }
    return pending.size === 0 ? undefined : Promise.all(pending);
  }

  /** Ends every suspicion, so that no response holds up a shutdown. */
  close(): void {
    this.#closed = true;
    for (const id of this.#suspicions.keys()) this.#end(id);
  }

  #suspect(id: NodeId): void {
    const { metadata, clock } = this.#options;
    const broker = metadata.image.brokers.get(id);
    if (this.#closed || broker === undefined || broker.fenced || this.#suspicions.has(id)) return;
    if (clock.monotonicMs() < (this.#cooldownEndsMs.get(id) ?? -Infinity)) return;
    const expiry = clock.after(SUSPICION_MS_MAX, () => {
      this.#cooldownEndsMs.set(id, clock.monotonicMs() + COOLDOWN_MS);
      this.#end(id);
    });
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const suspicion = { brokerEpoch: broker.epoch, ended, end, expiry };
    this.#suspicions.set(id, suspicion);
    this.#ping(id, suspicion);
  }

  /** Only a response proves that a broker is alive: the listener of a killed process can outlast its connections. */
  #ping(id: NodeId, suspicion: Suspicion): void {
    const { peers, clock } = this.#options;
    const isCurrent = (): boolean => this.#suspicions.get(id) === suspicion;
    if (!isCurrent()) return;
    peers.request(id, ApiVersions, VERSIONS_REQUEST, { connectionName: 'liveness', timeoutMs: SUSPICION_MS_MAX }).then(
      () => isCurrent() && this.#end(id),
      () => isCurrent() && clock.after(PING_RETRY_MS, () => this.#ping(id, suspicion)),
    );
  }

  #onImage({ brokers }: MetadataImage): void {
    for (const [id, { brokerEpoch }] of this.#suspicions) {
      const broker = brokers.get(id);
      if (broker === undefined || broker.fenced || broker.epoch !== brokerEpoch) this.#end(id);
    }
    for (const id of this.#cooldownEndsMs.keys())
      if (brokers.get(id)?.fenced !== false) this.#cooldownEndsMs.delete(id);
  }

  #end(id: NodeId): void {
    const suspicion = this.#suspicions.get(id);
    this.#suspicions.delete(id);
    suspicion?.expiry.cancel();
    suspicion?.end();
  }
}
