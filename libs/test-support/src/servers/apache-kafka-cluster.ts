import { type ApacheKafka, newClusterId, startApacheKafka } from '../apache-kafka.js';

export interface ApacheKafkaClusterOptions {
  /** The first of six consecutive ports on 127.0.0.1. Each node has a client port and a controller port. */
  readonly port: number;
  /** Kafka properties for every node. They override the fixture's defaults. */
  readonly properties?: Readonly<Record<string, string>>;
}

/** Three Apache Kafka nodes, each a broker and a controller, in the racks `rack-1` to `rack-3`. */
export interface ApacheKafkaCluster {
  /** The comma-separated `host:port` of all nodes. */
  readonly bootstrap: string;
  /** The node IDs are 1, 2 and 3. */
  node(nodeId: number): ApacheKafka;
  /** Restarts the nodes that are not running. */
  startAll(): Promise<void>;
  /** Kills all nodes and removes their data. */
  close(): Promise<void>;
}

const NODE_IDS = [1, 2, 3] as const;
const HEAP_MB = 256;

/**
 * Starts three Apache Kafka nodes with small heaps and a broker session timeout of 3 s.
 *
 * Resolves when all accept connections; they may not know each other yet. Rejects like {@link startApacheKafka}, and
 * leaves no node running then.
 */
export async function startApacheKafkaCluster(options: ApacheKafkaClusterOptions): Promise<ApacheKafkaCluster> {
  const portOf = (nodeId: number): number => options.port + 2 * (nodeId - 1);
  const controllers = NODE_IDS.map((nodeId) => `${nodeId}@127.0.0.1:${portOf(nodeId) + 1}`).join(',');
  const clusterId = newClusterId();
  const nodes: ApacheKafka[] = [];
  try {
    // All nodes are formatted first. Each format starts a JVM, and a started node would only wait for the others.
    for (const nodeId of NODE_IDS) {
      const properties = { ...propertiesOf(nodeId, controllers), ...options.properties };
      const own = { port: portOf(nodeId), clusterId, properties, formatOnly: true };
      nodes.push(await startApacheKafka({ ...own, heapMb: HEAP_MB }));
    }
    const started = await Promise.allSettled(nodes.map((node) => node.start()));
    for (const result of started) if (result.status === 'rejected') throw result.reason;
  } catch (reason) {
    await Promise.all(nodes.map((node) => node.close()));
    throw reason;
  }
  return new Cluster(nodes);
}

class Cluster implements ApacheKafkaCluster {
  readonly #nodes: readonly ApacheKafka[];

  constructor(nodes: readonly ApacheKafka[]) {
    this.#nodes = nodes;
  }

  get bootstrap(): string {
    return this.#nodes.map(({ bootstrap }) => bootstrap).join(',');
  }

  node(nodeId: number): ApacheKafka {
    const node = this.#nodes[nodeId - 1];
    if (node === undefined) throw new Error(`node ${nodeId} does not exist; the nodes are 1 to ${this.#nodes.length}`);
    return node;
  }

  async startAll(): Promise<void> {
    await Promise.all(this.#nodes.filter(({ runs }) => !runs).map((node) => node.start()));
  }

  async close(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.close()));
  }
}

function propertiesOf(nodeId: number, controllers: string): Record<string, string> {
  return {
    'node.id': `${nodeId}`,
    'broker.rack': `rack-${nodeId}`,
    'controller.quorum.voters': controllers,
    'broker.heartbeat.interval.ms': '500',
    'broker.session.timeout.ms': '3000',
    'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
    'replica.fetch.wait.max.ms': '100',
    'default.replication.factor': '3',
    'offsets.topic.replication.factor': '3',
    'offsets.topic.num.partitions': '6',
    'transaction.state.log.replication.factor': '3',
    'transaction.state.log.num.partitions': '3',
    'share.coordinator.state.topic.replication.factor': '3',
    'share.coordinator.state.topic.num.partitions': '3',
    'auto.leader.rebalance.enable': 'false',
    'num.network.threads': '2',
    'num.io.threads': '4',
    'log.cleaner.dedupe.buffer.size': '2097152',
    'log.index.size.max.bytes': '65536',
  };
}
