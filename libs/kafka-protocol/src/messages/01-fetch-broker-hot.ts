import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { NO_ELEMENTS } from '../codec/defaults.js';
import {
  type HotReader,
  type HotWriter,
  hotCount,
  hotElements,
  hotText,
  hotTopics,
  isInt16,
  isInt32,
} from '../codec/hot.js';
import type { Reader } from '../codec/reader.js';
import type { Writer } from '../codec/writer.js';
import { REPLICA_STATE_BYTES, REPLICA_STATE_SINCE, REPLICA_STATE_TAG } from './01-fetch-hot.js';

// The broker's specialized codecs for the common Fetch requests and responses.

type Int64 = bigint | number;

/** The minimum encoded size of a partition, and its approximate decoded size. */
const PARTITION_BYTES_MIN = 33;
const PARTITION_DECODED_BYTES = 200;
const NO_HIGH_WATERMARK = 0x7fff_ffff_ffff_ffffn;
const NO_REPLICA = Object.freeze({ replicaId: -1, replicaEpoch: -1n });

/** Returns undefined, to fall back, if there are tags, such as a follower's high watermark. */
function readPartition(reader: Reader) {
  const partition = reader.int32();
  const currentLeaderEpoch = reader.int32();
  const fetchOffset = reader.int64();
  const lastFetchedEpoch = reader.int32();
  const logStartOffset = reader.int64();
  const partitionMaxBytes = reader.int32();
  if (reader.unsignedVarint() !== 0) return undefined;
  return {
    partition,
    currentLeaderEpoch,
    fetchOffset,
    lastFetchedEpoch,
    logStartOffset,
    partitionMaxBytes,
    replicaDirectoryId: ZERO_UUID,
    highWatermark: NO_HIGH_WATERMARK,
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

/** Reads the replica state tag that ends the request. Returns undefined, to fall back, if there are other tags. */
function readReplicaState(reader: Reader, version: number) {
  const tags = reader.unsignedVarint();
  if (tags === 0) return NO_REPLICA;
  if (tags !== 1 || version < REPLICA_STATE_SINCE) return undefined;
  if (reader.unsignedVarint() !== REPLICA_STATE_TAG || reader.unsignedVarint() !== REPLICA_STATE_BYTES)
    return undefined;
  const state = { replicaId: reader.int32(), replicaEpoch: reader.int64() };
  return reader.unsignedVarint() === 0 ? state : undefined;
}

interface Request {
  readonly clusterId: null;
  readonly replicaId: number;
  readonly replicaState: { readonly replicaId: number; readonly replicaEpoch: bigint };
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly isolationLevel: number;
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly topics: readonly Topic[];
  readonly forgottenTopicsData: readonly never[];
  readonly rackId: string;
}

export const hotBrokerRequest: HotReader<Request> = (reader, version) => {
  const replicaId = version < REPLICA_STATE_SINCE ? reader.int32() : -1;
  const maxWaitMs = reader.int32();
  const minBytes = reader.int32();
  const maxBytes = reader.int32();
  const isolationLevel = reader.int8();
  const sessionId = reader.int32();
  const sessionEpoch = reader.int32();
  const topics = readTopics(reader, version);
  if (topics === undefined || reader.compactLength() !== 0) return undefined;
  const rackId = hotText(reader);
  const replicaState = rackId === undefined ? undefined : readReplicaState(reader, version);
  if (rackId === undefined || replicaState === undefined) return undefined;
  return {
    clusterId: null,
    replicaId,
    replicaState,
    maxWaitMs,
    minBytes,
    maxBytes,
    isolationLevel,
    sessionId,
    sessionEpoch,
    topics,
    forgottenTopicsData: NO_ELEMENTS,
    rackId,
  };
};

interface PartitionResponse {
  readonly partitionIndex: number;
  readonly errorCode: number;
  readonly highWatermark: Int64;
  readonly lastStableOffset?: Int64 | undefined;
  readonly logStartOffset?: Int64 | undefined;
  readonly divergingEpoch?: object | undefined;
  readonly currentLeader?: object | undefined;
  readonly snapshotId?: object | undefined;
  readonly abortedTransactions: readonly unknown[] | null;
  readonly preferredReadReplica?: number | undefined;
  readonly records: Uint8Array | readonly Uint8Array[] | null;
}

interface Response {
  readonly throttleTimeMs: number;
  readonly errorCode?: number | undefined;
  readonly sessionId?: number | undefined;
  readonly responses: readonly {
    readonly topic?: string | undefined;
    readonly topicId?: Uuid | undefined;
    readonly partitions: readonly PartitionResponse[];
  }[];
  readonly nodeEndpoints?: readonly unknown[] | undefined;
}

/** Whether the response is the common case: only records and numeric offsets. */
function isPlain(response: Response, byId: boolean): boolean {
  const { throttleTimeMs, errorCode, sessionId, responses, nodeEndpoints } = response;
  if (!isInt32(throttleTimeMs) || !isInt16(errorCode!) || !isInt32(sessionId!)) return false;
  if (!Array.isArray(responses) || (nodeEndpoints !== undefined && nodeEndpoints.length > 0)) return false;
  for (const { topic, topicId, partitions } of responses as Response['responses']) {
    if (typeof (byId ? topicId : topic) !== 'string' || !Array.isArray(partitions)) return false;
    for (const partition of partitions as readonly PartitionResponse[]) if (!isPlainPartition(partition)) return false;
  }
  return true;
}

function isPlainPartition(result: PartitionResponse): boolean {
  const { partitionIndex, errorCode, preferredReadReplica, abortedTransactions, records } = result;
  if (!isInt32(partitionIndex) || !isInt16(errorCode) || !isInt32(preferredReadReplica!)) return false;
  const { highWatermark, lastStableOffset, logStartOffset, divergingEpoch, currentLeader, snapshotId } = result;
  if (!Number.isSafeInteger(highWatermark) || !Number.isSafeInteger(lastStableOffset)) return false;
  if (!Number.isSafeInteger(logStartOffset) || !Array.isArray(records)) return false;
  if (divergingEpoch !== undefined || currentLeader !== undefined || snapshotId !== undefined) return false;
  return abortedTransactions === null || (Array.isArray(abortedTransactions) && abortedTransactions.length === 0);
}

export const hotBrokerResponse: HotWriter<Response> = (writer, version, response) => {
  const byId = version >= 13;
  if (!isPlain(response, byId)) return false;
  writer.int32(response.throttleTimeMs);
  writer.int16(response.errorCode!);
  writer.int32(response.sessionId!);
  writer.unsignedVarint(response.responses.length + 1);
  for (const { topic, topicId, partitions } of response.responses) {
    if (byId) writer.uuid(topicId!);
    else writer.string(topic!, true);
    writer.unsignedVarint(partitions.length + 1);
    for (const partition of partitions) writePartition(writer, partition);
    writer.unsignedVarint(0);
  }
  writer.unsignedVarint(0);
  return true;
};

function writePartition(writer: Writer, result: PartitionResponse): void {
  writer.int32(result.partitionIndex);
  writer.int16(result.errorCode);
  writer.int64(result.highWatermark);
  writer.int64(result.lastStableOffset!);
  writer.int64(result.logStartOffset!);
  writer.unsignedVarint(result.abortedTransactions === null ? 0 : 1);
  writer.int32(result.preferredReadReplica!);
  const chunks = result.records as readonly Uint8Array[];
  let bytes = 0;
  for (const chunk of chunks) bytes += chunk.length;
  writer.unsignedVarint(bytes + 1);
  for (const chunk of chunks) writer.bytes(chunk);
  writer.unsignedVarint(0);
}
