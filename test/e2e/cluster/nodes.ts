import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Uuid, nodeId } from '@trunkline/kernel';
import { firstDirectoryId, formatDirectory } from '@trunkline/broker-metadata';
import { NodeDisk, nodeRandom } from '@trunkline/platform';
import { startApacheKafkaCluster } from '@trunkline/test-support';
import { NodeProcesses, THREE_REPLICAS, votersOf } from '../node-processes.js';
import { Proxy } from './proxy.js';
import { Volume } from './volume.js';

/** A cluster whose nodes can be killed and restarted. Node ids start at 1. */
export interface Nodes {
  readonly name: string;
  readonly bootstrap: string;
  readonly ids: readonly number[];
  /** The nodes that are running and not paused. */
  readonly running: ReadonlySet<number>;
  /** Sends SIGKILL. */
  kill(id: number): Promise<void>;
  /** Sends SIGTERM and waits for the process to exit. */
  stop(id: number): Promise<void>;
  start(id: number): Promise<void>;
  pause(id: number): void;
  resume(id: number): void;
  /** Kills a node and reformats its data directory. Resolves with the new directory id. Undefined if unsupported. */
  readonly wipe?: ((id: number) => Promise<Uuid>) | undefined;
  /** The proxy that all connections to a node pass through. Undefined if the cluster has no proxies. */
  readonly proxy?: ((id: number) => Proxy) | undefined;
  /** The file system that holds only this node's data. Undefined if the cluster has no volumes. */
  readonly volume?: ((id: number) => Volume) | undefined;
  /** A node's last log lines, for a failure message. */
  log(id: number): string;
  close(): Promise<void>;
}

export interface TrunklineNodesOptions {
  /** The first of the consecutive node ports. With proxies, the nodes listen on the ports after those. */
  readonly port: number;
  readonly count?: number;
  /** Whether clients and nodes reach a node through a proxy. */
  readonly proxied?: boolean;
  /** Whether each node stores its data on its own volume, which a test can fill. */
  readonly volumes?: boolean;
  readonly settings?: Readonly<Record<string, string>>;
}

const CLUSTER_ID = 'RealNodesRealNodesReaA';

/** Starts Trunkline nodes as processes, each a combined broker and controller with its own data directory. */
export async function startTrunklineNodes(options: TrunklineNodesOptions): Promise<Nodes> {
  const nodes = new TrunklineNodes(options);
  await nodes.startAll().catch(async (reason: unknown) => {
    await nodes.close();
    throw reason;
  });
  return nodes;
}

class TrunklineNodes extends NodeProcesses implements Nodes {
  readonly name = 'Trunkline';
  readonly ids: readonly number[];
  readonly proxy: ((id: number) => Proxy) | undefined;
  readonly volume: ((id: number) => Volume) | undefined;
  readonly #proxies = new Map<number, Proxy>();
  readonly #volumes = new Map<number, Volume>();

  constructor(private readonly options: TrunklineNodesOptions) {
    super();
    this.ids = Array.from({ length: options.count ?? 3 }, (_, index) => index + 1);
    if (options.proxied === true) {
      for (const id of this.ids) this.#proxies.set(id, new Proxy(this.#port(id), this.#listenPort(id)));
      this.proxy = (id) => this.#proxies.get(id)!;
    }
    if (options.volumes !== true) return;
    for (const id of this.ids) this.#volumes.set(id, new Volume(super.dataDir(id), join(this.dir, `image-${id}`)));
    this.volume = (id) => this.#volumes.get(id)!;
  }

  get bootstrap(): string {
    return this.ids.map((id) => `127.0.0.1:${this.#port(id)}`).join(',');
  }

  async startAll(): Promise<void> {
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.start()));
    for (const id of this.ids) await this.#format(id, firstDirectoryId(CLUSTER_ID, nodeId(id)));
    await Promise.all(this.ids.map((id) => this.start(id)));
  }

  async start(id: number): Promise<void> {
    await this.startBroker(id, this.#listenPort(id), {
      'node.id': id,
      'controller.quorum.voters': votersOf(this.ids, (voter) => `127.0.0.1:${this.#port(voter)}`),
      ...THREE_REPLICAS,
      'offsets.topic.num.partitions': '6',
      'advertised.listeners': `PLAINTEXT://127.0.0.1:${this.#port(id)}`,
      ...this.options.settings,
    });
  }

  readonly wipe = async (id: number): Promise<Uuid> => {
    await this.kill(id);
    rmSync(this.dataDir(id), { recursive: true, force: true });
    const directoryId = nodeRandom.uuid(); // A new disk is a new replica (KIP-853).
    await this.#format(id, directoryId);
    return directoryId;
  };

  /** A folder inside the node's volume, so that `wipe` can remove it. */
  override dataDir(id: number): string {
    return join(super.dataDir(id), 'data');
  }

  override async close(): Promise<void> {
    await super.close();
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.close()));
  }

  protected override removeData(): void {
    for (const volume of this.#volumes.values()) volume.remove();
    super.removeData();
  }

  /** The port on which clients and other nodes reach the node. */
  #port(id: number): number {
    return this.options.port + id - 1;
  }

  #listenPort(id: number): number {
    return this.#port(id) + (this.options.proxied === true ? this.ids.length : 0);
  }

  #format(id: number, directoryId: Uuid): Promise<void> {
    return formatDirectory(new NodeDisk(), this.dataDir(id), {
      clusterId: CLUSTER_ID,
      nodeId: nodeId(id),
      directoryId,
    });
  }
}

/** Starts three Apache Kafka nodes. Running a test against them validates the test itself. */
export async function startApacheKafkaNodes(
  port: number,
  settings: Readonly<Record<string, string>> = {},
): Promise<Nodes> {
  const cluster = await startApacheKafkaCluster({ port, properties: { 'min.insync.replicas': '2', ...settings } });
  const running = new Set([1, 2, 3]);
  return {
    name: 'Apache Kafka',
    bootstrap: cluster.bootstrap,
    ids: [1, 2, 3],
    running,
    kill: async (id) => {
      running.delete(id);
      await cluster.node(id).kill();
    },
    stop: async (id) => {
      running.delete(id);
      await cluster.node(id).stop();
    },
    start: async (id) => {
      await cluster.node(id).start();
      running.add(id);
    },
    pause: (id) => {
      running.delete(id);
      process.kill(cluster.node(id).pid, 'SIGSTOP');
    },
    resume: (id) => {
      process.kill(cluster.node(id).pid, 'SIGCONT');
      running.add(id);
    },
    log: (id) => cluster.node(id).log(),
    close: () => cluster.close(),
  };
}
