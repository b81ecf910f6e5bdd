import { type Admin, type KafkaClient, quorumHealth } from '@trunkline/kafka-client';

export const PING_TIMEOUT_MS = 2_000;
/** A check of the overview fails after 6 s. */
const QUORUM_TIMEOUT_MS = 5_000;

/** Checks whether the brokers have a quorum. */
export class BrokerProbes {
  /** A broker holds a request about a lost quorum, and the later ones on its connection. So each has its own admin. */
  readonly #pings: Admin;
  readonly #quorum: Admin;
  /** Set if the cluster hides its quorum. A broker would log every further request as a denied access. */
  #isQuorumHidden = false;

  constructor(private readonly client: KafkaClient) {
    this.#pings = client.admin({ timeoutMs: PING_TIMEOUT_MS });
    this.#quorum = client.admin();
  }

  /** False if no broker responds, which is reported as an outage. */
  async isQuorumLost(): Promise<boolean> {
    if (this.#isQuorumHidden) return false;
    const pings = [...this.client.cluster.image.brokers.keys()].map((nodeId) => this.#ping(nodeId));
    const viaNodeId = await Promise.any(pings).catch(() => undefined);
    if (viaNodeId === undefined) return false;
    const { state } = await quorumHealth(this.#quorum, QUORUM_TIMEOUT_MS, { viaNodeId });
    this.#isQuorumHidden = state === 'unknown';
    return state === 'lost';
  }

  async close(): Promise<void> {
    await Promise.all([this.#pings.close(), this.#quorum.close()]);
  }

  async #ping(viaNodeId: number): Promise<number> {
    await this.#pings.cluster.describeFeatures({ viaNodeId });
    return viaNodeId;
  }
}
