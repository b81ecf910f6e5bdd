import { backoffDelayMs, type NodeId } from '@trunkline/kernel';
import type { RaftResponse, VoteRequest } from './messages.js';
import type { Replica, Sent } from './replica.js';
import { RoleState } from './role.js';
import { fetchRequest } from './unattached.js';
import { isSame, type ReplicaKey } from './voters.js';

/** The limit of the backoff exponent. */
const ATTEMPTS_MAX = 10;

/**
 * Runs an election. As a prospective, the replica requests pre-votes, which are not binding and start no epoch, so a node
 * that was partitioned away does not disrupt the quorum when it returns (KIP-996). As a candidate, it starts a new
 * epoch and votes for itself.
 *
 * Only votes from its latest voter set count. A voter is identified by node id and directory id.
 */
export class Candidate extends RoleState {
  readonly #votes = new Map<NodeId, boolean>();
  readonly #retryAtMs = new Map<NodeId, number>();
  #endsAtMs: number;
  #isLost = false;

  constructor(
    replica: Replica,
    readonly kind: 'prospective' | 'candidate',
  ) {
    super(replica);
    this.#endsAtMs = replica.nowMs + replica.electionWaitMs();
  }

  override get wakeAtMs(): number {
    return Math.min(this.#endsAtMs, ...this.#retryAtMs.values());
  }

  override start(): void {
    if (this.replica.isVoter) this.#votes.set(this.replica.self.id, true);
    if (this.#count(true) >= this.replica.outline.voters.majority) return this.#win();
    for (const voter of this.replica.otherVoters()) this.#requestVote(voter);
    this.#probeFormerLeader();
  }

  override tick(): void {
    const { nowMs, transitions } = this.replica;
    if (this.#endsAtMs <= nowMs) {
      this.replica.attempts += 1;
      return transitions.prospective();
    }
    for (const voter of this.replica.otherVoters()) {
      if ((this.#retryAtMs.get(voter.id) ?? Number.POSITIVE_INFINITY) <= nowMs) this.#requestVote(voter);
    }
  }

  override extendTimeouts(untilMs: number): void {
    this.#endsAtMs = Math.max(this.#endsAtMs, untilMs);
  }

  override onResponse({ request }: Sent, response: RaftResponse): void {
    if (request.api !== 'vote' || response.api !== 'vote' || this.#isLost) return;
    const { outline } = this.replica;
    if (!outline.voters.has({ id: request.voterId, directoryId: request.voterDirectoryId })) return;
    this.#votes.set(request.voterId, response.errorCode === 'NONE' && response.voteGranted);
    if (this.#count(true) >= outline.voters.majority) return this.#win();
    if (outline.voters.size - this.#count(false) < outline.voters.majority) this.#lose();
  }

  override onNoResponse({ request }: Sent, _refused: boolean): void {
    if (request.api !== 'vote' || this.#isLost) return;
    this.#retryAtMs.set(request.voterId, this.replica.nowMs + this.replica.config.retryBackoffMs);
  }

  /**
   * Fetches directly from the last known leader if that leader is not in this replica's voter set, which then is
   * outdated. There is no other way back to it: reports from other voters about a lost leader are ignored, and the
   * leader does not contact non-voters.
   */
  #probeFormerLeader(): void {
    const { hard, outline, self } = this.replica;
    if (this.kind === 'candidate' || hard.leaderId === undefined || hard.leaderId === self.id) return;
    if (outline.voters.byId(hard.leaderId) !== undefined) return;
    this.replica.send(this.replica.peerOf(hard.leaderId), fetchRequest(this.replica, 0));
  }

  #requestVote(voter: ReplicaKey): void {
    const { config, self, epoch, outline } = this.replica;
    this.#retryAtMs.delete(voter.id);
    const request: VoteRequest = {
      api: 'vote',
      clusterId: config.clusterId,
      voterId: voter.id,
      voterDirectoryId: voter.directoryId,
      replicaEpoch: epoch,
      replicaId: self.id,
      replicaDirectoryId: self.directoryId,
      lastOffsetEpoch: outline.lastEpoch,
      lastOffset: outline.endOffset,
      preVote: this.kind === 'prospective',
    };
    this.replica.send(this.replica.peerOf(voter.id), request);
  }

  #win(): void {
    const { transitions, outline } = this.replica;
    if (this.kind === 'prospective') return transitions.candidate();
    const granting = outline.voters.toArray().filter(({ id }) => this.#votes.get(id) === true);
    transitions.lead(granting.map(({ id, directoryId }) => ({ id, directoryId })));
  }

  /**
   * A majority has rejected it. It retries after a random, growing backoff, so that two candidates do not keep
   * colliding.
   */
  #lose(): void {
    const { nowMs, config, attempts } = this.replica;
    this.#isLost = true;
    this.#retryAtMs.clear();
    const policy = { initialMs: config.electionTimeoutMs, maxMs: config.electionBackoffMaxMs };
    const maxBackoffMs = backoffDelayMs(policy, Math.min(attempts, ATTEMPTS_MAX) + 1);
    this.#endsAtMs = nowMs + 1 + config.random.below(Math.ceil(maxBackoffMs));
  }

  #count(granted: boolean): number {
    return [...this.#votes.values()].filter((vote) => vote === granted).length;
  }
}

/** Returns this replica's position among a resigning leader's preferred successors, or -1 if it is not listed. */
export function successorRank(preferred: readonly ReplicaKey[], self: ReplicaKey): number {
  return preferred.findIndex((candidate) => isSame(candidate, self));
}
