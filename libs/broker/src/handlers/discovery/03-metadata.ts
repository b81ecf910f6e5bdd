import { ApiError, ZERO_UUID, type Random } from '@trunkline/kernel';
import {
  INTERNAL_TOPICS,
  type MetadataImage,
  OFFSETS_TOPIC,
  type PartitionImage,
  type TopicImage,
  topicNameFault,
  type MetadataManager,
  type TopicAutoCreation,
} from '@trunkline/broker-metadata';
import { Metadata, type MetadataRequest, type ResponseOf, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { SuspectedBrokers } from '../../node/suspected-brokers.js';
import type { ClientQuotas } from '../../quotas/client-quotas.js';
import { createWithinQuota } from '../../quotas/mutation-quota.js';
import { handler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';
import { hasDeletedTopics } from './deleting-connections.js';
import { LeaderView } from './leader-view.js';
import { CLUSTER_OPERATIONS, TOPIC_OPERATIONS } from './operations.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly random: Random;
  readonly metadata: MetadataManager;
  readonly quotas?: ClientQuotas;
  readonly suspects?: SuspectedBrokers;
  readonly autoTopics: TopicAutoCreation;
}

type ResponseBody = ResponseOf<typeof Metadata>;
type TopicResponse = ResponseBody['topics'][number];
type PartitionResponse = TopicResponse['partitions'][number];
type Wanted = NonNullable<MetadataRequest['topics']>[number];

/** The outcome of a request's auto-creation. */
interface Creation {
  readonly failures: ReadonlyMap<string, ApiError>;
  /** The topics that this response reports as unknown even if they were created. */
  readonly hidden: ReadonlySet<string>;
}

const NOTHING_CREATED: Creation = { failures: new Map(), hidden: new Set() };

/** From this version on, topics can be requested by id. */
const BY_ID_FROM = 12;
/** From this version on, a client chooses whether its request may create topics. */
const CHOOSES_CREATION_FROM = 4;
/** From this version on, clients know LISTENER_NOT_FOUND. */
const LISTENER_NOT_FOUND_FROM = 6;

/**
 * Metadata (3), v0 to v13: returns brokers, topics, partitions and their leaders.
 *
 * Topics are returned in request order, each once. A topic that could not be created gets UNKNOWN_TOPIC_OR_PARTITION, or
 * INVALID_TOPIC_EXCEPTION if its name is the reason.
 *
 * An auto-created topic is created before the response. Kafka still reports it as unknown in that response, and some
 * clients check a deletion that way. This broker does so up to v3, where every lookup creates, and on a connection that
 * has deleted topics. Otherwise the response includes the topic, because a kafkajs consumer fails on the error.
 *
 * If a leader of a requested topic seems to have just died, the response waits briefly for its successor.
 *
 * REBOOTSTRAP_REQUIRED is never returned.
 */
export const metadata = handler<typeof Metadata, Dependencies>({
  api: Metadata,
  handle: (request, components, context) => {
    const wanted = wantedTopics(request, context.apiVersion);
    const missing = wanted === undefined ? [] : creatable(wanted, request, components);
    if (missing.length === 0) {
      const respond = (): ResponseBody => response(wanted, request, components, context, NOTHING_CREATED);
      return pendingFailover(wanted, components)?.then(respond) ?? respond();
    }
    const mayCheckDeletion = context.apiVersion < CHOOSES_CREATION_FROM || hasDeletedTopics(context);
    const hidden = new Set(mayCheckDeletion ? missing : []);
    return createWithinQuota(missing, components, context, (names) => create(names, components)).then((failures) =>
      response(wanted, request, components, context, { failures, hidden }),
    );
  },
  failed: ({ topics }, error) => ({
    brokers: [],
    topics: (topics ?? []).map(({ name, topicId }) => ({
      errorCode: errorCode(error.code),
      name: name ?? '',
      topicId,
      partitions: [],
    })),
  }),
});

/** The requested topics, or undefined for all. */
function wantedTopics({ topics }: MetadataRequest, apiVersion: number): readonly Wanted[] | undefined {
  if (topics === null || (apiVersion === 0 && topics.length === 0)) return undefined;
  const seen = new Set<string>();
  return topics.filter(({ name, topicId }) => {
    if (topicId !== ZERO_UUID && apiVersion < BY_ID_FROM) {
      throw new ApiError('INVALID_REQUEST', `requesting topics by id needs version ${BY_ID_FROM} or later`);
    }
    if (name === null && apiVersion < BY_ID_FROM) throw new ApiError('INVALID_REQUEST', 'a topic has no name');
    const key = topicId === ZERO_UUID ? `name ${name}` : `id ${topicId}`;
    return !seen.has(key) && seen.add(key);
  });
}

/** Resolves when the requested topics' suspected leaders have been replaced or cleared. Undefined if there are none. */
function pendingFailover(
  wanted: readonly Wanted[] | undefined,
  { suspects, metadata: { image } }: Dependencies,
): Promise<unknown> | undefined {
  if (suspects === undefined || suspects.isEmpty) return undefined;
  return suspects.failoverOf(wanted?.flatMap((one) => topicOf(image, one) ?? []) ?? image.topics);
}

/** The names of missing topics that may be auto-created. */
function creatable(wanted: readonly Wanted[], request: MetadataRequest, components: Dependencies): readonly string[] {
  const { topics } = components.metadata.image;
  if (!request.allowAutoTopicCreation || !components.config.flag('auto.create.topics.enable')) return [];
  return wanted.flatMap(({ name, topicId }) =>
    name !== null && topicId === ZERO_UUID && topics.byName(name) === undefined && isAutoCreatable(name) ? [name] : [],
  );
}

function isAutoCreatable(name: string): boolean {
  return topicNameFault(name) === undefined && (name === OFFSETS_TOPIC || !INTERNAL_TOPICS.has(name));
}

async function create(names: readonly string[], { autoTopics }: Dependencies): Promise<ReadonlyMap<string, ApiError>> {
  if (names.includes(OFFSETS_TOPIC)) await autoTopics.createOffsetsTopic();
  return autoTopics.create(names.filter((name) => name !== OFFSETS_TOPIC));
}

function response(
  wanted: readonly Wanted[] | undefined,
  request: MetadataRequest,
  components: Dependencies,
  { apiVersion, listenerName }: RequestContext,
  { failures, hidden }: Creation,
): ResponseBody {
  const { image } = components.metadata;
  const view = new LeaderView(image, listenerName);
  const operations = request.includeTopicAuthorizedOperations ? { topicAuthorizedOperations: TOPIC_OPERATIONS } : {};
  const reported = (topic: TopicImage): TopicResponse => ({ ...describeTopic(topic, view, apiVersion), ...operations });
  const topics =
    wanted === undefined
      ? Array.from(image.topics, reported)
      : wanted.map((one): TopicResponse => {
          const topic = topicOf(image, one);
          return topic === undefined || hidden.has(topic.name) ? missing(one, failures) : reported(topic);
        });
  const { brokers } = view;
  const controller = brokers[brokers.length > 1 ? components.random.below(brokers.length) : 0];
  return {
    brokers,
    clusterId: image.clusterId,
    controllerId: controller?.nodeId ?? -1,
    topics,
    ...(request.includeClusterAuthorizedOperations && { clusterAuthorizedOperations: CLUSTER_OPERATIONS }),
  };
}

function topicOf({ topics }: MetadataImage, { name, topicId }: Wanted): TopicImage | undefined {
  if (topicId !== ZERO_UUID) return topics.byId(topicId);
  return name === null ? undefined : topics.byName(name);
}

function missing({ name, topicId }: Wanted, failures: ReadonlyMap<string, ApiError>): TopicResponse {
  if (topicId !== ZERO_UUID) {
    return { errorCode: errorCode('UNKNOWN_TOPIC_ID'), name: null, topicId, partitions: [] };
  }
  if (name === null) return { errorCode: errorCode('INVALID_REQUEST'), name, topicId, partitions: [] };
  const isInvalid = topicNameFault(name) !== undefined || failures.get(name)?.code === 'INVALID_TOPIC_EXCEPTION';
  const code = errorCode(isInvalid ? 'INVALID_TOPIC_EXCEPTION' : 'UNKNOWN_TOPIC_OR_PARTITION');
  return { errorCode: code, name, topicId: ZERO_UUID, isInternal: INTERNAL_TOPICS.has(name), partitions: [] };
}

function describeTopic({ name, id, partitions }: TopicImage, view: LeaderView, apiVersion: number): TopicResponse {
  return {
    errorCode: 0,
    name,
    topicId: id,
    isInternal: INTERNAL_TOPICS.has(name),
    partitions: partitions.map((partition) => describePartition(partition, view, apiVersion)),
  };
}

function describePartition(partition: PartitionImage, view: LeaderView, apiVersion: number): PartitionResponse {
  const { index, leader, leaderEpoch, replicas, isr } = partition;
  const leads = view.reaches(leader);
  const isFirst = apiVersion === 0; // Only v0 clients expect live replicas only, and an error if some are down.
  const hasOfflineReplica = isFirst && leads && (view.reached(replicas) !== replicas || view.reached(isr) !== isr);
  const leaderCode = view.errorCodeOf(leader, apiVersion >= LISTENER_NOT_FOUND_FROM);
  return {
    errorCode: hasOfflineReplica ? errorCode('REPLICA_NOT_AVAILABLE') : leaderCode,
    partitionIndex: index,
    leaderId: leads ? leader : -1,
    leaderEpoch,
    replicaNodes: isFirst ? view.reached(replicas) : replicas,
    isrNodes: isFirst ? view.reached(isr) : isr,
    offlineReplicas: view.unreached(replicas),
  };
}
