import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Broker, brokerConfig } from '@trunkline/broker';
import { type Clock, type Disk, type Logger, nodeId, silentLogger } from '@trunkline/kernel';
import { firstDirectoryId, formatDirectory } from '@trunkline/broker-metadata';
import { NodeDisk, NodeLife, compression, crc32c, loadNodeSecurity, nodeClock, nodeRandom } from '@trunkline/platform';
import type { AnyApi, Decoded, Encodable } from '@trunkline/kafka-protocol';
import { ClusterNetwork } from '../fakes/cluster-network.js';
import { LinkClient } from './link-client.js';
import { until } from '../until.js';

export interface TestClusterOptions {
  /** The number of nodes. Their IDs start at 1. */
  readonly nodes: number;
  /** How many of the first nodes are metadata voters. Default: 1. */
  readonly voters?: number;
  /** Broker settings for all nodes, under Kafka's names. */
  readonly config?: Readonly<Record<string, string>>;
  /** Leaves the replication settings to the broker. Default: three replicas for topics, and one for internal topics. */
  readonly hasDefaultReplication?: boolean;
  /** Further settings for individual nodes. */
  readonly configOf?: (node: number) => Readonly<Record<string, string>>;
  readonly logger?: (node: number) => Logger;
  readonly disk?: (node: number) => Disk;
  readonly clock?: Clock;
  /** How far a node's clock is ahead of the others, in ms. Default: 0. */
  readonly skewMs?: (node: number) => number;
}

/** A running node. */
export interface TestNode {
  readonly id: number;
  readonly broker: Broker;
  readonly dataDir: string;
}

/** A cluster of real brokers in the test process, with real files and in-process links. */
export interface TestCluster {
  /** The running nodes. */
  readonly running: readonly TestNode[];
  /** `host:port` of every node, for clients over {@link TestCluster.network}. */
  readonly bootstrap: readonly string[];
  readonly network: ClusterNetwork;
  /** Throws if the node is not running. */
  node(id: number): TestNode;
  /** Sends one request to a node over the fixture's own connection. */
  send<A extends AnyApi>(
    node: number,
    api: A,
    version: number,
    body: Encodable<A['request']>,
  ): Promise<Decoded<A['response']>>;
  /** Opens another connection to a node. */
  connect(node: number, clientId?: string | null): LinkClient;
  /** Kills a node: it stops writing, and its connections close. */
  crash(id: number): Promise<void>;
  /** Stops a node gracefully. */
  stopNode(id: number): Promise<void>;
  /** Starts a node that was crashed or stopped, or a new one. */
  restart(id: number, options?: RestartOptions): Promise<void>;
  /** Starts a second node with a running node's ID and its own directory. The cluster should reject it. */
  startTwin(id: number): Promise<void>;
  /** The reasons of nodes that shut down because the cluster rejected them. */
  readonly ended: readonly string[];
  /** Partitions two nodes from each other. Clients reach both. */
  partition(one: number, other: number): void;
  /** Heals all partitions. */
  heal(): void;
  /** Kills all nodes and removes their directories. Throws the first invariant violation. */
  stop(): Promise<void>;
}

export interface RestartOptions {
  /** Starts on an empty directory. */
  readonly wiped?: boolean;
  /** With `wiped`: formats the directory as an initial voter's, although the node has run before. */
  readonly asFirst?: boolean;
  /** The cluster ID that the node is configured with. */
  readonly clusterId?: string;
  /** Starts on an empty directory formatted for another cluster, or unformatted (''). It should be rejected. */
  readonly formattedFor?: string;
}

interface Running extends TestNode {
  readonly ports: NodeLife;
  client: LinkClient | undefined;
}

/** Stands for an unformatted directory. */
const UNFORMATTED = '';

const FIRST_PORT = 9_091;
const CLUSTER_ID = 'TestClusterTestClusteA';

/** Starts a cluster, and resolves once every node serves requests and knows all the others. */
export async function startTestCluster(options: TestClusterOptions): Promise<TestCluster> {
  const root = await mkdtemp(join(tmpdir(), 'trunkline-cluster-'));
  const cluster = new Cluster(options, root);
  const ids = Array.from({ length: options.nodes }, (_, at) => at + 1);
  try {
    await Promise.all(ids.map((id) => cluster.restart(id)));
    await until('every node knows all others', () => cluster.knowsAll);
  } catch (reason) {
    await cluster.stop().catch(() => {});
    throw reason;
  }
  return cluster;
}

/** A clock whose wall time is offset. */
class SkewedClock implements Clock {
  constructor(
    private readonly clock: Clock,
    private readonly aheadMs: number,
  ) {}

  readonly nowMs = (): number => this.clock.nowMs() + this.aheadMs;
  readonly monotonicMs = (): number => this.clock.monotonicMs();
  readonly after: Clock['after'] = (delayMs, run) => this.clock.after(delayMs, run);
}

class Cluster implements TestCluster {
  readonly network = new ClusterNetwork();
  readonly #nodes = new Map<number, Running>();
  readonly ended: string[] = [];
  readonly #defects: Error[] = [];
  /** Nodes that have been formatted before. */
  readonly #formatted = new Set<number>();

  constructor(
    private readonly options: TestClusterOptions,
    private readonly root: string,
  ) {}

  get running(): readonly TestNode[] {
    return [...this.#nodes.values()];
  }

  get bootstrap(): readonly string[] {
    return Array.from({ length: this.options.nodes }, (_, at) => `127.0.0.1:${FIRST_PORT + at + 1}`);
  }

  node(id: number): Running {
    const found = this.#nodes.get(id);
    if (found === undefined) throw new Error(`node ${id} is not running`);
    return found;
  }

  send<A extends AnyApi>(
    id: number,
    api: A,
    version: number,
    body: Encodable<A['request']>,
  ): Promise<Decoded<A['response']>> {
    const node = this.node(id);
    if (node.client?.open !== true) node.client = this.connect(id);
    return node.client.send(api, version, body);
  }

  connect(id: number, clientId?: string | null): LinkClient {
    return new LinkClient(this.node(id).broker.link(), clientId);
  }

  async crash(id: number): Promise<void> {
    const { ports, client } = this.node(id);
    this.#nodes.delete(id);
    this.network.kill(`${id}`);
    const ended = ports.end();
    client?.close();
    await ended;
  }

  async stopNode(id: number): Promise<void> {
    const { broker } = this.node(id);
    await broker.close();
    this.#nodes.delete(id);
    this.network.kill(`${id}`);
  }

  async restart(id: number, options: RestartOptions = {}): Promise<void> {
    const {
      wiped = false,
      asFirst = false,
      formattedFor = CLUSTER_ID,
      clusterId = formattedFor || CLUSTER_ID,
    } = options;
    if (this.#nodes.has(id)) await this.stopNode(id);
    const dataDir = join(this.root, `node-${id}`);
    if (wiped || formattedFor !== CLUSTER_ID) await rm(dataDir, { recursive: true, force: true });
    if (asFirst) this.#formatted.delete(id);
    if (formattedFor !== UNFORMATTED) await this.#format(id, dataDir, formattedFor);
    const ports = new NodeLife();
    const broker = await this.#start(id, `${id}`, ports, { dataDir, clusterId });
    this.#nodes.set(id, { id, broker, dataDir, ports, client: undefined });
  }

  async startTwin(id: number): Promise<void> {
    const dataDir = join(this.root, `twin-${id}`);
    await this.#format(id, dataDir);
    const listeners = 'PLAINTEXT://127.0.0.1:0';
    const broker = await this.#start(id, `twin-${id}`, new NodeLife(), {
      dataDir,
      listeners,
      clusterId: CLUSTER_ID,
    });
    await broker.close();
  }

  /** A voter's first disk gets its initial directory ID. All other disks get a random one. */
  async #format(id: number, dataDir: string, clusterId = CLUSTER_ID): Promise<void> {
    const disk = new NodeDisk();
    await disk.makeDir(dataDir);
    if ((await disk.list(dataDir)).length > 0) return;
    const isFirst = this.#isVoter(id) && !this.#formatted.has(id);
    this.#formatted.add(id);
    const directoryId = isFirst ? firstDirectoryId(clusterId, nodeId(id)) : nodeRandom.uuid();
    await formatDirectory(disk, dataDir, { clusterId, nodeId: nodeId(id), directoryId });
  }

  #isVoter(id: number): boolean {
    return id <= (this.options.voters ?? 1);
  }

  #start(
    id: number,
    name: string,
    ports: NodeLife,
    where: { readonly dataDir: string; readonly clusterId: string; readonly listeners?: string },
  ): Promise<Broker> {
    const { disk, clock = nodeClock, skewMs, logger } = this.options;
    const aheadMs = skewMs?.(id) ?? 0;
    const settings = { ...this.#settings(id, where.dataDir), ...(where.listeners && { listeners: where.listeners }) };
    return Broker.start({
      config: brokerConfig([{ origin: 'test', values: new Map(Object.entries(settings)) }]),
      disk: ports.disk(disk?.(id) ?? new NodeDisk()),
      network: this.network.of(name),
      clock: ports.clock(aheadMs === 0 ? clock : new SkewedClock(clock, aheadMs)),
      security: loadNodeSecurity,
      random: nodeRandom,
      logger: logger?.(id) ?? silentLogger,
      crc32c,
      compression,
      defer: setImmediate,
      clusterId: where.clusterId,
      onEnded: ({ message }) => void this.ended.push(message),
      onDefect: (defect) => {
        if (!ports.ended) this.#defects.push(defect);
      },
    });
  }

  /** Whether every node's metadata shows all running brokers as unfenced. */
  get knowsAll(): boolean {
    const count = this.running.filter(({ broker }) => broker.components.config.cluster.isBroker).length;
    return this.running.every(({ broker }) => {
      const { brokers } = broker.components.metadata.image;
      return [...brokers.values()].filter(({ fenced }) => !fenced).length >= count;
    });
  }

  partition(one: number, other: number): void {
    this.network.partition(`${one}`, `${other}`);
  }

  heal(): void {
    this.network.heal();
  }

  async stop(): Promise<void> {
    // A graceful stop would make the last node wait for the others.
    await Promise.all([...this.#nodes.keys()].map((id) => this.crash(id)));
    await rm(this.root, { recursive: true, force: true });
    if (this.#defects[0] !== undefined) throw this.#defects[0];
  }

  #settings(id: number, dataDir: string): Readonly<Record<string, string>> {
    const { nodes, voters = 1, config, configOf, hasDefaultReplication = false } = this.options;
    const named = Array.from({ length: Math.min(voters, nodes) }, (_, at) => at + 1);
    return {
      'node.id': `${id}`,
      'process.roles': named.includes(id) ? 'broker,controller' : 'broker',
      'controller.quorum.voters': named.map((voter) => `${voter}@127.0.0.1:${FIRST_PORT + voter}`).join(','),
      listeners: `PLAINTEXT://127.0.0.1:${FIRST_PORT + id}`,
      'log.dirs': dataDir,
      ...(!hasDefaultReplication && {
        'default.replication.factor': `${Math.min(3, nodes)}`,
        'offsets.topic.replication.factor': '1',
      }),
      ...config,
      ...configOf?.(id),
    };
  }
}
