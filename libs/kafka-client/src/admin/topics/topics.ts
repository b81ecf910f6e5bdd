import { ZERO_UUID, type Uuid } from '@trunkline/kernel';
import {
  CreatePartitions,
  CreateTopics,
  type Decoded,
  DeleteTopics,
  type Encodable,
  Metadata,
} from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import type { CallOptions, ChangeOptions } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import { TOPIC, TOPIC_ID } from '../core/keys.js';
import { unlessZeroId, noValue, unlessNegative } from '../core/numbers.js';
import type { Outcomes } from '../core/outcome.js';
import { execute, executeOne } from '../core/execute.js';
import { type DeletedRecords, type RecordsBefore, deleteRecords } from './record-deletion.js';
import { toAnyBroker, toController } from '../core/routes.js';
import {
  type DescribeTopicsOptions,
  type TopicDescription,
  describeTopics,
  describeTopicsById,
} from './topic-descriptions.js';

/** A topic to create. */
export interface NewTopic {
  readonly name: string;
  /** The partition count. Cannot be combined with `assignments`. Default: the broker's `num.partitions`. */
  readonly partitions?: number;
  /** Cannot be combined with `assignments`. Default: the broker's `default.replication.factor`. */
  readonly replicationFactor?: number;
  /** The broker IDs of each partition's replicas, preferred leader first. */
  readonly assignments?: readonly (readonly number[])[];
  /** Topic configs by their Kafka names, such as `retention.ms`. */
  readonly configs?: Readonly<Record<string, string>>;
}

/** A topic that was created, or would have been with `validateOnly`. */
export interface CreatedTopic {
  readonly name: string;
  /** Undefined before Kafka 2.8 and with `validateOnly`. */
  readonly topicId: Uuid | undefined;
  /** Undefined if not reported. */
  readonly partitions: number | undefined;
  readonly replicationFactor: number | undefined;
  /** The topic's effective configs. Undefined if not reported or if the caller may not see them. */
  readonly configs: ReadonlyMap<string, string | undefined> | undefined;
}

/** A topic whose partition count is to be increased. */
export interface NewPartitions {
  readonly topic: string;
  /** The new total number of partitions. */
  readonly total: number;
  /** The broker IDs of each new partition's replicas, preferred leader first. */
  readonly assignments?: readonly (readonly number[])[];
}

export interface TopicListing {
  readonly name: string;
  readonly topicId: Uuid | undefined;
  readonly isInternal: boolean;
  readonly partitions: number;
}

export interface ListTopicsOptions extends CallOptions {
  /** Includes internal topics. Default: false. */
  readonly includeInternal?: boolean;
}

/** Creates, describes, changes and deletes topics. */
export class AdminTopics {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /**
   * Creates topics. An error for one topic does not affect the others.
   *
   * A request whose response was lost is retried, so TOPIC_ALREADY_EXISTS may be caused by the earlier attempt. After
   * REQUEST_TIMED_OUT the topic may still be created.
   */
  async create(topics: readonly NewTopic[], options: ChangeOptions = {}): Promise<Outcomes<string, CreatedTopic>> {
    const call = new AdminCall(this.#scope, options);
    const wanted = new Map(topics.map((topic) => [topic.name, topic]));
    return execute<string, CreatedTopic>(call, {
      kind: TOPIC,
      keys: topics.map(({ name }) => name),
      route: toController(call),
      request: async ({ target, keys }, tracker) => {
        const request = {
          topics: keys.map((name) => creation(wanted.get(name)!)),
          timeoutMs: call.requestTimeoutMs,
          validateOnly: options.validateOnly ?? false,
        };
        const { body } = await call.request(target, CreateTopics, request, { versionMin: WITH_DEFAULTS });
        tracker.throttled(body.throttleTimeMs);
        for (const topic of body.topics) {
          tracker.complete(topic.name, topic.errorCode, topic.errorMessage, () => created(topic));
        }
      },
    });
  }

  /** Deletes topics and all their records, by name. */
  async delete(names: readonly string[], options: CallOptions = {}): Promise<Outcomes<string, void>> {
    const call = new AdminCall(this.#scope, options);
    return execute<string, void>(call, {
      kind: TOPIC,
      keys: names,
      route: toController(call),
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(target, DeleteTopics, (version) =>
          version >= BY_ID
            ? { topics: keys.map((name) => ({ name, topicId: ZERO_UUID })), timeoutMs: call.requestTimeoutMs }
            : { topicNames: keys, timeoutMs: call.requestTimeoutMs },
        );
        tracker.throttled(body.throttleTimeMs);
        for (const { name, errorCode, errorMessage } of body.responses) {
          if (name !== null) tracker.complete(name, errorCode, errorMessage, noValue);
        }
      },
    });
  }

  /** Deletes topics by ID, so a re-created topic of the same name is never affected. Requires Kafka 2.8. */
  async deleteById(topicIds: readonly Uuid[], options: CallOptions = {}): Promise<Outcomes<Uuid, void>> {
    const call = new AdminCall(this.#scope, options);
    return execute<Uuid, void>(call, {
      kind: TOPIC_ID,
      keys: topicIds,
      route: toController(call),
      request: async ({ target, keys }, tracker) => {
        const topics = keys.map((topicId) => ({ name: null, topicId }));
        const { body } = await call.request(
          target,
          DeleteTopics,
          { topics, timeoutMs: call.requestTimeoutMs },
          { versionMin: BY_ID },
        );
        tracker.throttled(body.throttleTimeMs);
        for (const { topicId, errorCode, errorMessage } of body.responses) {
          tracker.complete(topicId, errorCode, errorMessage, noValue);
        }
      },
    });
  }

  /** Lists all topics that the caller may see. */
  async list(options: ListTopicsOptions = {}): Promise<readonly TopicListing[]> {
    const call = new AdminCall(this.#scope, options);
    const topics = await executeOne(call, 'all topics', toAnyBroker, async (target) => {
      const request = { topics: null, allowAutoTopicCreation: false };
      const { body } = await call.request(target, Metadata, request, { versionMin: 4 });
      KafkaError.check(body.errorCode, 'all topics');
      return body.topics;
    });
    return topics
      .filter(({ name, isInternal }) => name !== null && (options.includeInternal === true || !isInternal))
      .map(({ name, topicId, isInternal, partitions }) => ({
        name: name!,
        topicId: unlessZeroId(topicId),
        isInternal,
        partitions: partitions.length,
      }));
  }

  /** Describes the partitions, leaders and replicas of topics, by name. */
  async describe(
    names: readonly string[],
    options: DescribeTopicsOptions = {},
  ): Promise<Outcomes<string, TopicDescription>> {
    return describeTopics(new AdminCall(this.#scope, options), names, options);
  }

  /** Describes topics by ID. Requires Kafka 3.1. */
  async describeById(
    ids: readonly Uuid[],
    options: DescribeTopicsOptions = {},
  ): Promise<Outcomes<Uuid, TopicDescription>> {
    return describeTopicsById(new AdminCall(this.#scope, options), ids, options);
  }

  /** Adds partitions. Existing keys may map to different partitions afterwards. */
  async createPartitions(
    topics: readonly NewPartitions[],
    options: ChangeOptions = {},
  ): Promise<Outcomes<string, void>> {
    const call = new AdminCall(this.#scope, options);
    const wanted = new Map(topics.map((more) => [more.topic, more]));
    return execute<string, void>(call, {
      kind: TOPIC,
      keys: topics.map(({ topic }) => topic),
      route: toController(call),
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(target, CreatePartitions, {
          topics: keys.map((name) => {
            const { total, assignments } = wanted.get(name)!;
            return { name, count: total, assignments: assignments?.map((brokerIds) => ({ brokerIds })) ?? null };
          }),
          timeoutMs: call.requestTimeoutMs,
          validateOnly: options.validateOnly ?? false,
        });
        tracker.throttled(body.throttleTimeMs);
        for (const { name, errorCode, errorMessage } of body.results) {
          tracker.complete(name, errorCode, errorMessage, noValue);
        }
      },
    });
  }

  /** Deletes the records below an offset, on each partition's leader and replicas. */
  async deleteRecords(
    before: readonly RecordsBefore[],
    options: CallOptions = {},
  ): Promise<Outcomes<TopicPartition, DeletedRecords>> {
    return deleteRecords(new AdminCall(this.#scope, options), before);
  }
}

/** The first DeleteTopics version that supports topic IDs. */
const BY_ID = 6;
/** The first CreateTopics version that can use the broker's defaults. */
const WITH_DEFAULTS = 4;

type Creation = Encodable<typeof CreateTopics.request>['topics'][number];
type Created = Decoded<typeof CreateTopics.response>['topics'][number];

function creation(topic: NewTopic): Creation {
  const { name, partitions, replicationFactor, assignments, configs = {} } = topic;
  if (assignments !== undefined && (partitions !== undefined || replicationFactor !== undefined)) {
    throw new KafkaError('MISUSE', 'assignments cannot be combined with partitions or replicationFactor', {
      about: TOPIC.text(name),
      advice: 'set one or the other',
    });
  }
  return {
    name,
    numPartitions: partitions ?? -1,
    replicationFactor: replicationFactor ?? -1,
    assignments: (assignments ?? []).map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  };
}

function created(topic: Created): CreatedTopic {
  const configs = topic.topicConfigErrorCode === 0 ? topic.configs : null;
  return {
    name: topic.name,
    topicId: unlessZeroId(topic.topicId),
    partitions: unlessNegative(topic.numPartitions),
    replicationFactor: unlessNegative(topic.replicationFactor),
    configs: configs === null ? undefined : new Map(configs.map(({ name, value }) => [name, value ?? undefined])),
  };
}
