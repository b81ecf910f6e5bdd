import { BROKER_CONFIG_DEFINITIONS, type PartitionImage } from '@trunkline/broker-metadata';
import { compression, crc32c } from '@trunkline/platform';
import { CreateTopics, Produce, errorName } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import type { SimNetwork } from '@trunkline/test-support';
import { Simulator } from '../simulator.js';
import { createNetwork } from './network.js';
import { type ClusterEnvironment, ClusterNode, PORTS, SHORT_TIMEOUTS } from './node.js';

const IDS = [1, 2, 3];
const TOPIC = 't';
const PROBE_MS = 200;
const LIMIT_MS = 30_000;
const DEFAULT_TIMEOUTS = Object.fromEntries(
  Object.keys(SHORT_TIMEOUTS).map((name) => [name, BROKER_CONFIG_DEFINITIONS.get(name)!.defaultValue!]),
);

/**
 * Three nodes with the default timeouts and separate controller ports, and a topic whose partition N prefers node N + 1.
 * Probes write to whichever node claims to lead, outside the simulated network, so that no client's behaviour counts.
 */
export class ProbedCluster {
  readonly sim = new Simulator(1);
  readonly network: SimNetwork = createNetwork(this.sim, { usual: 300, slow: 300, slowPercent: 0 });
  /** The settings of the nodes' next start. */
  readonly config: Record<string, string | undefined>;
  readonly nodes: readonly ClusterNode[];
  /** The node that was the active controller at the start, and the other two. */
  controller!: ClusterNode;
  first!: ClusterNode;
  second!: ClusterNode;
  readonly #paused = new Set<ClusterNode>();

  private constructor(settings: ClusterEnvironment['config']) {
    const { sim, network } = this;
    this.config = { ...DEFAULT_TIMEOUTS, ...settings };
    const env = { sim, network, ids: IDS, voters: 3, brokers: IDS, config: this.config, hasControllerPort: true };
    this.nodes = IDS.map((id) => new ClusterNode(env, id));
  }

  static async start(settings: ClusterEnvironment['config'] = {}): Promise<ProbedCluster> {
    const cluster = new ProbedCluster(settings);
    const { nodes, sim } = cluster;
    await cluster.startNodes(nodes);
    const assignments = IDS.map((_, at) => ({
      partitionIndex: at,
      brokerIds: [...IDS.slice(at), ...IDS.slice(0, at)],
    }));
    const topics = [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
    await sim.settle('the topic', nodes[0]!.connect()!.send(CreateTopics, 7, { topics, timeoutMs: 5_000 }), LIMIT_MS);
    await cluster.longestStallMs(600);
    cluster.controller = nodes.find(({ broker }) => broker!.components.metadata.role.isActive)!;
    [cluster.first, cluster.second] = nodes.filter((node) => node !== cluster.controller) as [ClusterNode, ClusterNode];
    return cluster;
  }

  async startNodes(nodes: readonly ClusterNode[]): Promise<void> {
    const untilMs = this.sim.nowMs + LIMIT_MS;
    for (const node of nodes) node.start();
    while (nodes.some(({ broker }) => broker === undefined) && this.sim.nowMs < untilMs) await this.sim.run(50);
  }

  close(): void {
    for (const node of this.nodes) node.kill();
  }

  drop(senders: readonly ClusterNode[], receivers: readonly ClusterNode[], direction: 'one way' | 'both'): void {
    for (const from of senders) for (const to of receivers) this.network.drop(from.name, to.name);
    if (direction === 'both') this.drop(receivers, senders, 'one way');
  }

  blockPort(clients: readonly ClusterNode[], servers: readonly ClusterNode[], port: keyof typeof PORTS): void {
    for (const from of clients) for (const to of servers) this.network.drop(from.name, to.name, PORTS[port]);
  }

  pause(node: ClusterNode): void {
    this.#paused.add(node);
    this.sim.suspend(node.lifetime);
    this.network.pause(node.name);
  }

  heal(): void {
    for (const node of this.#paused) this.sim.resume(node.lifetime);
    this.#paused.clear();
    this.network.heal();
  }

  /** The partitions according to the most recent metadata. */
  partitions(): readonly PartitionImage[] {
    const images = this.nodes.flatMap(({ broker }) => broker?.components.metadata.image ?? []);
    return images.toSorted((a, b) => b.endOffset - a.endOffset)[0]!.topics.byName(TOPIC)!.partitions;
  }

  /** Every election and ISR change raises one of these. */
  epochs(): { readonly quorum: readonly number[]; readonly partitions: readonly number[] } {
    return {
      quorum: this.nodes.map(({ broker }) => broker!.components.metadata.role.epoch),
      partitions: this.partitions().map(({ partitionEpoch }) => partitionEpoch),
    };
  }

  /** Writes one record with `acks=all`, and resolves with the name of the error code. */
  async produce(node: ClusterNode, index: number, timeoutMs: number): Promise<string> {
    const records = buildBatch([{ value: new Uint8Array(10), timestampMs: 1_000 }], { crc32c, codecs: compression });
    const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }];
    const client = node.connect()!;
    const { responses } = await client.send(Produce, 9, { transactionalId: null, acks: -1, timeoutMs, topicData });
    client.close();
    return errorName(responses[0]!.partitionResponses[0]!.errorCode);
  }

  /** Probes every partition for `durationMs`, and returns the longest time in which one acknowledged nothing. */
  async longestStallMs(durationMs: number): Promise<number> {
    const { sim } = this;
    const acknowledgedMs = IDS.map(() => sim.nowMs);
    let longestMs = 0;
    for (const untilMs = sim.nowMs + durationMs; sim.nowMs < untilMs;) {
      for (const node of this.nodes.filter((each) => !this.#paused.has(each))) {
        for (const { index, isLeader } of node.broker?.components.replicas.partitions() ?? []) {
          if (!isLeader) continue;
          this.produce(node, index, PROBE_MS).then(
            (error) => error === 'NONE' && (acknowledgedMs[index] = sim.nowMs),
            () => {},
          );
        }
      }
      await sim.run(PROBE_MS);
      longestMs = Math.max(longestMs, sim.nowMs - Math.min(...acknowledgedMs));
    }
    return longestMs;
  }
}
