import {
  ApiError,
  type Clock,
  type Compression,
  type Crc32c,
  type Logger,
  asError,
  printable,
} from '@trunkline/kernel';
import {
  type GroupEnvironment,
  type GroupInput,
  type GroupRecord,
  type GroupShard,
  ShardRuntime,
  groupRecordCodec,
} from '@trunkline/broker-coordinator';
import {
  type MetadataDelta,
  type MetadataImage,
  type MetadataManager,
  OFFSETS_TOPIC,
  type TopicAutoCreation,
  type TopicImage,
} from '@trunkline/broker-metadata';
import { partitionOfGroup } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../config/broker-config.js';
import type { Partition } from '../replica/partition.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { MarkerWriter } from '../replica/transactions/marker-writer.js';
import type { TransactionMarker } from '../replica/transactions/transaction-gate.js';
import { RateLimitedLog } from '../core/rate-limited-log.js';
import { BoundedGroupShard } from './bounded-group-shard.js';
import { createGroupEnvironment } from './group-environment.js';
import type { GroupMemory } from './group-memory.js';
import { groupConfigOf, shardRuntimeConfigOf } from './group-settings.js';
import { InProcessMembers } from './in-process-members.js';
import { PartitionShardLog } from './partition-shard-log.js';
import type { ShardEndpoint } from './shard-host.js';
import { TopicPatterns } from './topic-patterns.js';

export interface GroupCoordinatorOptions {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  /** Creates the offsets topic. */
  readonly autoTopics: TopicAutoCreation;
  readonly replicas: ReplicaManager;
  /** Hands over the transaction markers of the offsets topic. */
  readonly markers?: MarkerWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  /** trunkline.group.state.max.bytes */
  readonly stateBytesMax: number;
  /** See `BrokerOptions.runId`. */
  readonly runId?: string | undefined;
}

export type GroupShardRuntime = ShardRuntime<GroupInput, GroupRecord, GroupShard>;

/** Startup and metadata updates wait for a log up to this size to load. A larger one loads in the background. */
const AWAITED_LOG_BYTES_MAX = 1024 * 1024;

const COORDINATOR_ERRORS = new Set(['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS']);

interface RunningShard {
  readonly leaderEpoch: number;
  readonly partition: Partition;
  readonly runtime: GroupShardRuntime;
  /** Returns the shard's share of the group memory. */
  readonly release: () => void;
}

/**
 * The consumer groups that this node coordinates: one shard for each partition of `__consumer_offsets` that it leads.
 *
 * It subscribes to the metadata after the replica manager, so a partition's log is open before its shard is loaded.
 */
export class GroupCoordinator {
  readonly inProcessMembers: InProcessMembers;
  /** The estimated size of the state of all shards. */
  readonly memory: GroupMemory;
  readonly environment: GroupEnvironment;
  readonly patterns: TopicPatterns;
  readonly #rejections: RateLimitedLog;
  readonly #options: GroupCoordinatorOptions;
  readonly #shards = new Map<number, RunningShard>();
  #closed = false;

  private constructor(options: GroupCoordinatorOptions) {
    this.#options = options;
    this.memory = { bytesMax: options.stateBytesMax, storedBytes: 0, memberBytes: 0 };
    this.#rejections = new RateLimitedLog(options.logger, options.clock, 1);
    this.inProcessMembers = new InProcessMembers(options.runId);
    const { metadata, config, clock } = options;
    this.environment = createGroupEnvironment(metadata, config, this.memory, (id) => this.#logRejection(id));
    this.patterns = new TopicPatterns(metadata, clock);
  }

  /**
   * Starts loading the shards that this node leads, and subscribes to metadata changes. Loading may continue
   * afterwards.
   */
  static async open(options: GroupCoordinatorOptions): Promise<GroupCoordinator> {
    const coordinator = new GroupCoordinator(options);
    options.markers?.route(OFFSETS_TOPIC, (marker, partition) => coordinator.#writeMarker(marker, partition));
    await options.metadata.subscribe((delta, image) => coordinator.#apply(delta, image));
    return coordinator;
  }

  /**
   * Returns the shard of a group. Throws ApiError NOT_COORDINATOR if this node does not lead it, or may have lost it
   * without knowing. A stale coordinator would keep members alive whose partitions the new coordinator has reassigned.
   */
  shardOf(groupId: string): GroupShardRuntime {
    return this.#runningShardOf(groupId).runtime;
  }

  /** Returns the partition of `__consumer_offsets` that holds a group. Throws as {@link shardOf} does. */
  partitionOf(groupId: string): Partition {
    return this.#runningShardOf(groupId).partition;
  }

  #runningShardOf(groupId: string): RunningShard {
    const partitionCount = this.#topic?.partitions.length ?? 0;
    const shard = partitionCount === 0 ? undefined : this.#shards.get(partitionOfGroup(groupId, partitionCount));
    if (shard === undefined) throw new ApiError('NOT_COORDINATOR', 'this node does not coordinate the group');
    const { replication } = shard.partition;
    if (replication === undefined) return shard;
    const { clock, config } = this.#options;
    const silentMs = config.integer('broker.session.timeout.ms');
    if (!replication.isFollowed(clock.monotonicMs(), silentMs)) {
      throw new ApiError(
        'NOT_COORDINATOR',
        `no follower has fetched for ${silentMs} ms; another node may be the coordinator`,
      );
    }
    return shard;
  }

  /** All shards of this node. */
  shards(): readonly GroupShardRuntime[] {
    return [...this.#shards.values()].map(({ runtime }) => runtime);
  }

  /**
   * Returns the address of a group's coordinator on a listener. The first call creates the offsets topic and waits for
   * it. Rejects with COORDINATOR_NOT_AVAILABLE while the group's partition has no leader.
   */
  async find(groupId: string, listenerName: string): Promise<ShardEndpoint> {
    const { partitions } = await this.#ensureTopic();
    const leader = partitions[partitionOfGroup(groupId, partitions.length)]?.leader;
    const broker = leader === undefined ? undefined : this.#options.metadata.image.brokers.get(leader);
    const endPoint = broker?.endPoints.find(({ name }) => name === listenerName);
    if (broker === undefined || broker.fenced || endPoint === undefined) {
      throw new ApiError('COORDINATOR_NOT_AVAILABLE', 'the group has no coordinator at the moment');
    }
    return { nodeId: broker.id, host: endPoint.host, port: endPoint.port };
  }

  /** Prepares for shutdown: members that wait for a rebalance get NOT_COORDINATOR, and pending writes complete. */
  drain(): void {
    for (const { runtime } of this.#shards.values()) runtime.drain();
  }

  /** Fails all waiting requests with NOT_COORDINATOR. */
  close(): void {
    this.#closed = true;
    for (const index of this.#shards.keys()) this.#stop(index);
  }

  /** Resolves once the transaction's pending offsets are committed or dropped. */
  async #writeMarker({ type, ...marker }: TransactionMarker, { index, name }: Partition): Promise<void> {
    const shard = this.#shards.get(index);
    if (shard === undefined) throw new ApiError('NOT_LEADER_OR_FOLLOWER', `the groups of ${name} are not loaded`);
    try {
      await shard.runtime.writeMarker({ ...marker, committed: type === 'COMMIT' });
    } catch (reason) {
      // The sender of a marker retries partition errors, and does not expect those of a coordinator.
      if (!(reason instanceof ApiError) || !COORDINATOR_ERRORS.has(reason.code)) throw reason;
      throw new ApiError('NOT_LEADER_OR_FOLLOWER', `${name}: ${reason.message}`, { cause: reason });
    }
  }

  get #topic(): TopicImage | undefined {
    return this.#options.metadata.image.topics.byName(OFFSETS_TOPIC);
  }

  async #ensureTopic(): Promise<TopicImage> {
    if (this.#topic === undefined) {
      await this.#options.autoTopics.createOffsetsTopic().catch((reason: unknown) => {
        throw new ApiError('COORDINATOR_NOT_AVAILABLE', asError(reason).message, { cause: reason });
      });
    }
    if (this.#topic === undefined)
      throw new ApiError('COORDINATOR_NOT_AVAILABLE', `${OFFSETS_TOPIC} does not exist yet`);
    return this.#topic;
  }

  async #apply(delta: MetadataDelta, image: MetadataImage): Promise<void> {
    if (this.#closed) return;
    if (delta.createdTopics.length + delta.deletedTopics.length > 0) this.patterns.invalidate();
    const deleted = new Set(delta.deletedTopics.map(({ name }) => name));
    if (deleted.delete(OFFSETS_TOPIC)) for (const index of this.#shards.keys()) this.#stop(index);
    const isTouched =
      delta.createdTopics.some(({ name }) => name === OFFSETS_TOPIC) ||
      delta.changedTopics.some(({ after }) => after.name === OFFSETS_TOPIC);
    if (isTouched) await this.#updateShards(image);
    if (deleted.size > 0) await this.#deleteOffsets(deleted);
  }

  /** Runs a shard for each partition that this node leads, and stops the others. Each leader epoch gets a new shard. */
  async #updateShards(image: MetadataImage): Promise<void> {
    const loading: Promise<void>[] = [];
    for (const { index, leader, leaderEpoch } of image.topics.byName(OFFSETS_TOPIC)?.partitions ?? []) {
      const leads = leader === this.#options.config.nodeId;
      if (leads && this.#shards.get(index)?.leaderEpoch === leaderEpoch) continue;
      this.#stop(index);
      if (leads) loading.push(this.#start(index, leaderEpoch));
    }
    await Promise.all(loading);
  }

  /** Resolves when the shard is loaded, or immediately if its log is too large to wait for. */
  async #start(index: number, leaderEpoch: number): Promise<void> {
    const { config, replicas, clock, logger, crc32c, compression } = this.#options;
    const partition = replicas.partition(OFFSETS_TOPIC, index);
    if (partition === undefined) return; // Its log is offline, which has been logged.
    const log = new PartitionShardLog(partition, crc32c, compression);
    const groupConfig = groupConfigOf(config);
    let machine: BoundedGroupShard | undefined;
    const release = (): void => machine?.release();
    const runtime: GroupShardRuntime = new ShardRuntime({
      name: partition.name,
      config: shardRuntimeConfigOf(config),
      clock,
      logger,
      log,
      codec: groupRecordCodec,
      create: () => {
        release(); // The runtime loads a new machine after a failed append.
        machine = new BoundedGroupShard(
          groupConfig,
          (member) => this.inProcessMembers.isDead(member),
          this.memory,
          (groupId) => this.#logRejection(groupId),
          this.environment,
        );
        return machine;
      },
    });
    this.#shards.set(index, { leaderEpoch, partition, runtime, release });
    const loading = runtime.load();
    if (partition.log.sizeBytes <= AWAITED_LOG_BYTES_MAX) await loading;
  }

  #logRejection(groupId: string): void {
    this.#rejections.warn(
      `a request of group "${printable(groupId, 100)}" was rejected because it would exceed the memory for groups; ` +
        'delete unused groups, or raise --max-old-space-size or trunkline.group.state.max.bytes',
      { ...this.memory },
    );
  }

  #stop(index: number): void {
    this.#shards.get(index)?.release();
    this.#shards.get(index)?.runtime.close();
    this.#shards.delete(index);
  }

  /** Deletes the offsets of deleted topics. In a shard that is loading or times out, they are left to expire. */
  async #deleteOffsets(topics: ReadonlySet<string>): Promise<void> {
    const forgetting: Promise<void>[] = [];
    for (const { runtime } of this.#shards.values()) {
      if (!runtime.isLoaded) continue;
      for (const groupId of runtime.machine.groupsWithOffsetsOf(topics)) {
        const request = { groupId, topics };
        forgetting.push(runtime.submit((reply) => ({ kind: 'forget-topics', request, reply })));
      }
    }
    await Promise.allSettled(forgetting);
  }
}
