import type { Clock, Uuid } from '@trunkline/kernel';
import { METADATA_TOPIC, type MetadataManager, type QuorumMetadataLog } from '@trunkline/broker-metadata';
import { DescribeQuorum, type DescribeQuorumRequest, type ResponseOf, errorCode } from '@trunkline/kafka-protocol';
import type { ReplicaProgress } from '@trunkline/broker-raft';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
  readonly directoryId: Uuid;
}

type ResponseBody = ResponseOf<typeof DescribeQuorum>;
type Partition = ResponseBody['topics'][number]['partitions'][number];
type Replica = Partition['currentVoters'][number];

const UNKNOWN = -1;
/** From this version on, the response includes directory ids and addresses (KIP-853). */
const DIRECTORY_IDS_FROM = 2;

/**
 * DescribeQuorum (55), v0 to v2: returns the leader, voters and observers of the metadata quorum, with their progress.
 *
 * Any node forwards the request to the leader. Other partitions get UNKNOWN_TOPIC_OR_PARTITION. A single node describes
 * itself as the only voter.
 */
export const describeQuorum = handler<typeof DescribeQuorum, Dependencies>({
  api: DescribeQuorum,
  early: true,
  handle: (request, components, { apiVersion }) => {
    if (!isMetadataPartition(request)) return errorInEachPartition(request, 'UNKNOWN_TOPIC_OR_PARTITION');
    const { quorum } = components;
    if (quorum === undefined) return buildResponse(singleNodeQuorum(components), [], apiVersion);
    const { role, leaderId = UNKNOWN, epoch, highWatermark, voters, ...status } = quorum.status;
    if (role !== 'leader') return errorInEachPartition(request, 'NOT_LEADER_OR_FOLLOWER');
    const partition = {
      partitionIndex: 0,
      errorCode: 0,
      errorMessage: null,
      leaderId,
      leaderEpoch: epoch,
      highWatermark,
      currentVoters: status.voterProgress.map((replica) => stateOf(replica, components)),
      observers: status.observerProgress.map((replica) => stateOf(replica, components)),
    };
    const nodes = voters.map(({ id, endpoints }) => ({ nodeId: id, listeners: endpoints }));
    return buildResponse(partition, nodes, apiVersion);
  },
  failed: (_request, error) => ({
    errorCode: errorCode(error.code),
    errorMessage: error.detail,
    topics: [],
    nodes: [],
  }),
});

function isMetadataPartition({ topics }: DescribeQuorumRequest): boolean {
  const [topic, ...others] = topics;
  if (topic?.topicName !== METADATA_TOPIC || others.length > 0) return false;
  return topic.partitions.length === 1 && topic.partitions[0]!.partitionIndex === 0;
}

function errorInEachPartition({ topics }: DescribeQuorumRequest, code: string): ResponseBody {
  const nothing = {
    errorCode: errorCode(code),
    errorMessage: null,
    leaderId: UNKNOWN,
    leaderEpoch: UNKNOWN,
    highWatermark: UNKNOWN,
    currentVoters: [],
    observers: [],
  };
  return {
    errorCode: 0,
    errorMessage: null,
    topics: topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...nothing })),
    })),
    nodes: [],
  };
}

function buildResponse(
  partition: Partition,
  nodes: NonNullable<ResponseBody['nodes']>,
  apiVersion: number,
): ResponseBody {
  const { currentVoters, observers } = partition;
  const isNew = apiVersion >= DIRECTORY_IDS_FROM;
  const response = isNew
    ? partition
    : {
        ...partition,
        currentVoters: currentVoters.map(withoutDirectoryId),
        observers: observers.map(withoutDirectoryId),
      };
  return {
    errorCode: 0,
    errorMessage: null,
    topics: [{ topicName: METADATA_TOPIC, partitions: [response] }],
    ...(isNew && { nodes }),
  };
}

function withoutDirectoryId({ replicaDirectoryId: _omitted, ...replica }: Replica): Replica {
  return replica;
}

function singleNodeQuorum({ config, directoryId, metadata, clock }: Dependencies): Partition {
  const { endOffset } = metadata.image;
  const self = {
    replicaId: config.nodeId,
    replicaDirectoryId: directoryId,
    logEndOffset: endOffset,
    lastFetchTimestamp: clock.nowMs(),
    lastCaughtUpTimestamp: clock.nowMs(),
  };
  return {
    partitionIndex: 0,
    errorCode: 0,
    errorMessage: null,
    leaderId: config.nodeId,
    leaderEpoch: metadata.role.epoch,
    highWatermark: endOffset,
    currentVoters: [self],
    observers: [],
  };
}

/** Converts Raft's monotonic times to wall-clock timestamps. */
function stateOf(replica: ReplicaProgress, { clock, config }: Dependencies) {
  const isLeader = replica.id === config.nodeId; // Always caught up. Other nodes compare their clocks with this timestamp.
  const timestamp = (atMs: number | undefined): number =>
    atMs === undefined ? UNKNOWN : isLeader ? clock.nowMs() : Math.round(clock.nowMs() - (clock.monotonicMs() - atMs));
  return {
    replicaId: replica.id,
    replicaDirectoryId: replica.directoryId,
    logEndOffset: replica.logEndOffset ?? UNKNOWN,
    lastFetchTimestamp: timestamp(replica.lastFetchAtMs),
    lastCaughtUpTimestamp: timestamp(replica.lastCaughtUpAtMs),
  };
}
