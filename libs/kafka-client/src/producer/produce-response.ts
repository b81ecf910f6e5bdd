import type { Uuid } from '@trunkline/kernel';
import { ERROR_CODES, type Produce, type Decoded, type ErrorName, errorName } from '@trunkline/kafka-protocol';
import type { BrokerNode } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { ProducerBatch } from './batch.js';
import type { ProduceRequest } from './effects.js';
import type { PartitionWriter } from './partition-writer.js';
import type { ProducerSettings } from './producer-options.js';
import { type ErrorAction, invalidatesLeader, mayBeWritten, actionFor } from './error-action.js';

/** The result of one batch in a Produce response. Numbers are -1 where not reported. */
export interface BatchResponse {
  readonly code: number;
  readonly baseOffset: number;
  readonly appendTimeMs: number;
  readonly logStartOffset: number;
  readonly areJobsAdded?: boolean | undefined;
  readonly message?: string | undefined;
  readonly recordErrors?: ReadonlyMap<number, string> | undefined;
  /** The current leader, if the response names one (KIP-951). */
  readonly leader?:
    { readonly nodeId: number; readonly epoch: number; readonly node: BrokerNode | undefined } | undefined;
}

export interface BatchDecision {
  readonly action: ErrorAction;
  /** Set unless the action is `written`. */
  readonly error: KafkaError | undefined;
  /** Whether the batch may have been written despite the error. */
  readonly isUncertain: boolean;
  readonly staleLeader: boolean;
}

const WRITTEN: BatchDecision = { action: 'written', error: undefined, isUncertain: false, staleLeader: false };

/** Decides how to handle a batch's result. `sizeBytes` is the batch's size as sent. */
export function decide(
  response: BatchResponse,
  writer: PartitionWriter,
  batch: ProducerBatch,
  sizeBytes: number,
  settings: ProducerSettings,
): BatchDecision {
  const { code } = response;
  if (code === 0) return WRITTEN;
  const action = actionFor(code, {
    recordCount: batch.recordCount,
    namesRecords: response.recordErrors !== undefined,
    isIdempotent: settings.idempotent,
    isTransactional: settings.transactionalId !== undefined,
    isExplained: writer.isExplained(batch),
    lastAckedOffset: writer.lastAckedOffset,
    logStartOffset: response.logStartOffset,
  });
  if (action === 'written') return WRITTEN;
  const error = errorOf(response, writer, sizeBytes);
  return { action, error, isUncertain: mayBeWritten(code), staleLeader: invalidatesLeader(code) };
}

function errorOf(
  { code, message, recordErrors }: BatchResponse,
  { about }: PartitionWriter,
  sizeBytes: number,
): KafkaError {
  const name = errorName(code);
  const detail = name.endsWith('TOO_LARGE') ? sizeText(sizeBytes, message) : message;
  // The denial of one record is about another topic, and has its own advice.
  const advice = name === 'TOPIC_AUTHORIZATION_FAILED' && recordErrors !== undefined ? undefined : ADVICE[name];
  return KafkaError.ofCode(code, about, detail, advice)!;
}

function sizeText(sizeBytes: number, message: string | undefined): string {
  const limit = message ?? "which exceeds the topic's max.message.bytes";
  return `a single record needs a batch of ${sizeBytes} bytes, ${limit}`;
}

const ADVICE: Partial<Record<ErrorName, string>> = {
  MESSAGE_TOO_LARGE: "raise the topic's max.message.bytes, enable compression, or send smaller records",
  RECORD_LIST_TOO_LARGE: "raise the topic's segment.bytes, or send smaller records",
  TOPIC_AUTHORIZATION_FAILED: 'grant WRITE on the topic',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 'grant WRITE on the transactional id',
  CLUSTER_AUTHORIZATION_FAILED: 'grant IDEMPOTENT_WRITE on the cluster, or set idempotent to false',
  UNSUPPORTED_COMPRESSION_TYPE: 'choose another compression type',
  INVALID_TIMESTAMP: "see the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms",
  INVALID_RECORD: 'a compacted topic requires a key in every record',
  INVALID_PRODUCER_EPOCH: 'abort the transaction; if that fails, another producer has taken over the transactional id',
  OUT_OF_ORDER_SEQUENCE_NUMBER: 'abort the transaction and retry it',
  UNKNOWN_PRODUCER_ID: 'abort the transaction and retry it',
  TRANSACTION_ABORTABLE: 'abort the transaction and retry it',
  INVALID_TXN_STATE: 'abort the transaction and retry it',
  PRODUCER_FENCED: 'another producer has taken over the transactional id; close this one',
  INVALID_PRODUCER_ID_MAPPING: 'the transactional id has expired; create a new producer',
};

type Body = Decoded<(typeof Produce)['response']>;
type PartitionResponse = Body['responses'][number]['partitionResponses'][number];

/**
 * Returns each batch's result in request order, with undefined for a batch that the response omits. `ids` are the topic
 * IDs of the request, which replace names from version 13 on.
 */
export function batchResponsesOf(
  { batches }: ProduceRequest,
  body: Body,
  version: number,
  ids: readonly (Uuid | undefined)[],
): (BatchResponse | undefined)[] {
  const byId = version >= 13;
  return batches.map(({ writer: { topic, partition } }, at) => {
    const found = find(body, partition, byId ? undefined : topic, byId ? ids[at] : undefined);
    return found === undefined ? undefined : toBatchResponse(found, body.nodeEndpoints);
  });
}

function find(
  body: Body,
  index: number,
  name: string | undefined,
  id: Uuid | undefined,
): PartitionResponse | undefined {
  for (const topic of body.responses) {
    if (name === undefined ? topic.topicId !== id : topic.name !== name) continue;
    for (const partition of topic.partitionResponses) if (partition.index === index) return partition;
  }
  return undefined;
}

function toBatchResponse(partition: PartitionResponse, nodes: Body['nodeEndpoints']): BatchResponse {
  const { errorCode, baseOffset, logAppendTimeMs, logStartOffset } = partition;
  const response = {
    code: errorCode,
    baseOffset: Number(baseOffset),
    appendTimeMs: Number(logAppendTimeMs),
    logStartOffset: Number(logStartOffset),
    areJobsAdded: partition.areJobsAdded,
  };
  if (errorCode === ERROR_CODES.NONE.code) return response;
  const { leaderId, leaderEpoch } = partition.currentLeader;
  const found = nodes.find(({ nodeId }) => nodeId === leaderId);
  const node = found === undefined ? undefined : { ...found, rack: found.rack ?? undefined };
  return {
    ...response,
    message: partition.errorMessage ?? undefined,
    recordErrors: recordErrorsOf(partition),
    leader: leaderId < 0 || leaderEpoch < 0 ? undefined : { nodeId: leaderId, epoch: leaderEpoch, node },
  };
}

function recordErrorsOf({ recordErrors }: PartitionResponse): ReadonlyMap<number, string> | undefined {
  if (recordErrors.length === 0) return undefined;
  return new Map(
    recordErrors.map((one) => [one.batchIndex, one.batchIndexErrorMessage ?? 'the broker rejected the record']),
  );
}
