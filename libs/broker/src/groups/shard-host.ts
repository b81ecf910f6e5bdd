import { ApiError, type Clock, type NodeId, asError } from '@trunkline/kernel';
import type { MetadataDelta, MetadataImage, MetadataManager, TopicImage } from '@trunkline/broker-metadata';
import { partitionOfGroup } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../config/broker-config.js';
import type { Partition } from '../replica/partition.js';
import type { ReplicaManager } from '../replica/replica-manager.js';

/** The coordinator of one partition of an internal topic, for one leader epoch. */
export interface HostedShard {
  /** Resolves when the log has been read or reading has failed. */
  load(): Promise<void>;
  close(): void;
}

export interface ShardHostOptions<Shard extends HostedShard> {
  /** The internal topic. */
  readonly topic: string;
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly replicas: ReplicaManager;
  readonly clock: Clock;
  /** Creates the topic, and resolves when it is usable. */
  readonly createTopic: () => Promise<void>;
  readonly createShard: (partition: Partition, leaderEpoch: number) => Shard;
}

/** The address of a coordinator, for clients. */
export interface ShardEndpoint {
  readonly nodeId: NodeId;
  readonly host: string;
  readonly port: number;
}

/** Startup and metadata updates wait for a log up to this size to load. A larger one loads in the background. */
const AWAITED_LOG_BYTES_MAX = 1024 * 1024;

interface Running<Shard> {
  readonly leaderEpoch: number;
  readonly partition: Partition;
  readonly shard: Shard;
}

/** Runs a shard for each partition of an internal topic that this node leads, and finds the shard of a key. */
export class ShardHost<Shard extends HostedShard> {
  readonly #running = new Map<number, Running<Shard>>();
  readonly #silentMs: number;
  #closed = false;

  constructor(private readonly options: ShardHostOptions<Shard>) {
    this.#silentMs = options.config.integer('broker.session.timeout.ms');
  }

  /** Subscribes to the metadata. Call it after the replica manager has, so that a log is open before it is loaded. */
  async open(): Promise<void> {
    await this.options.metadata.subscribe((delta, image) => this.#apply(delta, image));
  }

  /** Returns the shard of a key. Throws ApiError NOT_COORDINATOR if this node does not lead it, or may have lost it. */
  shardOf(key: string): Shard {
    const running = this.#running.get(this.#indexOf(key));
    if (running === undefined) throw new ApiError('NOT_COORDINATOR', 'this node is not the coordinator');
    if (running.partition.replication?.isFollowed(this.options.clock.monotonicMs(), this.#silentMs) === false) {
      const why = `no follower has fetched for ${this.#silentMs} ms; another node may be the coordinator`;
      throw new ApiError('NOT_COORDINATOR', why);
    }
    return running.shard;
  }

  /** All shards of this node. */
  shards(): readonly Shard[] {
    return [...this.#running.values()].map(({ shard }) => shard);
  }

  /** The node that coordinates a key, or undefined if the topic or the leader is missing. */
  leaderOf(key: string): NodeId | undefined {
    const leader = this.#topic()?.partitions[this.#indexOf(key)]?.leader;
    return leader === undefined || leader < 0 ? undefined : leader;
  }

  /**
   * Returns the address of a key's coordinator on a listener. The first call creates the topic and waits for it.
   * Rejects with COORDINATOR_NOT_AVAILABLE while the key's partition has no leader.
   */
  async find(key: string, listenerName: string): Promise<ShardEndpoint> {
    const { createTopic, metadata, topic } = this.options;
    if (this.#topic() === undefined) {
      await createTopic().catch((reason: unknown) => {
        const why = `${topic} could not be created: ${asError(reason).message}`;
        throw new ApiError('COORDINATOR_NOT_AVAILABLE', why, { cause: reason });
      });
    }
    const leader = this.leaderOf(key);
    const broker = leader === undefined ? undefined : metadata.image.brokers.get(leader);
    const endPoint = broker?.endPoints.find(({ name }) => name === listenerName);
    if (broker === undefined || broker.fenced || endPoint === undefined) {
      throw new ApiError('COORDINATOR_NOT_AVAILABLE', `the key's partition of ${topic} has no leader at the moment`);
    }
    return { nodeId: broker.id, host: endPoint.host, port: endPoint.port };
  }

  close(): void {
    this.#closed = true;
    for (const index of this.#running.keys()) this.#stop(index);
  }

  #topic(): TopicImage | undefined {
    return this.options.metadata.image.topics.byName(this.options.topic);
  }

  /** -1 while the topic does not exist. */
  #indexOf(key: string): number {
    const partitionCount = this.#topic()?.partitions.length ?? 0;
    return partitionCount === 0 ? -1 : partitionOfGroup(key, partitionCount);
  }

  async #apply(delta: MetadataDelta, image: MetadataImage): Promise<void> {
    const { topic, config } = this.options;
    if (this.#closed) return;
    if (delta.deletedTopics.some(({ name }) => name === topic)) {
      for (const index of this.#running.keys()) this.#stop(index);
    }
    const isTouched =
      delta.createdTopics.some(({ name }) => name === topic) ||
      delta.changedTopics.some(({ after }) => after.name === topic);
    if (!isTouched) return;
    const loading: Promise<void>[] = [];
    for (const { index, leader, leaderEpoch } of image.topics.byName(topic)?.partitions ?? []) {
      const leads = leader === config.nodeId;
      if (leads && this.#running.get(index)?.leaderEpoch === leaderEpoch) continue;
      this.#stop(index);
      if (leads) loading.push(this.#start(index, leaderEpoch));
    }
    await Promise.all(loading);
  }

  async #start(index: number, leaderEpoch: number): Promise<void> {
    const { replicas, topic, createShard } = this.options;
    const partition = replicas.partition(topic, index);
    if (partition === undefined) return; // Its log is offline, which has been logged.
    const shard = createShard(partition, leaderEpoch);
    this.#running.set(index, { leaderEpoch, partition, shard });
    const loading = shard.load();
    if (partition.log.sizeBytes <= AWAITED_LOG_BYTES_MAX) await loading;
  }

  #stop(index: number): void {
    this.#running.get(index)?.shard.close();
    this.#running.delete(index);
  }
}
