import { ApiError, type Uuid, type Clock, type Crc32c, type Compression } from '@trunkline/kernel';
import { INTERNAL_TOPICS, type MetadataManager } from '@trunkline/broker-metadata';
import { errorCode, isErrorName, Produce, type ProduceRequest, type ProduceResponse } from '@trunkline/kafka-protocol';
import { BatchRefused, isTransactionalAt, RequestRefused, validateProduced } from '@trunkline/kafka-records';
import { namedTopicScreen } from '../../authorization/named-topics.js';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { TrunklineConnections } from '../../server/trunkline-connections.js';
import type { ProduceTarget } from '../../replica/awaited-retries.js';
import type { Partition } from '../../replica/partition.js';
import { PendingProduce, ProducedPartition } from '../../replica/pending-produce.js';
import type { Purgatory } from '../../replica/purgatory.js';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import type { TransactionVerifier } from '../../replica/transactions/transaction-verifier.js';
import { type HandlerResponse, CLOSE_CONNECTION, handler, NO_RESPONSE } from '../../server/handler.js';
import type { BrokerMetrics } from '../../server/metrics.js';
import type { RequestContext } from '../../server/request-context.js';
import { TIME_SLICE_MS, type Scheduler } from '../../server/scheduler.js';
import { currentLeader, NodeEndpoints } from './current-leader.js';
import { DecompressionBudget, NEEDS_TIME_SLICE } from './decompression-budget.js';
import { ProduceVerification, VerificationFailed } from './produce-verification.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  readonly scheduler: Scheduler;
  readonly metrics: BrokerMetrics;
  readonly metadata: MetadataManager;
  readonly replicas: ReplicaManager;
  readonly delayed: Purgatory;
  readonly trunklineConnections: TrunklineConnections;
  readonly transactionVerifier: TransactionVerifier;
}

type PartitionResponse = ProduceResponse['responses'][number]['partitionResponses'][number];
type RecordError = NonNullable<PartitionResponse['recordErrors']>[number];

interface TopicOutcome {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitionResponses: readonly PartitionOutcome[];
}

const ACKS_ALL = -1;
const ACKS_LEADER = 1;
const ACKS_NONE = 0;
const ZSTD_SINCE = 7;
const TOPIC_IDS_SINCE = 13;
/** From this version on, a response names the current leader (KIP-951). */
const CURRENT_LEADER_SINCE = 10;
/** Up to this version, KAFKA_STORAGE_ERROR is reported as NOT_LEADER_OR_FOLLOWER. */
const NO_STORAGE_ERROR_UNTIL = 3;
/** Errors that are reported without the log start offset. */
const WITHOUT_LOG_START: ReadonlySet<string> = new Set([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'INVALID_TOPIC_EXCEPTION',
  'INVALID_REQUIRED_ACKS',
  'INVALID_PRODUCER_ID_MAPPING',
  'NOT_LEADER_OR_FOLLOWER',
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'CORRUPT_MESSAGE',
  'KAFKA_STORAGE_ERROR',
]);

const NO_RECORD_ERRORS: readonly RecordError[] = [];

/** The state of one partition of the request. The same object is encoded as its part of the response. */
class PartitionOutcome extends ProducedPartition implements PartitionResponse {
  errorCode = 0;
  errorMessage: string | null = null;
  recordErrors = NO_RECORD_ERRORS;
  currentLeader: { readonly leaderId: number; readonly leaderEpoch: number } | undefined;
  areJobsAdded = false;

  /** Records an error for a batch that was not appended. */
  reject(error: ApiError, partition: Partition | undefined): void {
    this.settle(error.code);
    this.errorMessage = error.detail;
    if (error instanceof BatchRefused) {
      this.recordErrors = error.recordErrors.map(({ batchIndex, message }) => ({
        batchIndex,
        batchIndexErrorMessage: message,
      }));
    }
    if (partition === undefined || error instanceof RequestRefused || error instanceof VerificationFailed) return;
    if (!WITHOUT_LOG_START.has(error.code)) this.logStartOffset = partition.log.startOffset;
  }
}

/**
 * Produce (0), v3 to v13: appends one batch per partition. Like Kafka, the broker advertises v0 to v13, but v0 to v2
 * close the connection.
 *
 * Each partition succeeds or fails independently. Appends happen in the tick of the request, so requests in flight
 * share an fdatasync. A request that needs longer continues in the scheduler's time slices, and the connection's later
 * requests queue behind it: batches are always appended in the order in which a connection sent them.
 *
 * `acks` 1 and -1 respond once the flush mode is satisfied and, for -1, the high watermark has passed the batch; with
 * one replica these coincide. If too few replicas are in sync, -1 gets NOT_ENOUGH_REPLICAS before the append and
 * NOT_ENOUGH_REPLICAS_AFTER_APPEND after it. `acks` 0 gets no response, and an error closes the connection. An exact
 * duplicate of one of a producer's last five batches gets the original offsets. After `timeout_ms`, or at least a
 * second, the result is REQUEST_TIMED_OUT although the batch is in the log. Internal errors are reported as
 * KAFKA_STORAGE_ERROR, because UNKNOWN_SERVER_ERROR makes the Java client write duplicates (Redpanda #5355). Batches
 * are stored as received, except for offsets and epoch, unless the topic sets its own compression type.
 *
 * The first batch of a transaction in a partition waits for the coordinator, which verifies the partition or, from v12
 * on, adds it (KIP-890). The connection's later requests queue behind it too. Transactional batches without a
 * transactional id fail the whole request with TRANSACTIONAL_ID_AUTHORIZATION_FAILED, as in Kafka.
 */
export const produce = handler<typeof Produce, Dependencies>({
  api: Produce,
  overlaps: true,
  handle(request, components, context) {
    const pending = new PendingProduce();
    const requested = request.topicData.filter(({ partitionData }) => partitionData.length > 0);
    const responses = requested.map(({ name, topicId, partitionData }): TopicOutcome => {
      return {
        name,
        topicId,
        partitionResponses: partitionData.map(({ index }) => new PartitionOutcome(index, pending)),
      };
    });
    const rejection = requestError(request, components, context);
    const isTransactional = request.transactionalId !== null && rejection === undefined;
    const state: ProduceState = {
      request,
      components,
      context,
      pending,
      requested,
      responses,
      codecs: new DecompressionBudget(components.compression),
      rejection,
      verification: isTransactional ? startVerification(request, components, context) : undefined,
      topicAt: 0,
      partitionAt: 0,
    };
    const earlier = unfinished.get(context.closed);
    if (earlier === undefined && state.verification?.pending === undefined && appendSome(state)) return respond(state);
    return appendRest(state, earlier).then(() => respond(state));
  },
  failed(request, error): HandlerResponse<typeof Produce> {
    if (request.acks === ACKS_NONE) return CLOSE_CONNECTION;
    const response = error.code === 'UNKNOWN_SERVER_ERROR' ? 'KAFKA_STORAGE_ERROR' : error.code;
    const responses = request.topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => ({ index, errorCode: errorCode(response), baseOffset: -1 })),
    }));
    return { responses };
  },
});

interface ProduceState {
  readonly request: ProduceRequest;
  readonly components: Dependencies;
  readonly context: RequestContext;
  readonly pending: PendingProduce;
  readonly requested: ProduceRequest['topicData'];
  readonly responses: readonly TopicOutcome[];
  readonly codecs: DecompressionBudget;
  readonly rejection: ApiError | undefined;
  /** Defined if the request has a transactional id. */
  readonly verification: ProduceVerification | undefined;
  /** The position in `requested` of the next batch to append. */
  topicAt: number;
  partitionAt: number;
}

/** The latest request of each connection that still has batches to append, by the connection's `closed` signal. */
const unfinished = new WeakMap<AbortSignal, Promise<void>>();

function respond(state: ProduceState): HandlerResponse<typeof Produce> | Promise<HandlerResponse<typeof Produce>> {
  const { request, components, context, pending, responses } = state;
  const rows = (): readonly PartitionOutcome[] => responses.flatMap(({ partitionResponses }) => partitionResponses);
  if (request.acks === ACKS_NONE) {
    return rows().some(({ error }) => error !== undefined) ? CLOSE_CONNECTION : NO_RESPONSE;
  }
  if (pending.isDone) return buildResponse(responses, state);
  return new Promise((resolve) => {
    const done = (): void => resolve(buildResponse(responses, state));
    pending.wait(components.delayed, context, { timeoutMs: request.timeoutMs, partitions: rows, done });
  });
}

/** The error of the request as a whole, if any. As in Kafka, it is reported for each partition. */
function requestError(
  { transactionalId, topicData, acks }: ProduceRequest,
  { delayed }: Dependencies,
  context: RequestContext,
) {
  if (transactionalId === null) {
    for (const { partitionData } of topicData) {
      if (partitionData.some(({ records }) => records !== null && isTransactionalAt(records, 0))) {
        const why = 'transactional records without a transactional id';
        return new ApiError('TRANSACTIONAL_ID_AUTHORIZATION_FAILED', why);
      }
    }
  }
  // A client with acks=0 may have disconnected while its request waited for a log to open.
  if (delayed.hasRoom(context) || (acks === ACKS_NONE && context.closed.aborted)) return undefined;
  return new ApiError('REQUEST_TIMED_OUT', 'too many requests are waiting on this connection or broker; retry later');
}

function startVerification(
  request: ProduceRequest,
  components: Dependencies,
  { apiVersion }: RequestContext,
): ProduceVerification {
  const { replicas } = components;
  return new ProduceVerification(request, apiVersion, components, ({ name, topicId }, index) => {
    const found = apiVersion >= TOPIC_IDS_SINCE ? replicas.findById(topicId, index) : replicas.find(name, index);
    return typeof found === 'string' ? undefined : found;
  });
}

/** Appends batches in the order of the request, for one time slice at most. Returns whether all are done. */
function appendSome(state: ProduceState): boolean {
  const { requested, responses, rejection, components } = state;
  const isSingleBatch = requested.length === 1 && requested[0]!.partitionData.length === 1;
  const deadlineMs = isSingleBatch ? Infinity : components.clock.monotonicMs() + TIME_SLICE_MS;
  while (state.topicAt < requested.length) {
    const { partitionData } = requested[state.topicAt]!;
    const topic = responses[state.topicAt]!;
    const row = topic.partitionResponses[state.partitionAt]!;
    const { records } = partitionData[state.partitionAt]!;
    if (rejection !== undefined) {
      row.reject(rejection, undefined);
      const target = targetOf(topic, row.index, undefined, state);
      components.replicas.awaitedRetries.rejected(target, records, rejection.code);
    } else if (!append(row, topic, records, state)) return false;
    state.partitionAt += 1;
    if (state.partitionAt === partitionData.length) {
      state.topicAt += 1;
      state.partitionAt = 0;
    }
    if (state.topicAt < requested.length && components.clock.monotonicMs() > deadlineMs) return false;
  }
  return true;
}

/**
 * Appends the remaining batches after their verification and after those of the connection's earlier request, in the
 * scheduler's time slices.
 */
function appendRest(state: ProduceState, earlier: Promise<void> | undefined): Promise<void> {
  const { closed } = state.context;
  const run = async (): Promise<void> => {
    const { verification, components } = state;
    // Even a failed verification waits for the earlier request, so that later ones cannot overtake that.
    await Promise.allSettled([earlier, verification?.pending]);
    await verification?.pending;
    if (verification !== undefined && !components.scheduler.isBusy && appendCharged(state)) return;
    state.codecs.isScheduled = true;
    let isDone = false;
    while (!isDone) isDone = await state.components.scheduler.run(() => appendSome(state));
  };
  const appending = run();
  const forget = (): void => {
    if (unfinished.get(closed) === settled) unfinished.delete(closed);
  };
  const settled: Promise<void> = appending.then(forget, forget);
  unfinished.set(closed, settled);
  return appending;
}

/** Appends without waiting for a time slice, which would delay every transaction, but counts the time against it. */
function appendCharged(state: ProduceState): boolean {
  const { clock, scheduler } = state.components;
  const startedMs = clock.monotonicMs();
  const isDone = appendSome(state);
  scheduler.charge(clock.monotonicMs() - startedMs);
  return isDone;
}

/** Returns false, with nothing changed, if the batch has to wait for a time slice. */
function append(row: PartitionOutcome, topic: TopicOutcome, records: Uint8Array | null, state: ProduceState): boolean {
  const { request, components, context } = state;
  const { metrics } = components;
  const { awaitedRetries } = components.replicas;
  let partition: Partition | undefined;
  try {
    partition = find(topic, row.index, state);
    const { acks } = request;
    if (acks !== ACKS_ALL && acks !== ACKS_LEADER && acks !== ACKS_NONE) {
      throw new ApiError('INVALID_REQUIRED_ACKS', `acks must be -1, 0 or 1, got ${acks}`);
    }
    // Kafka exempts the client id __admin_client. Its records would bypass the coordinators and their memory limits.
    if (INTERNAL_TOPICS.has(partition.topic)) {
      throw new ApiError('INVALID_TOPIC_EXCEPTION', `cannot produce to the internal topic ${partition.topic}`);
    }
    partition.mustLead();
    if (acks === ACKS_ALL) {
      partition.mustNotBeIsolated();
      partition.mustHaveMinIsr();
    }
    const rules = context.apiVersion < ZSTD_SINCE ? { ...partition.rules, takesZstd: false } : partition.rules;
    const screen = namedTopicScreen(context.access, partition.topic);
    const services = { crc32c: components.crc32c, compression: state.codecs, nowMs: components.clock.nowMs(), screen };
    const batch = validateProduced(records, rules, services);
    // First, because librdkafka fails its transaction on the verification's OUT_OF_ORDER_SEQUENCE_NUMBER.
    awaitedRetries.check(targetOf(topic, row.index, partition, state), batch);
    if (batch.isTransactional) state.verification!.check(partition, batch);
    if (acks !== ACKS_NONE) row.expect();
    const { recordCount, sizeBytes } = batch; // Read before the log takes ownership of the bytes.
    const waitsFor = acks === ACKS_ALL ? 'commit' : 'disk';
    const appended = partition.append(batch, acks === ACKS_NONE ? undefined : row, waitsFor);
    row.baseOffset = appended.baseOffset;
    row.logAppendTimeMs = appended.logAppendTimeMs;
    row.logStartOffset = appended.logStartOffset;
    row.areJobsAdded = partition.queue?.hasAdded(appended) === true && components.trunklineConnections.has(context);
    metrics.bytesIn += sizeBytes;
    metrics.messagesIn += recordCount;
  } catch (reason) {
    if (reason === NEEDS_TIME_SLICE) return false;
    if (!(reason instanceof ApiError)) failRequest(reason, state);
    const error = toApiError(reason);
    row.reject(error, partition);
    awaitedRetries.rejected(targetOf(topic, row.index, partition, state), records, error.code);
    metrics.failedProduceRequests += 1;
  }
  return true;
}

function find({ name, topicId }: TopicOutcome, index: number, { components, context }: ProduceState): Partition {
  const byId = context.apiVersion >= TOPIC_IDS_SINCE;
  const { replicas } = components;
  const found = byId ? replicas.findById(topicId, index) : replicas.find(name, index);
  if (typeof found !== 'string') return found;
  throw new ApiError(found, `partition ${index} of ${byId ? topicId : `"${name}"`} is not on this broker`);
}

function targetOf(
  { name, topicId }: Pick<TopicOutcome, 'name' | 'topicId'>,
  index: number,
  partition: Partition | undefined,
  { context }: ProduceState,
): ProduceTarget {
  const topic = context.apiVersion >= TOPIC_IDS_SINCE ? topicId : name;
  return { connectionId: context.connectionId, topic, index, log: partition?.log };
}

/** An internal error fails every batch of the request, and the client retries them all. */
function failRequest(reason: unknown, state: ProduceState): never {
  const { awaitedRetries } = state.components.replicas;
  for (const topic of state.requested) {
    for (const { index, records } of topic.partitionData) {
      awaitedRetries.rejected(targetOf(topic, index, undefined, state), records, 'KAFKA_STORAGE_ERROR');
    }
  }
  throw reason;
}

/** Converts the failure of one partition to an error that can be sent to the client. */
function toApiError(reason: ApiError): ApiError {
  return isErrorName(reason.code) ? reason : new ApiError('KAFKA_STORAGE_ERROR', reason.message, { cause: reason });
}

function buildResponse(responses: readonly TopicOutcome[], state: ProduceState): ProduceResponse {
  if (responses.every(hasNoErrors)) return { responses };
  const endpoints = new NodeEndpoints();
  for (const topic of responses) {
    for (const row of topic.partitionResponses) {
      if (row.error !== undefined) encodeError(row, row.error, topic, { ...state, endpoints });
    }
  }
  return { responses, nodeEndpoints: endpoints.list() };
}

function hasNoErrors({ partitionResponses }: TopicOutcome): boolean {
  return partitionResponses.every(({ error }) => error === undefined);
}

interface ErrorContext extends ProduceState {
  readonly endpoints: NodeEndpoints;
}

function encodeError(
  row: PartitionOutcome,
  error: string,
  { name, topicId }: TopicOutcome,
  errorContext: ErrorContext,
): void {
  const { components, context, endpoints } = errorContext;
  const { apiVersion, listenerName } = context;
  const hidden = apiVersion <= NO_STORAGE_ERROR_UNTIL && error === 'KAFKA_STORAGE_ERROR';
  const response = hidden ? 'NOT_LEADER_OR_FOLLOWER' : error;
  row.errorCode = errorCode(response);
  row.areJobsAdded = false;
  if (response !== 'NOT_LEADER_OR_FOLLOWER' || apiVersion < CURRENT_LEADER_SINCE) return;
  const requested = { topic: name, topicId, index: row.index };
  const leader = currentLeader(components.metadata.image, requested, listenerName);
  if (leader === undefined) return;
  endpoints.add(leader);
  row.currentLeader = { leaderId: leader.leaderId, leaderEpoch: leader.leaderEpoch };
}
