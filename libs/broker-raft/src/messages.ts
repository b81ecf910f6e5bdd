import type { Epoch, NodeId, Offset, Uuid } from '@trunkline/kernel';
import type { LogBatch, SnapshotId } from './log-batch.js';
import type { Endpoint, Peer } from './voters.js';

/**
 * Kafka's quorum requests and responses, with Kafka's names, reduced to one topic and partition. The transport adds
 * `__cluster_metadata`, partition 0 and the enclosing arrays.
 */

/** The Kafka error codes that the quorum uses. */
export type RaftErrorCode =
  | 'NONE'
  | 'REQUEST_TIMED_OUT'
  | 'NOT_LEADER_OR_FOLLOWER'
  | 'INVALID_REQUEST'
  | 'FENCED_LEADER_EPOCH'
  | 'UNKNOWN_LEADER_EPOCH'
  | 'THROTTLING_QUOTA_EXCEEDED'
  | 'SNAPSHOT_NOT_FOUND'
  | 'POSITION_OUT_OF_RANGE'
  | 'INCONSISTENT_CLUSTER_ID'
  | 'INVALID_VOTER_KEY'
  | 'DUPLICATE_VOTER'
  | 'VOTER_NOT_FOUND'
  | 'BROKER_NOT_AVAILABLE';

/** The leader id that stands for no leader, or an unknown one. */
export const NO_LEADER = -1 as NodeId;

interface ClusterScoped {
  /** The sender's cluster id. A null on the wire is undefined here, and is accepted. */
  readonly clusterId: string | undefined;
}

/** Every quorum response names the leader that the responder knows, and its endpoints. */
export interface Leadership {
  readonly errorCode: RaftErrorCode;
  readonly leaderId: NodeId;
  readonly leaderEpoch: Epoch;
  /** The leader's endpoints, if known. */
  readonly nodeEndpoints: readonly Peer[];
}

export interface VoteRequest extends ClusterScoped {
  readonly api: 'vote';
  /** The voter whose vote is requested. */
  readonly voterId: NodeId;
  readonly voterDirectoryId: Uuid;
  readonly replicaEpoch: Epoch;
  /** The candidate. */
  readonly replicaId: NodeId;
  readonly replicaDirectoryId: Uuid;
  /** The epoch of the candidate's last record. `lastOffset` is its log end offset. */
  readonly lastOffsetEpoch: Epoch;
  readonly lastOffset: Offset;
  readonly preVote: boolean;
}

export interface VoteResponse extends Leadership {
  readonly api: 'vote';
  readonly voteGranted: boolean;
}

export interface BeginQuorumEpochRequest extends ClusterScoped {
  readonly api: 'begin-quorum-epoch';
  readonly voterId: NodeId;
  readonly voterDirectoryId: Uuid;
  readonly leaderId: NodeId;
  readonly leaderEpoch: Epoch;
  readonly leaderEndpoints: readonly Endpoint[];
}

export interface BeginQuorumEpochResponse extends Leadership {
  readonly api: 'begin-quorum-epoch';
}

export interface PreferredCandidate {
  readonly candidateId: NodeId;
  readonly candidateDirectoryId: Uuid;
}

export interface EndQuorumEpochRequest extends ClusterScoped {
  readonly api: 'end-quorum-epoch';
  readonly leaderId: NodeId;
  readonly leaderEpoch: Epoch;
  /** The most up-to-date voter comes first. */
  readonly preferredCandidates: readonly PreferredCandidate[];
  readonly leaderEndpoints: readonly Endpoint[];
}

export interface EndQuorumEpochResponse extends Leadership {
  readonly api: 'end-quorum-epoch';
}

export interface FetchRequest extends ClusterScoped {
  readonly api: 'fetch';
  readonly replicaId: NodeId;
  readonly replicaDirectoryId: Uuid;
  readonly currentLeaderEpoch: Epoch;
  /** The sender's synced log end offset. Every record before it is on the sender's disk. */
  readonly fetchOffset: Offset;
  /** The epoch of the sender's last record, or 0 if it has none. */
  readonly lastFetchedEpoch: Epoch;
  /** The sender's high watermark. If the leader's is higher, it responds immediately (KIP-1166). */
  readonly highWatermark: Offset;
  /** How long the leader may park the fetch. */
  readonly maxWaitMs: number;
  /** {@link NO_RECORDS} marks a keep-alive. */
  readonly maxBytes: number;
}

/** The `maxBytes` of a keep-alive fetch, which gets an immediate response without records. */
export const NO_RECORDS = 0;

export interface FetchResponse extends Leadership {
  readonly api: 'fetch';
  /** -1 if the leader does not know it yet. */
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
  /** Set if the logs diverge: where this epoch ends on the leader. The follower truncates and fetches again. */
  readonly divergingEpoch?: { readonly epoch: Epoch; readonly endOffset: Offset };
  /** Set if the records that the follower needs are only available in this snapshot. */
  readonly snapshotId?: SnapshotId;
  readonly records: readonly LogBatch[];
}

export interface FetchSnapshotRequest extends ClusterScoped {
  readonly api: 'fetch-snapshot';
  readonly replicaId: NodeId;
  readonly replicaDirectoryId: Uuid;
  readonly currentLeaderEpoch: Epoch;
  readonly snapshotId: SnapshotId;
  /** In bytes. */
  readonly position: number;
  readonly maxBytes: number;
}

export interface FetchSnapshotResponse extends Leadership {
  readonly api: 'fetch-snapshot';
  readonly snapshotId: SnapshotId;
  /** The size of the entire snapshot, in bytes. */
  readonly size: number;
  readonly position: number;
  readonly unalignedRecords: Uint8Array;
}

export interface AddRaftVoterRequest extends ClusterScoped {
  readonly api: 'add-raft-voter';
  /** How long the new voter may take to catch up. */
  readonly timeoutMs: number;
  readonly voterId: NodeId;
  readonly voterDirectoryId: Uuid;
  readonly listeners: readonly Endpoint[];
  readonly ackWhenCommitted: boolean;
}

export interface RemoveRaftVoterRequest extends ClusterScoped {
  readonly api: 'remove-raft-voter';
  readonly voterId: NodeId;
  readonly voterDirectoryId: Uuid;
}

export interface UpdateRaftVoterRequest extends ClusterScoped {
  readonly api: 'update-raft-voter';
  readonly currentLeaderEpoch: Epoch;
  readonly voterId: NodeId;
  readonly voterDirectoryId: Uuid;
  readonly listeners: readonly Endpoint[];
}

/** The response to AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter. */
export interface VoterChangeResponse extends Leadership {
  readonly api: 'add-raft-voter' | 'remove-raft-voter' | 'update-raft-voter';
  readonly errorMessage: string | undefined;
}

export type MembershipRequest = AddRaftVoterRequest | RemoveRaftVoterRequest | UpdateRaftVoterRequest;

export type RaftRequest =
  | VoteRequest
  | BeginQuorumEpochRequest
  | EndQuorumEpochRequest
  | FetchRequest
  | FetchSnapshotRequest
  | MembershipRequest;

export type RaftResponse =
  | VoteResponse
  | BeginQuorumEpochResponse
  | EndQuorumEpochResponse
  | FetchResponse
  | FetchSnapshotResponse
  | VoterChangeResponse;
