import { ApiError, asError, type Logger, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { logFaultOf, type LogIdentity } from '@trunkline/broker-log';
import type { MetadataImage, TopicConfig, TopicImage } from '@trunkline/broker-metadata';
import type { ErrorName } from '@trunkline/kafka-protocol';
import { DeferredReplica, DeferredReplicas } from './deferred-replicas.js';
import { Partition } from './partition.js';
import type { OfflineReport } from './replica-faults.js';
import type { OfflineReplica } from './replica-opener.js';

/** Partitions of a topic, which is named by its id unless that is zero. */
export interface TopicPartitions {
  readonly name: string;
  readonly topicId: Uuid;
  readonly indexes: readonly number[];
}

/** A topic and this node's replicas of it, by partition index. */
export interface HostedTopic {
  readonly name: string;
  readonly id: Uuid;
  config: TopicConfig;
  readonly partitions: (Partition | OfflineReplica | DeferredReplica | undefined)[];
}

/** Finds the replicas of this node, whether they are open, offline or not opened yet. `ReplicaManager` changes them. */
export abstract class HostedReplicas {
  protected readonly byName = new Map<string, HostedTopic>();
  protected readonly byId = new Map<Uuid, HostedTopic>();
  protected readonly deferred: DeferredReplicas;
  protected latestImage: MetadataImage | undefined;

  protected constructor(logger: Logger) {
    this.deferred = new DeferredReplicas(() => logger.info('all logs are open'));
  }

  /** The newest metadata that has been applied, or is being applied. */
  get image(): MetadataImage | undefined {
    return this.latestImage;
  }

  /** The number of replicas whose logs have not been opened since the start. */
  get unopenedCount(): number {
    return this.deferred.size;
  }

  /** The replicas whose logs have not been opened since the start. */
  *unopened(): Generator<LogIdentity, void, void> {
    for (const { name: topic, id: topicId, partitions } of this.byName.values()) {
      for (const [partition, found] of partitions.entries())
        if (found instanceof DeferredReplica) yield { topic, topicId, partition };
    }
  }

  /** Opens the logs of these partitions, or of all. Returns undefined if none of them is left to open. */
  whenOpen(topics: readonly TopicPartitions[] | null): Promise<void> | undefined {
    const named = topics?.flatMap(({ name, topicId, indexes }) => {
      const hosted = topicId === ZERO_UUID ? this.byName.get(name) : this.byId.get(topicId);
      return indexes.map((index) => hosted?.partitions[index]);
    });
    const replicas = named ?? [...this.byId.values()].flatMap(({ partitions }) => partitions);
    const deferred = replicas.filter((found) => found instanceof DeferredReplica);
    return deferred.length === 0 ? undefined : this.deferred.open(deferred);
  }

  /** A partition of this node, or undefined when there is none or its log is unusable. */
  partition(topic: string, index: number): Partition | undefined {
    const found = this.byName.get(topic)?.partitions[index];
    return found instanceof Partition ? found : undefined;
  }

  partitionById(topicId: Uuid, index: number): Partition | undefined {
    const found = this.byId.get(topicId)?.partitions[index];
    return found instanceof Partition ? found : undefined;
  }

  /** All partitions that are served here. */
  *partitions(): Generator<Partition, void, void> {
    for (const { partitions } of this.byName.values()) {
      for (const found of partitions) if (found instanceof Partition) yield found;
    }
  }

  /** The replicas of this node whose logs did not open, or wait to be reopened or replaced. */
  *offline(): Generator<OfflineReport, void, void> {
    for (const { name: topic, id: topicId, partitions } of this.byName.values()) {
      for (const [partition, found] of partitions.entries()) {
        if (found instanceof DeferredReplica) continue;
        const error = found instanceof Partition ? found.ended : found?.offline;
        const fault = logFaultOf(error);
        if (error === undefined || (found instanceof Partition && fault === undefined)) continue;
        const reason = asError(error.cause).message;
        yield { identity: { topic, topicId, partition }, name: `${topic}-${partition}`, reason, fault };
      }
    }
  }

  /** The number of replicas whose logs did not open or have failed. */
  offlineCount(): number {
    const isOffline = (found: HostedTopic['partitions'][number]): boolean =>
      found instanceof Partition
        ? found.ended?.code === 'KAFKA_STORAGE_ERROR'
        : found !== undefined && 'offline' in found;
    return [...this.byName.values()].reduce((sum, { partitions }) => sum + partitions.filter(isOffline).length, 0);
  }

  /** The partition, or the error that a request for it gets. */
  find(topic: string, index: number): Partition | ErrorName {
    const found = this.byName.get(topic)?.partitions[index];
    return found instanceof Partition ? found : this.#errorFor(found, this.latestImage?.topics.byName(topic), index);
  }

  /** Like {@link find}, by topic id. An unknown id gets UNKNOWN_TOPIC_ID. */
  findById(topicId: Uuid, index: number): Partition | ErrorName {
    const topic = this.byId.get(topicId);
    if (topic === undefined) return 'UNKNOWN_TOPIC_ID';
    const found = topic.partitions[index];
    return found instanceof Partition ? found : this.#errorFor(found, this.latestImage?.topics.byId(topicId), index);
  }

  /** A caller that has not waited for {@link whenOpen} gets a retriable error, and the log is opened for its retry. */
  #errorFor(
    found: OfflineReplica | DeferredReplica | undefined,
    topic: TopicImage | undefined,
    index: number,
  ): ErrorName {
    if (found === undefined)
      return topic?.partitions[index] === undefined ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'NOT_LEADER_OR_FOLLOWER';
    if (!(found instanceof DeferredReplica)) return 'KAFKA_STORAGE_ERROR';
    this.deferred.prioritize(found);
    return 'NOT_LEADER_OR_FOLLOWER';
  }

  /** Like {@link find}, but throws the error as an ApiError. */
  mustFind(topic: string, index: number): Partition {
    const found = this.find(topic, index);
    if (typeof found === 'string')
      throw new ApiError(found, `partition ${topic}-${index} is not available on this broker`);
    return found;
  }

  /** The id of the topic with this name. */
  topicId(topic: string): Uuid | undefined {
    return this.byName.get(topic)?.id;
  }

  topicName(topicId: Uuid): string | undefined {
    return this.byId.get(topicId)?.name;
  }
}
