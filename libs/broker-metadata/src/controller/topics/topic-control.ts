import { ApiError, asError, type Decision, type Random, type Uuid } from '@trunkline/kernel';
import type { Brokers } from '../nodes/brokers.js';
import type { Controllers } from '../nodes/controllers.js';
import { ConfigBudget } from '../config-budget.js';
import { decideConfigs } from '../config-decisions.js';
import { admitJobQueue } from '../job-queue-rules.js';
import { brokerConfigText, type StaticBrokerConfig } from '../../config/effective.js';
import { replicationFactorSetting } from '../../config/replication-factor.js';
import { brokerNumber } from '../../config/topic-config.js';
import type { Configs } from '../configs.js';
import type { TopicImage } from '../../image/image.js';
import { placeReplicas, type Load } from './placement.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord, type MetadataRecord } from '../../records.js';
import {
  checkedReplicas,
  partitionRecords,
  placementOf,
  checkPartitionLimit,
  checkReplicationFactor,
  replicationFactorOf,
  topicRecords,
  type NewTopic,
} from './topic-decisions.js';
import { INTERNAL_TOPICS, METADATA_TOPIC, collisionBetween, similarityKey, topicNameFault } from './topic-name.js';
import type { Topics } from './topics.js';

/** The result for one item of a request. If `error` is set, the item had no effect. */
export interface Outcome {
  readonly error: ApiError | undefined;
}

export interface CreateTopicOutcome extends Outcome {
  readonly name: string;
  readonly topicId: Uuid | undefined;
  readonly partitionCount: number;
  readonly replicationFactor: number;
}

/** A topic by its name or by its id. */
export type TopicTarget = { readonly name: string } | { readonly topicId: Uuid };

export interface DeleteTopicOutcome extends Outcome {
  readonly target: TopicTarget;
  readonly name: string | undefined;
  readonly topicId: Uuid | undefined;
}

/** A topic's new total partition count, and optionally the replicas of the new partitions. */
export interface MorePartitions {
  readonly name: string;
  readonly partitionCount: number;
  readonly assignments: readonly (readonly number[])[] | undefined;
}

export interface MorePartitionsOutcome extends Outcome {
  readonly name: string;
}

/** Validates topic requests and returns their records. It does not change any state. */
export class TopicControl {
  constructor(
    private readonly topics: Topics,
    private readonly brokers: Brokers,
    private readonly controllers: Controllers,
    private readonly configs: Configs,
    private readonly statics: StaticBrokerConfig,
    private readonly random: Random,
    private readonly ignoresCase: boolean = false,
  ) {}

  /** Creates topics independently: one that fails does not affect the others. The names must be distinct. */
  create(requested: readonly NewTopic[]): Decision<MetadataRecord, readonly CreateTopicOutcome[]> {
    const records: MetadataRecord[] = [];
    const taken = new Map<string, readonly string[]>();
    const budget = new ConfigBudget(this.configs, this.statics);
    const load = this.topics.load.copy();
    let partitionsLeft = this.#partitionsLeft();
    const response = requested.map((topic): CreateTopicOutcome => {
      try {
        const created = this.#createOne(topic, taken, partitionsLeft, load);
        // Internal topics are exempt, so that a full budget cannot block consumer groups.
        if (!INTERNAL_TOPICS.has(topic.name))
          budget.reserve(created.records.filter((record) => record.kind === 'config'));
        partitionsLeft -= created.outcome.partitionCount;
        const key = similarityKey(topic.name);
        taken.set(key, [...(taken.get(key) ?? []), topic.name]);
        records.push(...created.records);
        return created.outcome;
      } catch (reason) {
        return {
          name: topic.name,
          error: asRejection(reason),
          topicId: undefined,
          partitionCount: -1,
          replicationFactor: -1,
        };
      }
    });
    return { records, response };
  }

  /** Deletes topics independently of each other. */
  delete(targets: readonly TopicTarget[]): Decision<MetadataRecord, readonly DeleteTopicOutcome[]> {
    const records: MetadataRecord[] = [];
    const deleted = new Set<Uuid>();
    const response = targets.map((target): DeleteTopicOutcome => {
      const topic = 'name' in target ? this.topics.byName(target.name) : this.topics.byId(target.topicId);
      try {
        const { id } = this.#deletable(target, topic);
        if (deleted.has(id)) throw new ApiError('INVALID_REQUEST', 'The topic occurs more than once in the request');
        deleted.add(id);
        records.push({ kind: 'remove-topic', topicId: id });
        return { target, name: topic?.name, topicId: topic?.id, error: undefined };
      } catch (reason) {
        return { target, name: topic?.name, topicId: topic?.id, error: asRejection(reason) };
      }
    });
    return { records, response };
  }

  /** Adds partitions to topics, independently of each other. The names must be distinct. */
  grow(requested: readonly MorePartitions[]): Decision<MetadataRecord, readonly MorePartitionsOutcome[]> {
    const records: MetadataRecord[] = [];
    const load = this.topics.load.copy();
    let partitionsLeft = this.#partitionsLeft();
    const response = requested.map((more): MorePartitionsOutcome => {
      try {
        const added = this.#growOne(more, partitionsLeft, load);
        partitionsLeft -= added.length;
        records.push(...added);
        return { name: more.name, error: undefined };
      } catch (reason) {
        return { name: more.name, error: asRejection(reason) };
      }
    });
    return { records, response };
  }

  #createOne(
    topic: NewTopic,
    taken: ReadonlyMap<string, readonly string[]>,
    partitionsLeft: number,
    load: Load,
  ): { readonly records: readonly MetadataRecord[]; readonly outcome: CreateTopicOutcome } {
    const { name } = topic;
    if (name === METADATA_TOPIC)
      throw new ApiError('INVALID_REQUEST', `Topic ${name} is internal and cannot be created`);
    const problem = topicNameFault(name);
    if (problem !== undefined) throw new ApiError('INVALID_TOPIC_EXCEPTION', problem);
    if (this.topics.byName(name) !== undefined) {
      throw new ApiError('TOPIC_ALREADY_EXISTS', `Topic ${name} already exists`);
    }
    this.#rejectCollision(name, taken.get(similarityKey(name)) ?? []);
    const configs = this.#configsOf(topic);
    const features = admitJobQueue(name, configs);
    const cluster = { configs: this.configs, brokers: this.brokers, controllers: this.controllers };
    const defaults = {
      partitionCount: brokerNumber(this.configs, this.statics, 'num.partitions'),
      replicationFactor: replicationFactorSetting(cluster, this.statics, 'default.replication.factor'),
    };
    const placement = placementOf(
      topic,
      defaults,
      { brokers: this.brokers, load, random: this.random },
      partitionsLeft,
    );
    checkPartitionLimit(placement.length, partitionsLeft);
    const topicId = this.random.uuid();
    const outcome: CreateTopicOutcome = {
      name,
      error: undefined,
      topicId,
      partitionCount: placement.length,
      replicationFactor: placement[0]?.length ?? 0,
    };
    return { records: [...features, ...topicRecords(name, topicId, placement, this.brokers), ...configs], outcome };
  }

  #rejectCollision(name: string, inRequest: readonly string[]): void {
    // An internal topic may not exist yet, and must still find its directory free.
    const reserved = [METADATA_TOPIC, ...INTERNAL_TOPICS].filter((each) => each === name.toLowerCase());
    for (const other of [...this.topics.similarTo(name), ...inRequest, ...reserved]) {
      const message = collisionBetween(name, other, this.ignoresCase);
      if (message !== undefined)
        throw new ApiError('INVALID_TOPIC_EXCEPTION', `Topic ${name} collides with ${other}: ${message}`);
    }
  }

  #configsOf({ name, configs }: NewTopic): readonly ConfigRecord[] {
    const resource = { type: CONFIG_RESOURCE_TYPES.topic, name };
    const unset = configs.find(({ value }) => value === null);
    if (unset !== undefined) throw new ApiError('INVALID_CONFIG', `Config ${unset.name} must not be null`);
    const lastOfEach = new Map(configs.map((config) => [config.name, config]));
    const changes = [...lastOfEach.values()].map((config) => ({ ...config, operation: 'set' as const }));
    return decideConfigs({ resource, mode: 'replace', changes }, this.configs, this.statics);
  }

  #deletable(target: TopicTarget, topic: TopicImage | undefined): TopicImage {
    if (topic === undefined) {
      if ('name' in target) throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `There is no topic ${target.name}`);
      throw new ApiError('UNKNOWN_TOPIC_ID', `There is no topic with id ${target.topicId}`);
    }
    if (brokerConfigText(this.configs, this.statics, 'delete.topic.enable')?.trim().toLowerCase() === 'false') {
      throw new ApiError('TOPIC_DELETION_DISABLED', 'Topics cannot be deleted: delete.topic.enable is false');
    }
    if (INTERNAL_TOPICS.has(topic.name)) {
      throw new ApiError('TOPIC_DELETION_DISABLED', `Topic ${topic.name} is internal and cannot be deleted`);
    }
    return topic;
  }

  #growOne(
    { name, partitionCount, assignments }: MorePartitions,
    partitionsLeft: number,
    load: Load,
  ): readonly MetadataRecord[] {
    const topic = this.topics.byName(name);
    if (topic === undefined) throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `There is no topic ${name}`);
    const current = topic.partitions.length;
    if (partitionCount <= current) {
      const message = `Topic ${name} has ${current} partitions; the new count must be higher, got ${partitionCount}`;
      throw new ApiError('INVALID_PARTITIONS', message);
    }
    if (INTERNAL_TOPICS.has(name)) {
      throw new ApiError(
        'INVALID_PARTITIONS',
        `The number of partitions of ${name} cannot be changed after its creation`,
      );
    }
    const added = partitionCount - current;
    checkPartitionLimit(added, partitionsLeft);
    const factor = replicationFactorOf(topic);
    if (assignments === undefined) {
      const placement = placeReplicas(
        {
          brokers: this.brokers.usable,
          load,
          existing: topic.partitions,
          partitionCount: added,
          replicationFactor: factor,
        },
        this.random,
      );
      return partitionRecords(topic.id, current, placement, this.brokers);
    }
    if (assignments.length !== added) {
      const message = `${added} partitions are added, but ${assignments.length} assignments are given`;
      throw new ApiError('INVALID_REPLICA_ASSIGNMENT', message);
    }
    const placement = assignments.map((brokerIds, index) => checkedReplicas(brokerIds, this.brokers, current + index));
    checkReplicationFactor(placement, factor);
    return partitionRecords(topic.id, current, placement, this.brokers);
  }

  #partitionsLeft(): number {
    return brokerNumber(this.configs, this.statics, 'max.partitions') - this.topics.partitionCount;
  }
}

/** Returns the ApiError that rejected one item of a request. Any other error is a bug, and is rethrown. */
export function asRejection(reason: unknown): ApiError {
  if (reason instanceof ApiError) return reason;
  throw asError(reason);
}
