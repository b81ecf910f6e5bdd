import { METADATA_TOPIC } from '@trunkline/broker-metadata';
import { Vote, errorCode } from '@trunkline/kafka-protocol';
import type { VoteRequest, VoteResponse } from '@trunkline/broker-raft';
import { isNamedMetadata } from './metadata-partition.js';
import {
  type RaftCodec,
  bareLeadership,
  isTopLevel,
  onlyPartition,
  readClusterId,
  readEpoch,
  readLeadership,
  readNode,
  readOffset,
  writeClusterId,
  writeEndpoints,
  writeLeadership,
} from './raft-codec.js';

/** Vote (52). */
export const voteCodec: RaftCodec<typeof Vote, VoteRequest, VoteResponse> = {
  api: Vote,
  writeRequest: (request) => {
    const { clusterId, voterId, voterDirectoryId, replicaEpoch, replicaId, replicaDirectoryId } = request;
    const { lastOffsetEpoch, lastOffset, preVote } = request;
    const partition = {
      partitionIndex: 0,
      replicaEpoch,
      replicaId,
      replicaDirectoryId,
      voterDirectoryId,
      lastOffsetEpoch,
      lastOffset,
      preVote,
    };
    return {
      clusterId: writeClusterId(clusterId),
      voterId,
      topics: [{ topicName: METADATA_TOPIC, partitions: [partition] }],
    };
  },
  readRequest: ({ clusterId, voterId, topics }) => {
    const partition = onlyPartition(topics, isNamedMetadata);
    return {
      api: 'vote',
      clusterId: readClusterId(clusterId),
      voterId: readNode(voterId),
      voterDirectoryId: partition.voterDirectoryId,
      replicaEpoch: readEpoch(partition.replicaEpoch),
      replicaId: readNode(partition.replicaId),
      replicaDirectoryId: partition.replicaDirectoryId,
      lastOffsetEpoch: readEpoch(partition.lastOffsetEpoch),
      lastOffset: readOffset(partition.lastOffset),
      preVote: partition.preVote,
    };
  },
  writeResponse: (response, context) => {
    if (isTopLevel(response)) return { errorCode: errorCode(response.errorCode), topics: [] };
    const partition = { partitionIndex: 0, ...writeLeadership(response), voteGranted: response.voteGranted };
    return {
      errorCode: 0,
      topics: [{ topicName: METADATA_TOPIC, partitions: [partition] }],
      nodeEndpoints: writeEndpoints(response.nodeEndpoints, context),
    };
  },
  readResponse: (reported, context) => {
    if (reported.errorCode !== 0) return { api: 'vote', ...bareLeadership(reported.errorCode), voteGranted: false };
    const partition = onlyPartition(reported.topics, isNamedMetadata);
    const leadership = readLeadership(partition, reported.nodeEndpoints, context);
    return { api: 'vote', ...leadership, voteGranted: partition.voteGranted };
  },
};
