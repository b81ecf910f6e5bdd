import { TrunklineError } from '@trunkline/bus/engine';
import type { Cluster, KafkaError } from '@trunkline/kafka-client';

/** The replicas of this topic list every broker that existed when the first consumer group joined. */
const OFFSETS_TOPIC = '__consumer_offsets';
/** Brokers that start together register one by one, and a broker that is shutting down stays listed for a moment. */
const STABLE_MS = 3_000;
/**
 * Finds the replication factor in an error message, which is the only source if the broker's default applies. The
 * messages of both Kafka and Trunkline name it.
 */
const REPLICATION_FACTOR = /replication factor(?: of|:)? (\d+)/i;

/**
 * Distinguishes a cluster with an offline broker from one that is too small. Apache Kafka rejects a new topic with
 * INVALID_REPLICATION_FACTOR in both cases, but only the first is temporary.
 */
export class BrokerShortage {
  /** Since when no broker has been offline and none has joined. */
  #stableSinceMs: number | undefined;
  #size = 0;

  constructor(private readonly cluster: Cluster) {}

  /**
   * Explains why a topic lacks brokers for its replicas, if creating it may succeed later. Throws ENGINE_REFUSED once,
   * for 3 s, there have been too few brokers, no broker with replicas has been offline, and no broker has joined.
   */
  async explain(topic: string, error: KafkaError): Promise<string> {
    await this.cluster.refresh([OFFSETS_TOPIC], true);
    const { brokers, topics } = this.cluster.image;
    const replicaIds = [...topics.values()].flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas));
    const offline = [...new Set(replicaIds)].filter((nodeId) => !brokers.has(nodeId)).toSorted((a, b) => a - b);
    const cause = `${error.code}: ${error.detail}`;
    if (offline.length > 0 || brokers.size > this.#size) this.#stableSinceMs = undefined;
    this.#size = brokers.size;
    if (offline.length > 0) {
      const all = brokers.size + offline.length;
      return `${cause}; ${brokers.size} of ${all} brokers are up: start ${offline.join(', ')}, or set a smaller replicationFactor`;
    }
    // A broker takes no new replicas during its controlled shutdown, but is listed until that has finished.
    if (brokers.size >= Number(REPLICATION_FACTOR.exec(error.detail)?.[1] ?? Infinity))
      return `${cause}; some of the ${brokers.size} brokers are shutting down or cordoned: wait, lift the cordon, or set a smaller replicationFactor`;
    const nowMs = this.cluster.ports.clock.monotonicMs();
    this.#stableSinceMs ??= nowMs;
    const size = `the cluster has ${brokers.size} broker${brokers.size === 1 ? '' : 's'}`;
    const advice = `${size}: add brokers, or set replicationFactor to ${brokers.size} or less`;
    if (nowMs - this.#stableSinceMs < STABLE_MS) return `${cause}; ${advice}`;
    throw new TrunklineError('ENGINE_REFUSED', `topic ${topic} cannot be created: ${cause}; ${advice}`);
  }
}
