import type { Uuid } from '@trunkline/kernel';
import { NO_ELEMENTS } from '../codec/defaults.js';
import { type HotReader, type HotWriter, hotCount, hotElements, hotTopics, isInt32, isInt8 } from '../codec/hot.js';
import type { Reader } from '../codec/reader.js';
import type { Writer } from '../codec/writer.js';

// The specialized codecs that consumers and followers use for the flexible versions of Fetch. See `HotCodec`.

type Int64 = bigint | number;

interface FetchPartition {
  readonly partition: number;
  readonly currentLeaderEpoch?: number | undefined;
  readonly fetchOffset: Int64;
  readonly lastFetchedEpoch?: number | undefined;
  readonly logStartOffset?: Int64 | undefined;
  readonly partitionMaxBytes: number;
  readonly replicaDirectoryId?: Uuid | undefined;
  readonly highWatermark?: Int64 | undefined;
}

interface FetchTopic {
  readonly topic?: string | undefined;
  readonly topicId?: Uuid | undefined;
  readonly partitions: readonly FetchPartition[];
}

interface Request {
  readonly clusterId?: string | null | undefined;
  readonly replicaId?: number | undefined;
  readonly replicaState?:
    { readonly replicaId?: number | undefined; readonly replicaEpoch?: Int64 | undefined } | undefined;
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes?: number | undefined;
  readonly isolationLevel?: number | undefined;
  readonly sessionId?: number | undefined;
  readonly sessionEpoch?: number | undefined;
  readonly topics: readonly FetchTopic[];
  readonly forgottenTopicsData?: readonly unknown[] | undefined;
  readonly rackId?: string | undefined;
}

const MAX_BYTES = 0x7fff_ffff;
export const REPLICA_STATE_SINCE = 15;
export const REPLICA_STATE_TAG = 1;
/** An int32, an int64, and no tags. */
export const REPLICA_STATE_BYTES = 13;

/** Whether the request is the common case: no forgotten topics, no tags but the replica state, nothing out of range. */
function isPlain(request: Request, version: number): boolean {
  const byId = version >= 13;
  const { maxBytes = MAX_BYTES, isolationLevel = 0, sessionId = 0, sessionEpoch = -1, topics, rackId = '' } = request;
  const { clusterId, replicaId, replicaState, forgottenTopicsData } = request;
  if (clusterId !== undefined || replicaId !== undefined) return false;
  if (replicaState !== undefined && (version < REPLICA_STATE_SINCE || !isFollower(replicaState))) return false;
  if (
    (forgottenTopicsData !== undefined && forgottenTopicsData.length > 0) ||
    !Array.isArray(topics) ||
    typeof rackId !== 'string'
  )
    return false;
  if (!isInt32(request.maxWaitMs) || !isInt32(request.minBytes) || !isInt32(maxBytes)) return false;
  if (!isInt8(isolationLevel) || !isInt32(sessionId) || !isInt32(sessionEpoch)) return false;
  for (const { topic, topicId, partitions } of topics as readonly FetchTopic[]) {
    if (typeof (byId ? topicId : topic) !== 'string' || !Array.isArray(partitions)) return false;
    for (const partition of partitions as readonly FetchPartition[]) if (!isPlainPartition(partition)) return false;
  }
  return true;
}

/** The generic writer would omit a replica id and epoch of -1. */
function isFollower({ replicaId, replicaEpoch }: NonNullable<Request['replicaState']>): boolean {
  return isInt32(replicaId!) && replicaId! >= 0 && typeof replicaEpoch === 'bigint' && isInt64(replicaEpoch);
}

function isInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value;
}

function isPlainPartition(requested: FetchPartition): boolean {
  const { partition, currentLeaderEpoch = -1, partitionMaxBytes, fetchOffset } = requested;
  const { lastFetchedEpoch = -1, logStartOffset = -1, replicaDirectoryId, highWatermark } = requested;
  if (!isInt32(lastFetchedEpoch) || !Number.isSafeInteger(logStartOffset)) return false;
  if (replicaDirectoryId !== undefined || highWatermark !== undefined) return false;
  if (typeof fetchOffset !== 'number' || !Number.isSafeInteger(fetchOffset)) return false;
  return isInt32(partition) && isInt32(currentLeaderEpoch) && isInt32(partitionMaxBytes);
}

export const hotFetchRequest: HotWriter<Request> = (writer, version, request) => {
  const byId = version >= 13;
  if (!isPlain(request, version)) return false;
  const { maxBytes = MAX_BYTES, isolationLevel = 0, sessionId = 0, sessionEpoch = -1, topics, rackId = '' } = request;
  if (version <= 14) writer.int32(-1);
  writer.int32(request.maxWaitMs);
  writer.int32(request.minBytes);
  writer.int32(maxBytes);
  writer.int8(isolationLevel);
  writer.int32(sessionId);
  writer.int32(sessionEpoch);
  writer.unsignedVarint(topics.length + 1);
  for (const { topic, topicId, partitions } of topics) {
    if (byId) writer.uuid(topicId!);
    else writer.string(topic!, true);
    writer.unsignedVarint(partitions.length + 1);
    for (const partition of partitions) writePartition(writer, partition);
    writer.unsignedVarint(0);
  }
  writer.unsignedVarint(1);
  writer.string(rackId, true);
  writeReplicaState(writer, request.replicaState);
  return true;
};

function writeReplicaState(writer: Writer, state: Request['replicaState']): void {
  writer.unsignedVarint(state === undefined ? 0 : 1);
  if (state === undefined) return;
  writer.unsignedVarint(REPLICA_STATE_TAG);
  writer.unsignedVarint(REPLICA_STATE_BYTES);
  writer.int32(state.replicaId!);
  writer.int64(state.replicaEpoch!);
  writer.unsignedVarint(0);
}

function writePartition(writer: Writer, requested: FetchPartition): void {
  const { partition, currentLeaderEpoch = -1, fetchOffset, partitionMaxBytes } = requested;
  const { lastFetchedEpoch = -1, logStartOffset = -1 } = requested;
  writer.int32(partition);
  writer.int32(currentLeaderEpoch);
  writer.int64(fetchOffset);
  writer.int32(lastFetchedEpoch);
  writer.int64(logStartOffset);
  writer.int32(partitionMaxBytes);
  writer.unsignedVarint(0);
}

/** The minimum encoded size of a partition, and its approximate decoded size. */
const PARTITION_BYTES_MIN = 37;
const PARTITION_DECODED_BYTES = 400;
const NO_DIVERGENCE = Object.freeze({ epoch: -1, endOffset: -1n });
const NO_LEADER = Object.freeze({ leaderId: -1, leaderEpoch: -1 });
const NO_SNAPSHOT = Object.freeze({ endOffset: -1n, epoch: -1 });

/** Returns undefined, to fall back, if there are aborted transactions or tags. */
function readPartition(reader: Reader) {
  const partitionIndex = reader.int32();
  const errorCode = reader.int16();
  const highWatermark = reader.int64();
  const lastStableOffset = reader.int64();
  const logStartOffset = reader.int64();
  const aborted = reader.compactLength();
  if (aborted > 0) return undefined;
  const preferredReadReplica = reader.int32();
  const length = reader.compactLength();
  const records = length < 0 ? null : reader.slice(length);
  if (reader.unsignedVarint() !== 0) return undefined;
  return {
    partitionIndex,
    errorCode,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    divergingEpoch: NO_DIVERGENCE,
    currentLeader: NO_LEADER,
    snapshotId: NO_SNAPSHOT,
    abortedTransactions: aborted < 0 ? null : NO_ELEMENTS,
    preferredReadReplica,
    records,
  };
}

type Partition = NonNullable<ReturnType<typeof readPartition>>;

interface Topic {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partitions: readonly Partition[];
}

const readTopics = hotTopics(readPartitions);

function readPartitions(reader: Reader, topic: string, topicId: Uuid): Topic | undefined {
  const count = hotCount(reader, PARTITION_BYTES_MIN, PARTITION_DECODED_BYTES);
  const partitions = count < 0 ? undefined : hotElements(reader, count, readPartition);
  if (partitions === undefined || reader.unsignedVarint() !== 0) return undefined;
  return { topic, topicId, partitions };
}

interface Response {
  readonly throttleTimeMs: number;
  readonly errorCode: number;
  readonly sessionId: number;
  readonly responses: readonly Topic[];
  readonly nodeEndpoints: readonly never[];
}

export const hotFetchResponse: HotReader<Response> = (reader, version) => {
  const throttleTimeMs = reader.int32();
  const errorCode = reader.int16();
  const sessionId = reader.int32();
  const responses = readTopics(reader, version);
  if (responses === undefined) return undefined;
  if (reader.unsignedVarint() !== 0) return undefined;
  return { throttleTimeMs, errorCode, sessionId, responses, nodeEndpoints: NO_ELEMENTS };
};
