import type { RaftErrorCode, VoteRequest, VoteResponse } from './messages.js';
import type { Replica } from './replica.js';
import type { RoleState } from './role.js';
import { Unattached } from './unattached.js';
import { isSame, type ReplicaKey } from './voters.js';

/**
 * Handles a Vote request. `role` is a function because a newer epoch changes the role.
 *
 * A voter may vote for a node outside its voter set, because its own log may be outdated and the candidate's majority
 * may need it. It rejects such a node if both logs are equal, since the candidate then knows that it was removed.
 */
export function handleVote(replica: Replica, role: () => RoleState, request: VoteRequest): VoteResponse {
  const { self, transitions } = replica;
  const response = (errorCode: RaftErrorCode, voteGranted = false): VoteResponse => ({
    api: 'vote',
    ...replica.leadership(errorCode),
    voteGranted,
  });
  // This check comes first, so that a node can detect another process with its id, whatever that one's directory id.
  if (request.replicaId === self.id) return response('INVALID_REQUEST');
  if (!isSame(self, { id: request.voterId, directoryId: request.voterDirectoryId }))
    return response('INVALID_VOTER_KEY');
  if (request.replicaEpoch < replica.epoch) return response('FENCED_LEADER_EPOCH');
  if (request.replicaEpoch > replica.epoch) transitions.unattached(request.replicaEpoch);
  if (!isEligible(replica, request)) return response('NONE');
  if (request.preVote) {
    if (role().rejectsPreVoteFrom(request.replicaId)) return response('NONE');
    const now = role();
    if (now instanceof Unattached) now.defer();
    return response('NONE', true);
  }
  const { votedFor, leaderId } = replica.hard;
  const candidate = candidateOf(request);
  if (leaderId !== undefined || (votedFor !== undefined && !isSame(votedFor, candidate))) return response('NONE');
  if (votedFor === undefined) {
    replica.persist({ votedFor: candidate });
    transitions.unattached(replica.epoch);
  }
  return response('NONE', true);
}

function candidateOf({ replicaId, replicaDirectoryId }: VoteRequest): ReplicaKey {
  return { id: replicaId, directoryId: replicaDirectoryId };
}

/** Whether the candidate may get this vote: its log is at least as recent, and this replica has lost no records. */
function isEligible({ hard, outline, mayHaveForgotten }: Replica, request: VoteRequest): boolean {
  const { lastOffset, lastOffsetEpoch } = request;
  if (mayHaveForgotten && lastOffset > 0) return false;
  if (hard.needsRepair || !outline.isUpToDate(lastOffset, lastOffsetEpoch)) return false;
  const isSameLog = lastOffset === outline.endOffset && lastOffsetEpoch === outline.lastEpoch;
  return !isSameLog || outline.voters.has(candidateOf(request));
}
