import { logBatchOf } from '@trunkline/broker-metadata';
import { Fetch, type FetchRequest as FetchAsked, errorCode } from '@trunkline/kafka-protocol';
import { type FetchRequest, type FetchResponse, type LogBatch, NO_RECORDS } from '@trunkline/broker-raft';
import { batchesIn } from '@trunkline/kafka-records';
import { METADATA_TOPIC_ID } from './metadata-partition.js';
import {
  type RaftCodec,
  type CodecContext,
  bareLeadership,
  isTopLevel,
  onlyPartition,
  readClusterId,
  readEpoch,
  readLeadership,
  readNode,
  readOffset,
  readWatermark,
  writeClusterId,
  writeEndpoints,
  writeLeadership,
} from './raft-codec.js';

const isMetadata = ({ topicId }: { readonly topicId: string }): boolean => topicId === METADATA_TOPIC_ID;
const UNKNOWN = -1n;

/** Fetch (1) of the metadata log, by a replica of it. */
export const fetchCodec: RaftCodec<typeof Fetch, FetchRequest, FetchResponse> = {
  api: Fetch,
  writeRequest: (request) => ({
    clusterId: writeClusterId(request.clusterId),
    replicaState: { replicaId: request.replicaId, replicaEpoch: UNKNOWN },
    maxWaitMs: request.maxWaitMs,
    minBytes: 0,
    maxBytes: request.maxBytes,
    topics: [{ topicId: METADATA_TOPIC_ID, partitions: [requestPartition(request)] }],
    forgottenTopicsData: [],
  }),
  readRequest: (requested) => {
    const partition = onlyPartition(requested.topics, isMetadata);
    return {
      api: 'fetch',
      clusterId: readClusterId(requested.clusterId),
      replicaId: readNode(requested.replicaState.replicaId),
      replicaDirectoryId: partition.replicaDirectoryId,
      currentLeaderEpoch: readEpoch(partition.currentLeaderEpoch),
      fetchOffset: readOffset(partition.fetchOffset),
      lastFetchedEpoch: readEpoch(partition.lastFetchedEpoch),
      highWatermark: readWatermark(partition.highWatermark),
      maxWaitMs: Math.max(0, requested.maxWaitMs),
      maxBytes: requestedBytes(requested, partition.partitionMaxBytes),
    };
  },
  writeResponse: (response, context) => {
    if (isTopLevel(response)) return { throttleTimeMs: 0, errorCode: errorCode(response.errorCode), responses: [] };
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      responses: [{ topicId: METADATA_TOPIC_ID, partitions: [responsePartition(response)] }],
      nodeEndpoints: writeEndpoints(response.nodeEndpoints, context).map((node) => ({ ...node, rack: null })),
    };
  },
  readResponse: (reported, context) => {
    if (reported.errorCode !== 0) return { ...NOTHING, ...bareLeadership(reported.errorCode) };
    const partition = onlyPartition(reported.responses, isMetadata);
    const { divergingEpoch, snapshotId, records } = partition;
    const leader = { errorCode: partition.errorCode, ...partition.currentLeader };
    return {
      api: 'fetch',
      ...readLeadership(leader, reported.nodeEndpoints, context),
      highWatermark: readWatermark(partition.highWatermark),
      logStartOffset: readOffset(partition.logStartOffset),
      ...(divergingEpoch.epoch >= 0 && { divergingEpoch: readEpochEnd(divergingEpoch) }),
      ...(snapshotId.epoch >= 0 && { snapshotId: readEpochEnd(snapshotId) }),
      records: records === null ? [] : readRecords(records, context),
    };
  },
};

const NOTHING = {
  api: 'fetch' as const,
  highWatermark: readOffset(UNKNOWN),
  logStartOffset: readOffset(UNKNOWN),
  records: [],
};

function requestPartition(request: FetchRequest) {
  const { currentLeaderEpoch, fetchOffset, lastFetchedEpoch, replicaDirectoryId, highWatermark } = request;
  return {
    partition: 0,
    currentLeaderEpoch,
    // An int64, as in the fetch of a replica.
    fetchOffset: BigInt(fetchOffset),
    lastFetchedEpoch,
    partitionMaxBytes: request.maxBytes,
    replicaDirectoryId,
    highWatermark: BigInt(highWatermark),
  };
}

function responsePartition(response: FetchResponse) {
  const { highWatermark, logStartOffset, divergingEpoch, snapshotId, records } = response;
  const { errorCode: code, ...currentLeader } = writeLeadership(response);
  return {
    partitionIndex: 0,
    errorCode: code,
    highWatermark,
    logStartOffset,
    currentLeader,
    ...(divergingEpoch !== undefined && { divergingEpoch }),
    ...(snapshotId !== undefined && { snapshotId }),
    abortedTransactions: null,
    records: records.map(({ bytes }) => bytes),
  };
}

/** A replica of Apache Kafka sets only the request-level limit. */
function requestedBytes({ maxBytes }: FetchAsked, partitionMaxBytes: number): number {
  if (maxBytes === NO_RECORDS) return NO_RECORDS;
  return Math.max(1, partitionMaxBytes > 0 ? Math.min(maxBytes, partitionMaxBytes) : maxBytes);
}

const readEpochEnd = (position: { readonly epoch: number; readonly endOffset: bigint }) => ({
  epoch: readEpoch(position.epoch),
  endOffset: readOffset(position.endOffset),
});

/** Throws CORRUPT_MESSAGE. */
function readRecords(bytes: Uint8Array, { crc32c }: CodecContext): readonly LogBatch[] {
  return Array.from(batchesIn(bytes), (batch) => logBatchOf(batch, crc32c));
}
