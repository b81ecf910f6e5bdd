import { ApiError, nodeId, type Clock, type Logger, type Crc32c } from '@trunkline/kernel';
import type { MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';
import { ERROR_CODES, errorCode, Fetch, type FetchRequest, type FetchResponse } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { DelayedFetch } from '../../fetch/delayed-fetch.js';
import type { FetchContext } from '../../fetch/fetch-sessions.js';
import type { Fetches } from '../../fetch/fetches.js';
import type { FetchingReplica, PartitionRead } from '../../fetch/partition-read.js';
import { SubscribedFetch } from '../../fetch/subscribed-fetch.js';
import type { ClientQuotas } from '../../quotas/client-quotas.js';
import { fetchAllowanceBytes } from '../../quotas/fetch-allowance.js';
import type { ReplicaFlows } from '../../replica/throttle/replica-flows.js';
import type { BrokerMetrics } from '../../server/metrics.js';
import { handleRaftRequest } from '../quorum/quorum-handler.js';
import { fetchCodec } from '../../quorum/wire/fetch.js';
import { isMetadataFetch } from '../../quorum/wire/metadata-partition.js';
import { UNKNOWN_BROKER_EPOCH } from '../../replica/isr.js';
import type { ReplicaFlow } from '../../replica/throttle/replica-flow.js';
import { handler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';
import { currentLeader, NodeEndpoints } from './current-leader.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly metrics: BrokerMetrics;
  readonly metadata: MetadataManager;
  readonly quotas?: ClientQuotas;
  readonly quorum: QuorumMetadataLog | undefined;
  readonly fetches: Fetches;
  readonly flows: ReplicaFlows;
}

type TopicResponse = FetchResponse['responses'][number];
type PartitionResponse = TopicResponse['partitions'][number];

const READ_UNCOMMITTED = 0;
const READ_COMMITTED = 1;
/** From this version on, the replica id is in `replica_state`. */
const REPLICA_STATE_SINCE = 15;
/** From this version on, clients support fetching from followers (KIP-392). */
const FOLLOWERS_SINCE = 11;
const TOPIC_IDS_SINCE = 13;
/** From this version on, a response names the current leader (KIP-951). */
const CURRENT_LEADER_SINCE = 16;
/** Up to this version, KAFKA_STORAGE_ERROR is reported as NOT_LEADER_OR_FOLLOWER. */
const NO_STORAGE_ERROR_UNTIL = 5;
const NOT_HERE: ReadonlySet<number> = new Set([
  ERROR_CODES.NOT_LEADER_OR_FOLLOWER.code,
  ERROR_CODES.FENCED_LEADER_EPOCH.code,
]);
const UNKNOWN: ReadonlySet<number> = new Set([
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION.code,
  ERROR_CODES.UNKNOWN_TOPIC_ID.code,
]);
const NO_BYTES: readonly Uint8Array[] = [];

/**
 * Fetch (1), v4 to v18: returns whole batches from an offset up to the high watermark, or to the last stable offset for
 * `read_committed`.
 *
 * The response is immediate if there are `min_bytes`, no wait, no partitions, a diverging epoch, or an error that is
 * new to the session. Otherwise the fetch parks until an append supplies enough bytes (it responds in that tick), a
 * partition changes leader, fails or is deleted, or `max_wait_ms` passes. At least one batch is returned whatever the
 * limits (KIP-74), and never part of one. Sessions (v7+, KIP-227) return only what changed. Epochs are checked from v9,
 * divergence is reported from v12, and topic ids are used from v13. A partition without data has an empty records
 * field, never null. There is no down-conversion: zstd is sent as it is.
 *
 * Followers read up to the log end. Their position is recorded before the read, so the watermark advances and produces
 * complete in the same tick. A follower gets an immediate response for a partition that is new in its session, a new
 * log start and, if it sends its watermark (v18+), a new watermark. Followers also serve consumers (v11+) up to the
 * watermark that they know, and a consumer with a rack is pointed to a nearer replica (KIP-392).
 *
 * `aborted_transactions` lists the aborted transactions among the batches (null for `read_uncommitted`).
 *
 * As a subscription, it ignores the session fields, and each run continues after the records of the previous one.
 * After an empty run, idle frames may replace further empty responses (docs/internals/push.md).
 */
export const fetch = handler<typeof Fetch, Dependencies>({
  api: Fetch,
  early: true,
  subscribable: true,
  handle(request, components, context) {
    if (isMetadataFetch(request)) return handleRaftRequest(fetchCodec, request, components);
    if (request.isolationLevel !== READ_UNCOMMITTED && request.isolationLevel !== READ_COMMITTED) {
      throw new ApiError('INVALID_REQUEST', `the isolation level must be 0 or 1, got ${request.isolationLevel}`);
    }
    const replica = replicaOf(request, context, components.flows.leader);
    const subscribed = replica === undefined ? subscribedFetchOf(request, context) : undefined;
    const fetching = subscribed ?? components.fetches.begin(request, context.apiVersion >= TOPIC_IDS_SINCE);
    if (fetching.error !== 'NONE') return sessionError(fetching.error);
    const allowedBytes = replica === undefined ? fetchAllowanceBytes(components.quotas, context) : Infinity;
    if (allowedBytes === 0) return withheld(request, fetching);
    const idleWaitMs = subscribed?.mayIdle === true ? (context.push?.idleWaitMs ?? 0) : 0;
    const isIdle = idleWaitMs > 0 && idleWaitMs > request.maxWaitMs;
    const requested = {
      maxWaitMs: isIdle ? idleWaitMs : request.maxWaitMs,
      minBytes: request.minBytes,
      maxBytes: Math.min(request.maxBytes, allowedBytes),
      readCommitted: request.isolationLevel === READ_COMMITTED,
      leaderOnly: context.apiVersion < FOLLOWERS_SINCE,
      replica,
      access: replica === undefined ? context.access : undefined,
      rack: request.rackId,
    };
    const startedMs = subscribed === undefined ? 0 : components.clock.monotonicMs();
    const reads = components.fetches.run(
      fetching,
      requested,
      context,
      isIdle ? reportAsIdle(request, context) : undefined,
    );
    const response = (done: readonly PartitionRead[]): FetchResponse => {
      if (subscribed !== undefined) {
        context.subscription!.repeats = subscribed.advance(done, components.clock.monotonicMs() - startedMs, isIdle);
      }
      return buildResponse(fetching, done, { request, components, context, replica });
    };
    return reads instanceof Promise ? reads.then(response) : response(reads);
  },
  failed: (request, error) => ({
    throttleTimeMs: 0,
    errorCode: errorCode(error.code),
    responses: failedInEach(request, errorCode(error.code)),
  }),
});

function reportAsIdle(
  { maxWaitMs }: FetchRequest,
  { push, correlationId }: RequestContext,
): (parked: DelayedFetch) => void {
  return (parked) =>
    push?.addIdleRun(correlationId, {
      intervalMs: maxWaitMs,
      isIdle: () => parked.checkIdle(),
      respond: () => parked.stop(),
    });
}

function subscribedFetchOf(
  request: FetchRequest,
  { subscription, apiVersion }: RequestContext,
): SubscribedFetch | undefined {
  if (subscription === undefined) return undefined;
  subscription.state ??= new SubscribedFetch(request, apiVersion >= TOPIC_IDS_SINCE);
  return subscription.state as SubscribedFetch;
}

function replicaOf(
  { replicaId, replicaState }: FetchRequest,
  { apiVersion }: RequestContext,
  flow: ReplicaFlow,
): FetchingReplica | undefined {
  const given = apiVersion >= REPLICA_STATE_SINCE;
  const id = given ? replicaState.replicaId : replicaId;
  const brokerEpoch = given ? replicaState.replicaEpoch : UNKNOWN_BROKER_EPOCH;
  return id < 0 ? undefined : { id: nodeId(id), brokerEpoch, flow };
}

/** The empty response to a client that is over its quota. A session continues, but none is created. */
function withheld({ sessionEpoch }: FetchRequest, fetching: FetchContext): FetchResponse {
  const { error, sessionId } = sessionEpoch > 0 ? fetching.finish([]) : { error: 'NONE', sessionId: 0 };
  return sessionError(error, sessionId);
}

function sessionError(error: string, sessionId = 0): FetchResponse {
  return { throttleTimeMs: 0, errorCode: errorCode(error), sessionId, responses: [] };
}

interface ResponseContext {
  readonly request: FetchRequest;
  readonly components: Dependencies;
  readonly context: RequestContext;
  readonly replica: FetchingReplica | undefined;
}

function buildResponse(
  fetching: FetchContext,
  reads: readonly PartitionRead[],
  responseContext: ResponseContext,
): FetchResponse {
  const { error, sessionId, included } = fetching.finish(reads);
  if (error !== 'NONE') return sessionError(error, sessionId);
  const { components, replica } = responseContext;
  const { metrics } = components;
  const endpoints = new NodeEndpoints();
  const responses: (TopicResponse & { partitions: PartitionResponse[] })[] = [];
  for (const partitionRead of included) {
    const { of, sizeBytes, errorCode: code, partition } = partitionRead;
    let topic = responses.at(-1);
    if (topic === undefined || topic.topicId !== of.topicId || topic.topic !== (of.topic ?? '')) {
      topic = { topic: of.topic ?? '', topicId: of.topicId, partitions: [] };
      responses.push(topic);
    }
    topic.partitions.push(
      code === 0
        ? successResponse(partitionRead, responseContext)
        : errorResponse(partitionRead, responseContext, endpoints),
    );
    if (replica === undefined) metrics.bytesOut += sizeBytes;
    else if (partition !== undefined) replica.flow.moved(partition, sizeBytes);
    if (code !== 0) metrics.failedFetchRequests += 1;
  }
  return { throttleTimeMs: 0, errorCode: 0, sessionId, responses, nodeEndpoints: endpoints.list() };
}

function successResponse(partitionRead: PartitionRead, { request }: ResponseContext): PartitionResponse {
  return {
    partitionIndex: partitionRead.of.index,
    errorCode: 0,
    highWatermark: partitionRead.highWatermark,
    lastStableOffset: partitionRead.lastStableOffset,
    logStartOffset: partitionRead.logStartOffset,
    divergingEpoch: partitionRead.diverging,
    preferredReadReplica: partitionRead.preferredReadReplica,
    abortedTransactions: request.isolationLevel === READ_COMMITTED ? partitionRead.aborted : null,
    records: partitionRead.chunks,
  };
}

function errorResponse(
  partitionRead: PartitionRead,
  responseContext: ResponseContext,
  to: NodeEndpoints,
): PartitionResponse {
  const { of, errorCode: code } = partitionRead;
  const { apiVersion, listenerName } = responseContext.context;
  const hidden = apiVersion <= NO_STORAGE_ERROR_UNTIL && code === ERROR_CODES.KAFKA_STORAGE_ERROR.code;
  const reported = hidden ? ERROR_CODES.NOT_LEADER_OR_FOLLOWER.code : code;
  const response: PartitionResponse = {
    partitionIndex: of.index,
    errorCode: reported,
    highWatermark: -1,
    abortedTransactions: UNKNOWN.has(code) ? [] : null, // Matches Kafka; clients ignore it.
    records: NO_BYTES,
  };
  if (apiVersion < CURRENT_LEADER_SINCE || !NOT_HERE.has(reported)) return response;
  const requested = { topic: of.topic ?? '', topicId: of.topicId, index: of.index };
  const leader = currentLeader(responseContext.components.metadata.image, requested, listenerName);
  if (leader === undefined) return response;
  to.add(leader);
  return { ...response, currentLeader: { leaderId: leader.leaderId, leaderEpoch: leader.leaderEpoch } };
}

function failedInEach({ topics }: FetchRequest, code: number): FetchResponse['responses'] {
  return topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(({ partition }) => ({
      partitionIndex: partition,
      errorCode: code,
      highWatermark: -1,
      abortedTransactions: [],
      records: NO_BYTES,
    })),
  }));
}
