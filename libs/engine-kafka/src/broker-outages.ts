import type { OutageLog } from '@trunkline/bus/engine';
import type { BrokerNode, ClientObserver, Cluster, KafkaError } from '@trunkline/kafka-client';
import { LEADER_CHANGE_MS, type Timer, joinConditions } from '@trunkline/kernel';
import { asTrunklineError } from './errors.js';

/** The delay after a probe has failed. Within a probe, the client retries with its own backoff. */
const PROBE_DELAY_MS = 1_000;

interface Outage {
  reason: string;
  timer?: Timer;
  /**
   * False until the first probe, because the metadata may still show partitions that the broker handed over before it
   * stopped. The outages of a flapping broker may all end before their first probe, so a repeated one starts as true.
   */
  isConfirmed: boolean;
}

/**
 * Tracks the brokers to which the client fails to connect, for the log and for health. A closed connection alone is not an
 * outage, because brokers close idle ones. Bootstrap addresses have no node ID yet; `start` reports their failure itself.
 */
export class BrokerOutages {
  /** By node ID. An outage ends when the client connects to the broker, or the broker leaves the cluster. */
  readonly #outages = new Map<number, Outage>();
  /**
   * By node ID, the name under which an outage was logged. It is kept until the next connection, because the broker may
   * come back at another address.
   */
  readonly #loggedNames = new Map<number, string>();
  /** By node ID, when a connection last ended an outage. */
  readonly #recoveredMs = new Map<number, number>();
  #isClosed = false;

  readonly observer: ClientObserver = {
    connectFailed: (nodeId, _connection, reason) => this.#onFailed(nodeId, reason),
    connected: (nodeId) => this.#onConnected(nodeId),
  };

  constructor(
    private readonly log: OutageLog,
    private readonly cluster: () => Cluster,
  ) {}

  /** Names the unreachable brokers that lead a partition which the client uses, or all if none is reachable. */
  get whyUnreachable(): string | undefined {
    const cluster = this.cluster();
    const { brokers, topics } = cluster.image;
    const unreachable = [...brokers.values()].filter(
      ({ nodeId }) => this.#outages.has(nodeId) || cluster.isUnreachable?.(nodeId) === true,
    );
    const isLeader = ({ nodeId }: BrokerNode): boolean =>
      [...topics.values()].some(({ partitions }) => partitions.some(({ leader }) => leader === nodeId));
    const isConfirmed = ({ nodeId }: BrokerNode): boolean =>
      this.#outages.get(nodeId)?.isConfirmed === true || cluster.isUnreachable?.(nodeId) === true;
    const needed = unreachable.length === brokers.size ? unreachable : unreachable.filter(isConfirmed).filter(isLeader);
    const problems = needed.map((broker) => {
      const reason = this.#outages.get(broker.nodeId)?.reason ?? 'it neither responds nor accepts connections';
      return `${nameOf(broker)} is unreachable: ${reason.replace(`${nameOf(broker)}: `, '')}`;
    });
    return joinConditions(problems);
  }

  shutdownStarted(): void {
    this.log.shutdownStarted();
  }

  close(): void {
    this.#isClosed = true;
    for (const nodeId of this.#outages.keys()) this.#end(nodeId);
    this.log.close();
  }

  #onFailed(nodeId: number, error: KafkaError): void {
    const broker = this.cluster().image.brokers.get(nodeId);
    if (broker === undefined || this.#isClosed) return;
    const reason = asTrunklineError(error).detail;
    if (!this.#loggedNames.has(nodeId)) {
      this.#loggedNames.set(nodeId, nameOf(broker));
      this.log.unreachable(nameOf(broker), reason);
    }
    const known = this.#outages.get(nodeId);
    const isFlapping = this.#nowMs() - (this.#recoveredMs.get(nodeId) ?? -Infinity) < LEADER_CHANGE_MS;
    const outage = known ?? { reason, isConfirmed: isFlapping };
    outage.reason = reason;
    this.#outages.set(nodeId, outage);
    if (known === undefined) this.#probeLater(nodeId, outage);
  }

  #onConnected(nodeId: number): void {
    if (this.#outages.has(nodeId)) this.#recoveredMs.set(nodeId, this.#nowMs());
    this.#end(nodeId);
    const name = this.#loggedNames.get(nodeId);
    this.#loggedNames.delete(nodeId);
    if (name !== undefined) this.log.reachable(name);
  }

  #end(nodeId: number): void {
    this.#outages.get(nodeId)?.timer?.cancel();
    this.#outages.delete(nodeId);
  }

  #nowMs(): number {
    return this.cluster().ports.clock.monotonicMs();
  }

  #probeLater(nodeId: number, outage: Outage): void {
    outage.timer = this.cluster().after(PROBE_DELAY_MS, () => void this.#probe(nodeId, outage));
  }

  /**
   * Tries to connect to an unreachable broker. The client connects only on demand, so an idle one would not see the
   * broker return. Each failed attempt also refreshes the metadata, which shows when other brokers have taken over.
   */
  async #probe(nodeId: number, outage: Outage): Promise<void> {
    const cluster = this.cluster();
    if (!cluster.image.brokers.has(nodeId)) return this.#end(nodeId);
    outage.isConfirmed = true;
    const connectionName = `probe-${nodeId}`;
    await cluster.features(nodeId, { connectionName }).catch(() => {}); // The observer receives the outcome.
    cluster.closeConnections(connectionName);
    if (this.#outages.get(nodeId) === outage) this.#probeLater(nodeId, outage);
  }
}

function nameOf({ nodeId, host, port }: BrokerNode): string {
  return `broker ${nodeId} at ${host}:${port}`;
}
