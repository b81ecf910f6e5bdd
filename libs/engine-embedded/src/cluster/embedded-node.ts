import { type Broker, firstDirectoryId, formatDirectory, readMetaProperties } from '@trunkline/broker';
import { type Disk, type Logger, nodeId, silentLogger } from '@trunkline/kernel';
import { NodeLife, nodeClock, nodeRandom } from '@trunkline/platform';
import type { EmbeddedClusterOptions, EmbeddedSettings } from '../options.js';
import { asStartError, createDisk, startBroker } from '../start-broker.js';
import type { ClusterNetwork } from './cluster-network.js';
import { nodeName, nodeSettings, isVoter } from './cluster-settings.js';

/** The cluster for which a node's directory is formatted. */
export interface ClusterIdentity {
  readonly clusterId: string;
  /**
   * In a new cluster the voters get their initial directory IDs. A directory formatted later is a new replica
   * (KIP-853).
   */
  readonly isNew: boolean;
}

interface Running {
  readonly broker: Broker;
  readonly life: NodeLife;
}

/** One node of an in-process cluster, across its restarts. */
export class EmbeddedNode {
  readonly id: number;
  readonly #options: EmbeddedClusterOptions;
  readonly #settings: EmbeddedSettings;
  readonly #network: ClusterNetwork;
  readonly #logger: Logger;
  /** The same for all nodes and across their restarts: in-process clients outlive a single node. */
  readonly #runId: string;
  #disk: Disk;
  #running: Running | undefined;
  /** Set while the node is starting. */
  #starting: NodeLife | undefined;

  constructor(id: number, options: EmbeddedClusterOptions, network: ClusterNetwork, runId: string) {
    this.id = id;
    this.#runId = runId;
    this.#options = options;
    this.#settings = nodeSettings(options, id);
    this.#network = network;
    this.#logger = options.logger ?? silentLogger;
    this.#disk = createDisk(this.#settings.memoryBytesMax);
  }

  /** Undefined if the node is not running. */
  get broker(): Broker | undefined {
    return this.#running?.broker;
  }

  /** The cluster ID in its directory, or undefined if that is not formatted. */
  async clusterId(): Promise<string | undefined> {
    await this.#disk.makeDir(this.#settings.dataDir);
    return (await readMetaProperties(this.#disk, this.#settings.dataDir))?.clusterId;
  }

  /** Resolves once the node has joined the cluster and serves requests. */
  async start(identity: ClusterIdentity): Promise<void> {
    await this.#format(identity);
    const life = new NodeLife();
    const name = nodeName(this.id);
    this.#starting = life;
    try {
      const broker = await startBroker(this.#settings.values, {
        disk: life.disk(this.#disk),
        network: this.#network.of(name),
        clock: life.clock(nodeClock),
        logger: this.#logger,
        clusterId: identity.clusterId,
        runId: this.#runId,
        onDefect: (defect) => {
          if (!life.ended) queueMicrotask(() => raise(defect));
        },
        onEnded: ({ message }) => {
          this.#logger.error(`node ${this.id} stopped: ${message}`);
          void this.#network.kill(name);
          if (this.#running?.life === life) this.#running = undefined;
        },
      });
      if (!life.ended) this.#running = { broker, life };
    } catch (reason) {
      await this.#network.kill(name);
      await life.end();
      throw reason;
    } finally {
      if (this.#starting === life) this.#starting = undefined;
    }
  }

  /** Stops gracefully: leadership moves away first, and all data is flushed. */
  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    if (running === undefined) return;
    await running.broker.close();
    await Promise.all([this.#network.kill(nodeName(this.id)), running.life.end()]);
  }

  /** Kills the node, like SIGKILL. A start in progress then never settles. */
  async crash(): Promise<void> {
    const life = this.#running?.life ?? this.#starting;
    this.#running = undefined;
    this.#starting = undefined;
    if (life === undefined) return;
    await Promise.all([this.#network.kill(nodeName(this.id)), life.end()]);
  }

  /** Empties the directory of a stopped node. */
  async wipe(): Promise<void> {
    if (this.#settings.memoryBytesMax === undefined) await this.#disk.remove(this.#settings.dataDir);
    else this.#disk = createDisk(this.#settings.memoryBytesMax);
  }

  async #format({ clusterId, isNew }: ClusterIdentity): Promise<void> {
    const id = nodeId(this.id);
    if ((await this.clusterId()) !== undefined) return;
    const isFirst = isNew && isVoter(this.#options, this.id);
    const directoryId = isFirst ? firstDirectoryId(clusterId, id) : nodeRandom.uuid();
    try {
      await formatDirectory(this.#disk, this.#settings.dataDir, { clusterId, nodeId: id, directoryId });
    } catch (reason) {
      throw asStartError(reason);
    }
  }
}

function raise(defect: Error): never {
  throw defect;
}
