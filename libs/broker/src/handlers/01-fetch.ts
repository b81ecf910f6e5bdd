import { ApiError, nodeId } from '@trunkline/kernel';
import { ERROR_CODES, errorCode, Fetch, type FetchRequest, type FetchResponse } from '@trunkline/protocol';
import type { FetchContext } from '../fetch/fetch-sessions.js';
import type { FetchingReplica, Reading } from '../fetch/reading.js';
import type { Parts } from '../parts.js';
import { answerRaft } from '../quorum/quorum-handler.js';
import { fetchForm } from '../quorum/wire/fetch.js';
import { asksForMetadata } from '../quorum/wire/metadata-partition.js';
import { UNKNOWN_BROKER_EPOCH } from '../replica/isr.js';
import type { ReplicaFlow } from '../replica/throttle/replica-flow.js';
import { handler } from '../server/handler.js';
import type { RequestContext } from '../server/request-context.js';
import { currentLeader, NodeEndpoints } from './current-leader.js';

type TopicAnswer = FetchResponse['responses'][number];
type PartitionAnswer = TopicAnswer['partitions'][number];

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
 * Quotas and transactions are not supported, so `aborted_transactions` is empty (null for `read_uncommitted`).
 */
export const fetch = handler({
  api: Fetch,
  early: true,
  handle(request, parts, context) {
    if (asksForMetadata(request)) return answerRaft(fetchForm, request, parts);
    if (request.isolationLevel !== READ_UNCOMMITTED && request.isolationLevel !== READ_COMMITTED) {
      throw new ApiError('INVALID_REQUEST', `the isolation level must be 0 or 1, got ${request.isolationLevel}`);
    }
    const fetching = parts.fetches.begin(request, context.apiVersion >= TOPIC_IDS_SINCE);
    if (fetching.error !== 'NONE') return sessionError(fetching.error);
    const asked = {
      maxWaitMs: request.maxWaitMs,
      minBytes: request.minBytes,
      maxBytes: request.maxBytes,
      readCommitted: request.isolationLevel === READ_COMMITTED,
      leaderOnly: context.apiVersion < FOLLOWERS_SINCE,
      replica: replicaOf(request, context, parts.flows.leader),
      rack: request.rackId,
    };
    const readings = parts.fetches.run(fetching, asked, context);
    const { replica } = asked;
    const answer = (done: readonly Reading[]): FetchResponse =>
      answerOf(fetching, done, { request, parts, context, replica });
    return readings instanceof Promise ? readings.then(answer) : answer(readings);
  },
  failed: (request, error) => ({
    throttleTimeMs: 0,
    errorCode: errorCode(error.code),
    responses: failedInEach(request, errorCode(error.code)),
  }),
});

function replicaOf(
  { replicaId, replicaState }: FetchRequest,
  { apiVersion }: RequestContext,
  flow: ReplicaFlow,
): FetchingReplica | undefined {
  const said = apiVersion >= REPLICA_STATE_SINCE;
  const id = said ? replicaState.replicaId : replicaId;
  const brokerEpoch = said ? replicaState.replicaEpoch : UNKNOWN_BROKER_EPOCH;
  return id < 0 ? undefined : { id: nodeId(id), brokerEpoch, flow };
}

function sessionError(error: string, sessionId = 0): FetchResponse {
  return { throttleTimeMs: 0, errorCode: errorCode(error), sessionId, responses: [] };
}

interface Answering {
  readonly request: FetchRequest;
  readonly parts: Parts;
  readonly context: RequestContext;
  readonly replica: FetchingReplica | undefined;
}

function answerOf(fetching: FetchContext, readings: readonly Reading[], answering: Answering): FetchResponse {
  const { error, sessionId, tell } = fetching.finish(readings);
  if (error !== 'NONE') return sessionError(error, sessionId);
  const { parts, replica } = answering;
  const { metrics } = parts;
  const endpoints = new NodeEndpoints();
  const responses: (TopicAnswer & { partitions: PartitionAnswer[] })[] = [];
  for (const reading of tell) {
    const { of, sizeBytes, errorCode: code, partition } = reading;
    let topic = responses.at(-1);
    if (topic === undefined || topic.topicId !== of.topicId || topic.topic !== (of.topic ?? '')) {
      topic = { topic: of.topic ?? '', topicId: of.topicId, partitions: [] };
      responses.push(topic);
    }
    topic.partitions.push(code === 0 ? readAnswer(reading, answering) : errorAnswer(reading, answering, endpoints));
    if (replica === undefined) metrics.bytesOut += sizeBytes;
    else if (partition !== undefined) replica.flow.moved(partition, sizeBytes);
    if (code !== 0) metrics.failedFetchRequests += 1;
  }
  return { throttleTimeMs: 0, errorCode: 0, sessionId, responses, nodeEndpoints: endpoints.list() };
}

function readAnswer(reading: Reading, { request }: Answering): PartitionAnswer {
  return {
    partitionIndex: reading.of.index,
    errorCode: 0,
    highWatermark: reading.highWatermark,
    lastStableOffset: reading.lastStableOffset,
    logStartOffset: reading.logStartOffset,
    divergingEpoch: reading.diverging,
    preferredReadReplica: reading.preferredReadReplica,
    abortedTransactions: request.isolationLevel === READ_COMMITTED ? [] : null,
    records: reading.chunks,
  };
}

function errorAnswer(reading: Reading, answering: Answering, to: NodeEndpoints): PartitionAnswer {
  const { of, errorCode: code } = reading;
  const { apiVersion, listenerName } = answering.context;
  const hidden = apiVersion <= NO_STORAGE_ERROR_UNTIL && code === ERROR_CODES.KAFKA_STORAGE_ERROR.code;
  const told = hidden ? ERROR_CODES.NOT_LEADER_OR_FOLLOWER.code : code;
  const answer: PartitionAnswer = {
    partitionIndex: of.index,
    errorCode: told,
    highWatermark: -1,
    abortedTransactions: UNKNOWN.has(code) ? [] : null, // Matches Kafka; clients ignore it.
    records: NO_BYTES,
  };
  if (apiVersion < CURRENT_LEADER_SINCE || !NOT_HERE.has(told)) return answer;
  const asked = { topic: of.topic ?? '', topicId: of.topicId, index: of.index };
  const leader = currentLeader(answering.parts.metadata.image, asked, listenerName);
  if (leader === undefined) return answer;
  to.add(leader);
  return { ...answer, currentLeader: { leaderId: leader.leaderId, leaderEpoch: leader.leaderEpoch } };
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
