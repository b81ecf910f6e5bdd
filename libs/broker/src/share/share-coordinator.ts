import {
  DEFAULT_SHARD_RUNTIME_CONFIG,
  ShardRuntime,
  type SharePartitionKey,
  type ShareStateInput,
  type ShareStateOperation,
  type ShareStateRecord,
  ShareStateShard,
  type ShareStateView,
  coordinatorKeyOf,
  shareStateCodec,
} from '@trunkline/broker-coordinator';
import {
  ApiError,
  type Clock,
  type Compression,
  type Crc32c,
  type Logger,
  type NodeId,
  asError,
} from '@trunkline/kernel';
import { type MetadataManager, SHARE_STATE_TOPIC, type TopicAutoCreation } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { PartitionShardLog } from '../groups/partition-shard-log.js';
import type { Peers } from '../peers/peers.js';
import type { Partition } from '../replica/partition.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import { type HostedShard, type ShardEndpoint, ShardHost } from '../groups/shard-host.js';
import { afterMetadataChange } from './after-metadata-change.js';
import { isRead, readSurvivingState } from './outdated-share-state.js';
import { requireShareGroups } from './share-group-settings.js';
import type { LocalShareCoordinator } from './share-state-client.js';

export interface ShareCoordinatorOptions {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly autoTopics: TopicAutoCreation;
  readonly replicas: ReplicaManager;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  /** The limit on the estimated heap of the stored state. Sessions and share partitions have the same limit. */
  readonly stateBytesMax: number;
}

interface Shard extends HostedShard {
  readonly name: string;
  readonly createdMs: number;
  readonly runtime: ShardRuntime<ShareStateInput, ShareStateRecord, ShareStateShard>;
}

/** Stores the state of share partitions: one shard for each partition of `__share_group_state` that this node leads. */
export class ShareCoordinator implements LocalShareCoordinator {
  readonly #host: ShardHost<Shard>;
  #creating: Promise<void> | undefined;

  constructor(private readonly options: ShareCoordinatorOptions) {
    this.#host = new ShardHost({
      ...options,
      topic: SHARE_STATE_TOPIC,
      createTopic: () => this.createTopic(),
      createShard: (partition) => this.#createShard(partition),
    });
  }

  async open(): Promise<void> {
    await this.#host.open();
    await afterMetadataChange(
      this.options.metadata,
      ({ deletedTopics }) => deletedTopics.length > 0,
      () => this.#deleteStateOfDeletedTopics(),
    );
  }

  /** The estimated heap of the state in all loaded shards. */
  get sizeBytes(): number {
    return this.#host
      .shards()
      .reduce((sum, { runtime }) => sum + (runtime.isLoaded ? runtime.machine.sizeBytes : 0), 0);
  }

  /** The partitions that this node has led for at least `ageMs`, and that are not loaded. */
  unloaded(ageMs: number): readonly string[] {
    const sinceMs = this.options.clock.monotonicMs() - ageMs;
    const shards = this.#host.shards().filter(({ runtime, createdMs }) => !runtime.isLoaded && createdMs <= sinceMs);
    return shards.map(({ name }) => name);
  }

  coordinatorOf(coordinatorKey: string): NodeId | undefined {
    return this.#host.leaderOf(coordinatorKey);
  }

  /** For FindCoordinator. Throws ApiError INVALID_REQUEST for a malformed key. */
  find(coordinatorKey: string, listenerName: string): Promise<ShardEndpoint> {
    const [partition = '', topicId = '', ...group] = coordinatorKey.split(':').reverse();
    if (!/^-?\d{1,10}$/.test(partition) || !/^[\w-]{22}$/.test(topicId) || group.join(':').trim() === '') {
      throw new ApiError('INVALID_REQUEST', 'the key of a share partition has the form groupId:topicId:partition');
    }
    return this.#host.find(coordinatorKey, listenerName);
  }

  /** Creates the state topic if it is missing. Concurrent callers share one attempt. */
  createTopic(): Promise<void> {
    this.#creating ??= this.#createTopic().finally(() => (this.#creating = undefined));
    return this.#creating;
  }

  /** Rejects with the coordinator errors of {@link ShardRuntime.submit}, or with the error of the operation. */
  submit(key: SharePartitionKey, operation: ShareStateOperation): Promise<ShareStateView> {
    if (!isRead(operation)) return this.#submit(key, operation);
    return readSurvivingState(this.options, key, operation, (read, loss) => this.#submit(key, read, loss));
  }

  async #submit(
    key: SharePartitionKey,
    operation: ShareStateOperation,
    loss?: ShareStateInput['loss'],
  ): Promise<ShareStateView> {
    const { runtime } = this.#host.shardOf(coordinatorKeyOf(key));
    const result = await runtime.submit<ShareStateView | ApiError>((reply) => ({ key, operation, loss, reply }));
    if (result instanceof ApiError) throw result;
    return result;
  }

  close(): void {
    this.#host.close();
  }

  async #createTopic(): Promise<void> {
    try {
      // A node of a release without share groups must not become the leader of one of its partitions.
      requireShareGroups(this.options.metadata.image);
      await this.options.autoTopics.createShareStateTopic();
    } catch (reason) {
      const why = `${SHARE_STATE_TOPIC} could not be created: ${asError(reason).message}`;
      throw new ApiError('COORDINATOR_NOT_AVAILABLE', why, { cause: reason });
    }
  }

  #createShard(partition: Partition): Shard {
    const { config, metadata, clock, logger, crc32c, compression, stateBytesMax } = this.options;
    const runtime: Shard['runtime'] = new ShardRuntime({
      name: partition.name,
      config: {
        ...DEFAULT_SHARD_RUNTIME_CONFIG,
        commitTimeoutMs: config.integer('share.coordinator.write.timeout.ms'),
      },
      clock,
      logger,
      log: new PartitionShardLog(partition, crc32c, compression),
      codec: shareStateCodec,
      create: () =>
        new ShareStateShard({
          partitionCount: (topicId) => metadata.image.topics.byId(topicId)?.partitions.length,
          memoryUsage: () => this.sizeBytes / stateBytesMax,
        }),
    });
    const { name } = partition;
    return { name, createdMs: clock.monotonicMs(), runtime, load: () => runtime.load(), close: () => runtime.close() };
  }

  /** What fails here, or is in a shard that is loading, is removed by the shard's periodic sweep. */
  #deleteStateOfDeletedTopics(): void {
    for (const { runtime } of this.#host.shards()) {
      const keys = runtime.isLoaded ? runtime.machine.keysOfDeletedTopics() : [];
      void Promise.allSettled(keys.map((key) => this.submit(key, { kind: 'delete' })));
    }
  }
}
