import { fetchResponse } from './fetches.js';
import { Leader } from './leader.js';
import { voterChangeResponse } from './membership.js';
import type {
  BeginQuorumEpochRequest,
  EndQuorumEpochRequest,
  FetchRequest,
  FetchSnapshotRequest,
  MembershipRequest,
  RaftErrorCode,
  RaftRequest,
  RaftResponse,
} from './messages.js';
import type { Replica } from './replica.js';
import type { RoleState } from './role.js';
import { handleVote } from './votes.js';
import { isSame } from './voters.js';

/** Receives a leader's BeginQuorumEpoch and EndQuorumEpoch requests once they are validated. */
export interface Announcements {
  onBeginEpoch(request: BeginQuorumEpochRequest): void;
  onEndEpoch(request: EndQuorumEpochRequest): void;
}

/** Validates inbound requests and dispatches them. */
export class Requests {
  constructor(
    private readonly replica: Replica,
    private readonly role: () => RoleState,
    private readonly announcements: Announcements,
  ) {}

  handle(ticket: number, request: RaftRequest): void {
    const { clusterId } = this.replica.config;
    // A request from another cluster must have no effect on this replica.
    if (request.clusterId !== undefined && request.clusterId !== clusterId) {
      return this.replica.respond(ticket, this.#emptyResponse(request, 'INCONSISTENT_CLUSTER_ID'));
    }
    switch (request.api) {
      case 'vote':
        return this.replica.respond(ticket, handleVote(this.replica, this.role, request));
      case 'begin-quorum-epoch':
        return this.replica.respond(ticket, this.#begin(request));
      case 'end-quorum-epoch':
        return this.replica.respond(ticket, this.#end(request));
      case 'fetch':
      case 'fetch-snapshot':
        return this.#fetch(ticket, request);
      case 'add-raft-voter':
      case 'remove-raft-voter':
      case 'update-raft-voter':
        return this.#changeVoters(ticket, request);
    }
  }

  #begin(request: BeginQuorumEpochRequest): RaftResponse {
    const { epoch, self, hard } = this.replica;
    const { leaderId, leaderEpoch } = request;
    if (leaderEpoch < epoch) return this.#emptyResponse(request, 'FENCED_LEADER_EPOCH');
    const isOther = leaderEpoch === epoch && hard.leaderId !== undefined && hard.leaderId !== leaderId;
    if (leaderId === self.id || leaderId < 0 || isOther) return this.#emptyResponse(request, 'INVALID_REQUEST');
    const hasEnded = this.replica.endedEpoch === leaderEpoch;
    if (!hasEnded) this.announcements.onBeginEpoch(request);
    const isMine = isSame(self, { id: request.voterId, directoryId: request.voterDirectoryId });
    return this.#emptyResponse(request, isMine ? 'NONE' : 'INVALID_VOTER_KEY');
  }

  #end(request: EndQuorumEpochRequest): RaftResponse {
    const { epoch, self, hard, leader } = this.replica;
    const { leaderId, leaderEpoch } = request;
    if (leaderEpoch < epoch) return this.#emptyResponse(request, 'FENCED_LEADER_EPOCH');
    const isOther = leaderEpoch === epoch && hard.leaderId !== undefined && hard.leaderId !== leaderId;
    if (leaderId === self.id || isOther) return this.#emptyResponse(request, 'INVALID_REQUEST');
    // A parked fetch may already have reported the resignation, but not the preferred successors.
    const isWaiting = leader === undefined && this.role().kind === 'unattached';
    const isNewInformation = leaderEpoch > epoch || leader?.id === leaderId || isWaiting;
    if (isNewInformation) this.announcements.onEndEpoch(request);
    else this.replica.endedEpoch = Math.max(this.replica.endedEpoch, leaderEpoch);
    return this.#emptyResponse(request, 'NONE');
  }

  #fetch(ticket: number, request: FetchRequest | FetchSnapshotRequest): void {
    const { epoch, self } = this.replica;
    const role = this.role();
    const reject = (errorCode: RaftErrorCode): void =>
      this.replica.respond(ticket, this.#emptyResponse(request, errorCode));
    if (request.currentLeaderEpoch < epoch) return reject('FENCED_LEADER_EPOCH');
    if (request.currentLeaderEpoch > epoch) return reject('UNKNOWN_LEADER_EPOCH');
    if (!(role instanceof Leader)) return reject('NOT_LEADER_OR_FOLLOWER');
    if (request.replicaId === self.id || request.replicaId < 0) return reject('INVALID_REQUEST');
    if (request.api === 'fetch') role.fetch(ticket, request);
    else role.fetchSnapshot(ticket, request);
  }

  #changeVoters(ticket: number, request: MembershipRequest): void {
    const role = this.role();
    if (!(role instanceof Leader)) {
      return this.replica.respond(ticket, this.#emptyResponse(request, 'NOT_LEADER_OR_FOLLOWER'));
    }
    const { epoch } = this.replica;
    if (request.api === 'update-raft-voter' && request.currentLeaderEpoch !== epoch) {
      const code = request.currentLeaderEpoch < epoch ? 'FENCED_LEADER_EPOCH' : 'UNKNOWN_LEADER_EPOCH';
      return this.replica.respond(ticket, this.#emptyResponse(request, code));
    }
    role.changeVoters(ticket, request);
  }

  /** Builds a response that contains only an error code and the leader information. */
  #emptyResponse(request: RaftRequest, errorCode: RaftErrorCode): RaftResponse {
    const leadership = this.replica.leadership(errorCode);
    switch (request.api) {
      case 'vote':
        return { api: 'vote', ...leadership, voteGranted: false };
      case 'begin-quorum-epoch':
      case 'end-quorum-epoch':
        return { api: request.api, ...leadership };
      case 'fetch':
        return fetchResponse(this.replica, errorCode);
      case 'fetch-snapshot': {
        const { snapshotId, position } = request;
        const empty = new Uint8Array(0);
        return { api: 'fetch-snapshot', ...leadership, snapshotId, size: 0, position, unalignedRecords: empty };
      }
      case 'add-raft-voter':
      case 'remove-raft-voter':
      case 'update-raft-voter':
        return voterChangeResponse(this.replica, request, errorCode);
    }
  }
}
