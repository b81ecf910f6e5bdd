import { type Clock, SerialQueue, type Logger, type NodeId, type Offset, type Uuid } from '@trunkline/kernel';
import type { KnownWatermark } from '@trunkline/broker-log';
import {
  CONFIG_RESOURCE_TYPES,
  INTERNAL_TOPICS,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
  type StaticBrokerConfig,
  type TopicConfig,
  topicConfigOf,
  type TopicImage,
  topicsMarkedBy,
} from '@trunkline/broker-metadata';
import type { LogStore } from '../directories/log-store.js';
import { AwaitedRetries } from './awaited-retries.js';
import { DeferredReplica } from './deferred-replicas.js';
import { HostedReplicas, type HostedTopic } from './hosted-replicas.js';
import { UNKNOWN_BROKER_EPOCH } from './isr.js';
import { Partition } from './partition.js';
import type { IsrProposer, ReplicationContext } from './partition-types.js';
import { epochBefore, type LostRecords } from './recovery/lost-records.js';
import type { ReplicaFault } from './replica-faults.js';
import { ReplicaPlacer } from './replica-placer.js';
import { runLimited } from './run-limited.js';

/** Observes the replicas of this node, in order to replicate them. */
export interface ReplicaListener {
  /** A leader has an ISR to propose. */
  hasProposal(partition: IsrProposer): void;
  /** Called when a partition is opened, or when its role on this node may have changed. */
  placed(partition: Partition): void;
  /** A replica needs a checkpoint before it continues. */
  checkpoint?(): Promise<void>;
}

export interface ReplicaManagerOptions {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  /** replica.lag.time.max.ms */
  readonly lagMaxMs: number;
  readonly statics: StaticBrokerConfig;
  readonly logs: LogStore;
  readonly logger: Logger;
  /**
   * No partition is led or followed before {@link ReplicaManager.release}. A cluster node needs this: until it is
   * registered, the leaderships in its metadata may belong to a previous run whose records are lost.
   */
  readonly isHeld?: boolean;
  /** If the first metadata has more unreplicated partitions than this, their logs are opened later. Default: never. */
  readonly lazyOpenThreshold?: number;
  /** While this returns false, a topic uses `group-commit` instead of its own flush mode. Default: always true. */
  readonly maySkipSync?: (topicId: Uuid) => boolean;
  /** Checks each log that the previous run left. Default: none is checked. */
  readonly lostRecords?: Pick<LostRecords, 'check'>;
  /** Called before a follower truncates to an offset below its high watermark. It must not reject. */
  readonly keepCommitted?: (partition: Partition, to: Offset) => Promise<void>;
}

const QUEUED_UPDATES_MAX = 1000;

/** The number of logs that are opened concurrently: enough to keep a disk busy without making it seek too much. */
const OPEN_CONCURRENCY = 16;

/**
 * The partitions of which this node hosts a replica. It follows the metadata: when {@link apply} resolves, logs are
 * open and partitions are led, so a topic is usable as soon as its creation is acknowledged.
 *
 * The exception is a start with many unreplicated partitions. Their logs are opened when a request needs them, or in
 * the background. Until then there is no {@link Partition}, so nothing can read or write a log that is not recovered.
 *
 * A failure of one partition, such as a log that does not open, does not affect the others.
 */
export class ReplicaManager extends HostedReplicas {
  /** Called when a log fails or does not open, and when a read finds damage. */
  onFault: (() => void) | undefined;
  /** Called when a partition is opened, and when its role or its config may have changed. */
  onChanged: ((partition: Partition) => void) | undefined;
  /** The rejected first batches of idempotent producers, also for partitions that are not hosted yet. */
  readonly awaitedRetries: AwaitedRetries;
  #listener: ReplicaListener | undefined;
  readonly #placer: ReplicaPlacer;
  /** Serializes metadata updates. */
  readonly #updates = new SerialQueue('replicas', QUEUED_UPDATES_MAX);

  constructor(private readonly options: ReplicaManagerOptions) {
    super(options.logger);
    const { nodeId, clock, lagMaxMs, logs, logger, lostRecords, keepCommitted, isHeld = false } = options;
    this.awaitedRetries = new AwaitedRetries(clock);
    const onFault = (): void => this.onFault?.();
    const context: ReplicationContext = {
      nodeId,
      lagMaxMs,
      monotonicMs: () => clock.monotonicMs(),
      brokerEpoch: () => this.latestImage?.brokers.get(nodeId)?.epoch ?? UNKNOWN_BROKER_EPOCH,
      eligibleEpoch: (id) => this.#eligibleEpoch(id),
      hasProposal: (partition) => this.#listener?.hasProposal(partition),
      logFailed: onFault,
      checkpoint: () => this.#listener?.checkpoint?.(),
    };
    const onPlaced = (partition: Partition): void => {
      this.#listener?.placed(partition);
      this.onChanged?.(partition);
    };
    this.#placer = new ReplicaPlacer(
      { nodeId, logs, logger, lostRecords, keepCommitted, context, onPlaced, onFault },
      isHeld,
    );
  }

  /** Starts opening the logs that no request has needed yet. */
  openInBackground(): void {
    const count = this.unopenedCount;
    if (count > 0) this.options.logger.info(`${count} logs are opened on first use and in the background`);
    this.deferred.startBackground();
  }

  /** Leaves the remaining logs unopened, for a shutdown. Resolves when no log is being opened. */
  stopOpening(): Promise<void> {
    return this.deferred.stop();
  }

  /** Sets the listener, and immediately reports every current partition to it. */
  listen(listener: ReplicaListener): void {
    this.#listener = listener;
    for (const partition of this.partitions()) {
      listener.placed(partition);
      if (partition.replication?.hasProposal === true) listener.hasProposal(partition);
    }
  }

  /** The replicas that wait for a new leader epoch, in which their logs are reopened or replaced. */
  *faults(): Generator<ReplicaFault, void, void> {
    for (const { identity, fault } of this.offline()) if (fault !== undefined) yield { identity, fault };
    for (const partition of this.partitions()) {
      if (!this.#placer.isRepairApproved(partition) || partition.ended !== undefined) continue;
      const { topic, topicId, index } = partition;
      yield { identity: { topic, topicId, partition: index }, fault: 'damage' };
    }
  }

  /** Has a damaged partition's log replaced in the next leader epoch, provided that the replica is dispensable then. */
  approveRepair(partition: Partition): void {
    this.#placer.approveRepair(partition);
  }

  /** Applies a metadata change. The failure of one partition never makes it reject. */
  apply(delta: MetadataDelta, image: MetadataImage): Promise<void> {
    return this.#updates.run(() => this.#apply(delta, image));
  }

  /** Starts leading and following as the metadata says. Resolves when every hosted partition has its role. */
  release(): Promise<void> {
    return this.#updates.run(async () => {
      this.#placer.isHeld = false;
      const tasks: (() => Promise<void>)[] = [];
      for (const [id, hosted] of this.byId) {
        for (const partition of this.latestImage?.topics.byId(id)?.partitions ?? []) {
          if (hosted.partitions[partition.index] !== undefined)
            tasks.push(() => this.#updatePartition(hosted, partition));
        }
      }
      await runLimited(OPEN_CONCURRENCY, tasks);
    });
  }

  async #apply(delta: MetadataDelta, image: MetadataImage): Promise<void> {
    const isLazy = this.latestImage === undefined && this.#exceedsLazyThreshold(delta.createdTopics);
    this.latestImage = image;
    for (const topic of delta.deletedTopics) await this.#delete(topic);
    const tasks: (() => Promise<void>)[] = [];
    for (const topic of delta.createdTopics) {
      const hosted = this.#host(topic, image);
      for (const partition of topic.partitions) {
        if (isLazy && this.#mayDefer(topic.name, partition)) this.#defer(hosted, partition);
        else tasks.push(() => this.#updatePartition(hosted, partition));
      }
    }
    for (const { after, partitions } of delta.changedTopics) {
      const hosted = this.byId.get(after.id) ?? this.#host(after, image);
      for (const index of partitions) tasks.push(() => this.#updatePartition(hosted, after.partitions[index]!));
    }
    await runLimited(OPEN_CONCURRENCY, tasks);
    this.#reconfigure(delta);
    if (delta.changedBrokers.length > 0) this.tick();
  }

  /** Lets leaders check for lagging followers. Call it periodically. */
  tick(): void {
    for (const partition of this.partitions()) partition.tick();
  }

  /**
   * Checkpoints the high watermarks for the next run. A replica without an open log keeps its earlier one. At a
   * shutdown, the logs' ends are stored too, because a follower may not have learned of the last commits.
   */
  async writeWatermarks(isShutdown = false): Promise<void> {
    const { logs } = this.options;
    const known: KnownWatermark[] = [];
    for (const { name: topic, id: topicId, partitions } of this.byId.values()) {
      for (const [partition, found] of partitions.entries()) {
        if (found === undefined) continue;
        const identity = { topic, topicId, partition };
        if (found instanceof Partition) {
          const endOffset = found.takeCheckpointEnd(isShutdown);
          const lastEpoch = endOffset === undefined ? undefined : epochBefore(found.log, endOffset);
          known.push({ identity, highWatermark: found.highWatermark, endOffset, lastEpoch });
        } else {
          const highWatermark = logs.knownWatermark(identity);
          if (highWatermark !== undefined) known.push({ identity, highWatermark });
        }
      }
    }
    await logs.writeWatermarks(known);
  }

  /** Fails all waiters, for a shutdown. The log store closes the logs. */
  close(): void {
    for (const partition of this.partitions()) partition.close();
  }

  /** The epoch of a broker that may be in an ISR: one that is neither fenced nor shutting down (KIP-841). */
  #eligibleEpoch(id: NodeId): bigint | undefined {
    const broker = this.latestImage?.brokers.get(id);
    return broker === undefined || broker.fenced || broker.inControlledShutdown ? undefined : broker.epoch;
  }

  #host(topic: TopicImage, image: MetadataImage): HostedTopic {
    const config = this.#configOf(topic, image);
    const hosted: HostedTopic = { name: topic.name, id: topic.id, config, partitions: [] };
    this.byName.set(topic.name, hosted);
    this.byId.set(topic.id, hosted);
    return hosted;
  }

  #exceedsLazyThreshold(topics: readonly TopicImage[]): boolean {
    const counts = topics.map(({ name, partitions }) => partitions.filter((one) => this.#mayDefer(name, one)).length);
    return counts.reduce((sum, count) => sum + count, 0) > (this.options.lazyOpenThreshold ?? Infinity);
  }

  /**
   * Coordinators replay the internal topics at startup. A replicated log is needed by its followers or its leader
   * immediately, and its broker must not become electable before it is recovered.
   */
  #mayDefer(topic: string, { replicas }: PartitionImage): boolean {
    return replicas.length === 1 && replicas[0] === this.options.nodeId && !INTERNAL_TOPICS.has(topic);
  }

  #defer(topic: HostedTopic, partition: PartitionImage): void {
    const replica = new DeferredReplica(partition, (state) => this.#placer.place(topic, state, undefined));
    topic.partitions[partition.index] = replica;
    this.deferred.add(replica);
  }

  async #updatePartition(topic: HostedTopic, partition: PartitionImage): Promise<void> {
    let found = topic.partitions[partition.index];
    if (found instanceof DeferredReplica) {
      if (this.deferred.isWaiting(found) && this.#mayDefer(topic.name, partition)) {
        found.state = partition;
        return;
      }
      await this.deferred.open([found]);
      found = topic.partitions[partition.index];
      if (found instanceof DeferredReplica) return; // The broker is shutting down.
    }
    if (!partition.replicas.includes(this.options.nodeId)) return found && this.#placer.remove(topic, partition.index);
    await this.#placer.place(topic, partition, found);
  }

  async #delete({ name, id, partitions }: TopicImage): Promise<void> {
    const hosted = this.byId.get(id);
    if (hosted === undefined) return;
    this.byId.delete(id);
    if (this.byName.get(name) === hosted) this.byName.delete(name);
    const deferred = hosted.partitions.filter((found) => found instanceof DeferredReplica);
    if (deferred.length > 0) await Promise.all(deferred.map((replica) => this.deferred.cancel(replica)));
    for (const found of hosted.partitions) if (found instanceof Partition) found.delete();
    for (const { index } of partitions) {
      if (hosted.partitions[index] === undefined) continue;
      await this.#placer.deleteLog({ topic: name, topicId: id, partition: index });
    }
  }

  #reconfigure({ changedConfigs, createdTopics, deletedTopics }: MetadataDelta): void {
    const marked = [...createdTopics, ...deletedTopics].flatMap(({ name }) => topicsMarkedBy(name));
    const changed = new Set(marked.flatMap((name) => this.byName.get(name) ?? []));
    for (const { type, name } of changedConfigs) {
      const topic = type === CONFIG_RESOURCE_TYPES.topic ? this.byName.get(name) : undefined;
      if (topic !== undefined) changed.add(topic);
      if (type === CONFIG_RESOURCE_TYPES.broker) for (const each of this.byName.values()) changed.add(each);
    }
    this.refreshConfigs([...changed].map(({ id }) => id));
  }

  /** Applies the current config to the partitions of these topics. Call it when `maySkipSync` has changed. */
  refreshConfigs(topicIds: readonly Uuid[]): void {
    for (const topic of topicIds.flatMap((id) => this.byId.get(id) ?? [])) {
      topic.config = this.#configOf(topic, this.latestImage!);
      for (const found of topic.partitions) {
        if (!(found instanceof Partition)) continue;
        found.reconfigure(topic.config);
        this.onChanged?.(found);
      }
    }
  }

  #configOf({ name, id }: Pick<TopicImage, 'name' | 'id'>, image: MetadataImage): TopicConfig {
    const config = topicConfigOf(image, this.options.statics, name);
    return this.options.maySkipSync?.(id) === false ? { ...config, flush: 'group-commit' } : config;
  }
}
