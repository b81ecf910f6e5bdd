import { METADATA_TOPIC } from '@trunkline/broker-metadata';
import { BeginQuorumEpoch, EndQuorumEpoch, errorCode } from '@trunkline/kafka-protocol';
import type {
  BeginQuorumEpochRequest,
  BeginQuorumEpochResponse,
  EndQuorumEpochRequest,
  EndQuorumEpochResponse,
  Leadership,
} from '@trunkline/broker-raft';
import type { PeerResponse } from '../../peers/peers.js';
import { isNamedMetadata } from './metadata-partition.js';
import {
  type RaftCodec,
  type CodecContext,
  bareLeadership,
  isTopLevel,
  onlyPartition,
  readClusterId,
  readEndpoints,
  readEpoch,
  readLeadership,
  readNode,
  writeClusterId,
  writeEndpoints,
  writeLeadership,
} from './raft-codec.js';

/** BeginQuorumEpoch (53). */
export const beginQuorumEpochCodec: RaftCodec<
  typeof BeginQuorumEpoch,
  BeginQuorumEpochRequest,
  BeginQuorumEpochResponse
> = {
  api: BeginQuorumEpoch,
  writeRequest: ({ clusterId, voterId, voterDirectoryId, leaderId, leaderEpoch, leaderEndpoints }) => ({
    clusterId: writeClusterId(clusterId),
    voterId,
    topics: [
      {
        topicName: METADATA_TOPIC,
        partitions: [{ partitionIndex: 0, voterDirectoryId, leaderId, leaderEpoch }],
      },
    ],
    leaderEndpoints,
  }),
  readRequest: ({ clusterId, voterId, topics, leaderEndpoints }) => {
    const { voterDirectoryId, leaderId, leaderEpoch } = onlyPartition(topics, isNamedMetadata);
    return {
      api: 'begin-quorum-epoch',
      clusterId: readClusterId(clusterId),
      voterId: readNode(voterId),
      voterDirectoryId,
      leaderId: readNode(leaderId),
      leaderEpoch: readEpoch(leaderEpoch),
      leaderEndpoints: readEndpoints(leaderEndpoints),
    };
  },
  writeResponse: (response, context) => writeEpochResponse(response, context),
  readResponse: (reported, context) => ({ api: 'begin-quorum-epoch', ...readEpochResponse(reported, context) }),
};

/** EndQuorumEpoch (54). */
export const endQuorumEpochCodec: RaftCodec<typeof EndQuorumEpoch, EndQuorumEpochRequest, EndQuorumEpochResponse> = {
  api: EndQuorumEpoch,
  writeRequest: ({ clusterId, leaderId, leaderEpoch, preferredCandidates, leaderEndpoints }) => ({
    clusterId: writeClusterId(clusterId),
    topics: [
      {
        topicName: METADATA_TOPIC,
        partitions: [{ partitionIndex: 0, leaderId, leaderEpoch, preferredCandidates }],
      },
    ],
    leaderEndpoints,
  }),
  readRequest: ({ clusterId, topics, leaderEndpoints }) => {
    const { leaderId, leaderEpoch, preferredCandidates } = onlyPartition(topics, isNamedMetadata);
    return {
      api: 'end-quorum-epoch',
      clusterId: readClusterId(clusterId),
      leaderId: readNode(leaderId),
      leaderEpoch: readEpoch(leaderEpoch),
      preferredCandidates: preferredCandidates.map(({ candidateId, candidateDirectoryId }) => ({
        candidateId: readNode(candidateId),
        candidateDirectoryId,
      })),
      leaderEndpoints: readEndpoints(leaderEndpoints),
    };
  },
  writeResponse: (response, context) => writeEpochResponse(response, context),
  readResponse: (reported, context) => ({ api: 'end-quorum-epoch', ...readEpochResponse(reported, context) }),
};

function writeEpochResponse(response: Leadership, context: CodecContext) {
  if (isTopLevel(response)) return { errorCode: errorCode(response.errorCode), topics: [] };
  const partition = { partitionIndex: 0, ...writeLeadership(response) };
  return {
    errorCode: 0,
    topics: [{ topicName: METADATA_TOPIC, partitions: [partition] }],
    nodeEndpoints: writeEndpoints(response.nodeEndpoints, context),
  };
}

/** Both responses have the same shape. */
function readEpochResponse(
  reported: PeerResponse<typeof BeginQuorumEpoch> | PeerResponse<typeof EndQuorumEpoch>,
  context: CodecContext,
): Leadership {
  if (reported.errorCode !== 0) return bareLeadership(reported.errorCode);
  return readLeadership(onlyPartition(reported.topics, isNamedMetadata), reported.nodeEndpoints, context);
}
