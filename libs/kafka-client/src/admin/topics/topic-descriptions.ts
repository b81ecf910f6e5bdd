import type { Uuid } from '@trunkline/kernel';
import { type Decoded, DescribeTopicPartitions, Metadata } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import { type AclOperation, operationsOf } from '../security/acl-enums.js';
import type { CallOptions } from '../admin-options.js';
import type { AdminCall } from '../core/admin-call.js';
import { TOPIC, TOPIC_ID } from '../core/keys.js';
import { unlessZeroId, unlessNegative } from '../core/numbers.js';
import type { Outcomes } from '../core/outcome.js';
import { type Destination, execute } from '../core/execute.js';
import type { RetryTracker } from '../core/retry-tracker.js';
import { toAnyBroker } from '../core/routes.js';

export interface PartitionDescription {
  readonly partition: number;
  /** Undefined while the partition has no leader. */
  readonly leader: number | undefined;
  /** Undefined before Kafka 2.1. */
  readonly leaderEpoch: number | undefined;
  /** The preferred leader comes first. */
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly offlineReplicas: readonly number[];
  /** Replicas outside the ISR that can become leader without data loss (KIP-966). Undefined if not reported. */
  readonly eligibleLeaderReplicas: readonly number[] | undefined;
  readonly lastKnownElr: readonly number[] | undefined;
}

export interface TopicDescription {
  readonly name: string;
  /** Undefined before Kafka 2.8. */
  readonly topicId: Uuid | undefined;
  readonly isInternal: boolean;
  /** Sorted by partition index. */
  readonly partitions: readonly PartitionDescription[];
  /** The caller's permitted operations on the topic; undefined unless requested. */
  readonly authorizedOperations: readonly AclOperation[] | undefined;
}

export interface DescribeTopicsOptions extends CallOptions {
  /** Includes the caller's permitted operations on each topic. Default: false. */
  readonly includeAuthorizedOperations?: boolean;
  /** The number of partitions per response [response partition limit]. Default: 2,000. */
  readonly maxPartitionsPerPage?: number;
}

/** Pages through DescribeTopicPartitions (Kafka 3.8), and falls back to a single Metadata request. */
export function describeTopics(
  call: AdminCall,
  names: readonly string[],
  options: DescribeTopicsOptions,
): Promise<Outcomes<string, TopicDescription>> {
  let paged = true;
  return execute<string, TopicDescription>(call, {
    kind: TOPIC,
    keys: names,
    route: toAnyBroker,
    request: async (stop, tracker) => {
      try {
        if (paged) return await requestPages(call, stop, tracker, options);
      } catch (reason) {
        if (!(reason instanceof KafkaError && reason.is('UNSUPPORTED_BROKER'))) throw reason;
        paged = false;
      }
      await requestMetadata(call, stop, tracker, options);
    },
  });
}

/** Describes topics by ID, which only Metadata version 12 and later supports. */
export function describeTopicsById(
  call: AdminCall,
  ids: readonly Uuid[],
  options: DescribeTopicsOptions,
): Promise<Outcomes<Uuid, TopicDescription>> {
  return execute<Uuid, TopicDescription>(call, {
    kind: TOPIC_ID,
    keys: ids,
    route: toAnyBroker,
    request: async ({ target, keys }, tracker) => {
      const request = {
        topics: keys.map((topicId) => ({ topicId, name: null })),
        allowAutoTopicCreation: false,
        includeTopicAuthorizedOperations: options.includeAuthorizedOperations ?? false,
      };
      const { body } = await call.request(target, Metadata, request, { versionMin: 12 });
      for (const topic of body.topics) {
        tracker.complete(topic.topicId, topic.errorCode, null, () => toDescription(topic, topic.partitions, options));
      }
    },
  });
}

type Paged = Decoded<typeof DescribeTopicPartitions.response>['topics'][number];
type PagedPartition = Paged['partitions'][number];
type Cursor = NonNullable<Decoded<typeof DescribeTopicPartitions.response>['nextCursor']>;

async function requestPages(
  call: AdminCall,
  { target, keys }: Destination<string>,
  tracker: RetryTracker<string, TopicDescription>,
  options: DescribeTopicsOptions,
): Promise<void> {
  const names = keys.toSorted((left, right) => (left < right ? -1 : 1)); // Brokers page through topics in this order.
  const partitionsOf = new Map<string, PagedPartition[]>();
  let cursor: Cursor | null = null;
  do {
    const rest: string[] = cursor === null ? names : names.filter((name) => name >= cursor!.topicName);
    const { body }: { body: Decoded<typeof DescribeTopicPartitions.response> } = await call.request(
      target,
      DescribeTopicPartitions,
      {
        topics: rest.map((name) => ({ name })),
        responsePartitionLimit: options.maxPartitionsPerPage ?? call.scope.settings.maxItemsPerRequest,
        cursor,
      },
    );
    const next: Cursor | null = body.nextCursor;
    if (next !== null && cursor !== null && !isAfter(next, cursor)) {
      throw new KafkaError(
        'PROTOCOL_VIOLATION',
        `the DescribeTopicPartitions cursor ${next.topicName}/${next.partitionIndex} did not advance`,
      );
    }
    for (const topic of body.topics) {
      if (topic.name === null || !tracker.isOpen(topic.name)) continue;
      const partitions = partitionsOf.getOrInsert(topic.name, []);
      partitions.push(...topic.partitions);
      // The page's last topic continues on the next page. All other topics are complete.
      if (topic.errorCode === 0 && topic.name === next?.topicName) continue;
      tracker.complete(topic.name, topic.errorCode, null, () => toDescription(topic, partitions, options));
    }
    cursor = next;
  } while (cursor !== null);
}

function isAfter(next: Cursor, before: Cursor): boolean {
  if (next.topicName !== before.topicName) return next.topicName > before.topicName;
  return next.partitionIndex > before.partitionIndex;
}

async function requestMetadata(
  call: AdminCall,
  { target, keys }: Destination<string>,
  tracker: RetryTracker<string, TopicDescription>,
  options: DescribeTopicsOptions,
): Promise<void> {
  const request = {
    topics: keys.map((name) => ({ name })),
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: options.includeAuthorizedOperations ?? false,
  };
  const { body } = await call.request(target, Metadata, request, { versionMin: 4 });
  for (const topic of body.topics) {
    if (topic.name === null) continue;
    tracker.complete(topic.name, topic.errorCode, null, () => toDescription(topic, topic.partitions, options));
  }
}

interface WireTopic {
  readonly name: string | null;
  readonly topicId: Uuid;
  readonly isInternal: boolean;
  readonly topicAuthorizedOperations: number;
}

interface WirePartition {
  readonly partitionIndex: number;
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly replicaNodes: readonly number[];
  readonly isrNodes: readonly number[];
  readonly offlineReplicas: readonly number[];
  readonly eligibleLeaderReplicas?: readonly number[] | null;
  readonly lastKnownElr?: readonly number[] | null;
}

function toDescription(
  topic: WireTopic,
  partitions: readonly WirePartition[],
  options: DescribeTopicsOptions,
): TopicDescription {
  return {
    name: topic.name ?? '',
    topicId: unlessZeroId(topic.topicId),
    isInternal: topic.isInternal,
    partitions: partitions
      .map((reported) => ({
        partition: reported.partitionIndex,
        leader: unlessNegative(reported.leaderId),
        leaderEpoch: unlessNegative(reported.leaderEpoch),
        replicas: reported.replicaNodes,
        isr: reported.isrNodes,
        offlineReplicas: reported.offlineReplicas,
        eligibleLeaderReplicas: reported.eligibleLeaderReplicas ?? undefined,
        lastKnownElr: reported.lastKnownElr ?? undefined,
      }))
      .toSorted((left, right) => left.partition - right.partition),
    authorizedOperations:
      options.includeAuthorizedOperations === true ? operationsOf(topic.topicAuthorizedOperations) : undefined,
  };
}
