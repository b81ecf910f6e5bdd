import { ApiError, ZERO_UUID } from '@trunkline/kernel';
import {
  INTERNAL_TOPICS,
  type MetadataImage,
  type PartitionImage,
  topicNameFault,
  type MetadataManager,
} from '@trunkline/broker-metadata';
import {
  DescribeTopicPartitions,
  type DescribeTopicPartitionsRequest,
  type ResponseOf,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import { LeaderView } from './leader-view.js';
import { TOPIC_OPERATIONS } from './operations.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
}

type ResponseBody = ResponseOf<typeof DescribeTopicPartitions>;
type TopicResponse = ResponseBody['topics'][number];
type Cursor = NonNullable<DescribeTopicPartitionsRequest['cursor']>;

/**
 * DescribeTopicPartitions (75), v0: describes topics by name, one page of partitions at a time (KIP-966).
 *
 * An empty list selects all topics. Results are sorted by name. A page has at most `max.request.partition.size.limit`
 * partitions, and the cursor marks the start of the next. A cursor with a negative partition, or with a topic that is
 * not requested, gets INVALID_REQUEST.
 */
export const describeTopicPartitions = handler<typeof DescribeTopicPartitions, Dependencies>({
  api: DescribeTopicPartitions,
  handle: (request, components, { listenerName, access }) => {
    const { image } = components.metadata;
    const { cursor } = request;
    const names = namesOf(request, image).filter((name) => access?.allows('Describe', 'Topic', name) !== false);
    if (cursor !== null) validateCursor(cursor, request);
    const view = new LeaderView(image, listenerName);
    const topics: TopicResponse[] = [];
    let left = pageSize(request, components);
    for (const name of names) {
      if (cursor !== null && name < cursor.topicName) continue;
      const first = cursor?.topicName === name ? cursor.partitionIndex : 0;
      if (left === 0) return page(topics, { topicName: name, partitionIndex: first });
      const topic = image.topics.byName(name);
      if (topic === undefined) {
        topics.push(missing(name));
        continue;
      }
      const shown = topic.partitions.slice(first, first + left);
      const partitions = shown.map((partition) => describePartition(partition, view));
      topics.push({ ...describeTopic(name), topicId: topic.id, partitions });
      left -= shown.length;
      const next = first + shown.length;
      if (next < topic.partitions.length) return page(topics, { topicName: name, partitionIndex: next });
    }
    return page(topics, null);
  },
  failed: ({ topics }, error) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ name }) => ({ errorCode: errorCode(error.code), name, topicId: ZERO_UUID, partitions: [] })),
  }),
});

/** The requested names, deduplicated and sorted. */
function namesOf({ topics, cursor }: DescribeTopicPartitionsRequest, image: MetadataImage): readonly string[] {
  const requested = topics.length === 0 ? Array.from(image.topics, ({ name }) => name) : topics.map(({ name }) => name);
  const names =
    topics.length === 0 && cursor !== null ? requested.filter((name) => name >= cursor.topicName) : requested;
  return [...new Set(names)].toSorted();
}

function validateCursor({ topicName, partitionIndex }: Cursor, { topics }: DescribeTopicPartitionsRequest): void {
  if (partitionIndex < 0) throw new ApiError('INVALID_REQUEST', `Invalid cursor partition ${partitionIndex}`);
  if (topics.length === 0 || topics.some(({ name }) => name === topicName)) return;
  throw new ApiError('INVALID_REQUEST', 'The cursor names a topic that is not in the request');
}

function pageSize({ responsePartitionLimit }: DescribeTopicPartitionsRequest, { config }: Dependencies): number {
  return Math.max(1, Math.min(responsePartitionLimit, config.integer('max.request.partition.size.limit')));
}

function page(topics: readonly TopicResponse[], nextCursor: Cursor | null): ResponseBody {
  return { throttleTimeMs: 0, topics, nextCursor };
}

function describeTopic(name: string): Omit<TopicResponse, 'partitions' | 'topicId'> {
  return { errorCode: 0, name, isInternal: INTERNAL_TOPICS.has(name), topicAuthorizedOperations: TOPIC_OPERATIONS };
}

function missing(name: string): TopicResponse {
  const code = topicNameFault(name) === undefined ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'INVALID_TOPIC_EXCEPTION';
  return { ...describeTopic(name), errorCode: errorCode(code), topicId: ZERO_UUID, partitions: [] };
}

function describePartition(partition: PartitionImage, view: LeaderView): TopicResponse['partitions'][number] {
  const { index, leader, leaderEpoch, replicas, isr, elr, lastKnownElr } = partition;
  return {
    errorCode: view.errorCodeOf(leader),
    partitionIndex: index,
    leaderId: view.reaches(leader) ? leader : -1,
    leaderEpoch,
    replicaNodes: replicas,
    isrNodes: isr,
    eligibleLeaderReplicas: elr,
    lastKnownElr,
    offlineReplicas: view.unreached(replicas),
  };
}
