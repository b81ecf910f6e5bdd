import type { NodeId } from '@trunkline/kernel';
import type { EndQuorumEpochRequest, RaftResponse } from './messages.js';
import type { Replica, Sent } from './replica.js';
import { RoleState } from './role.js';
import type { ReplicaKey } from './voters.js';

/**
 * A replica that led this epoch and never will again. It resigned on request, lost its majority, left the voter set, or
 * restarted and may have lost its last appends. It sends EndQuorumEpoch to each voter until that responds or the
 * election timeout passes.
 */
export class Resigned extends RoleState {
  readonly kind = 'resigned';
  readonly #retryAtMs = new Map<NodeId, number>();
  readonly #endsAtMs: number;

  constructor(
    replica: Replica,
    /** The preferred successors, most up-to-date first. */
    private readonly preferred: readonly ReplicaKey[],
  ) {
    super(replica);
    this.#endsAtMs = replica.nowMs + replica.jittered(replica.config.electionTimeoutMs);
  }

  override get wakeAtMs(): number {
    return Math.min(this.#endsAtMs, ...this.#retryAtMs.values());
  }

  override start(): void {
    for (const voter of this.replica.otherVoters()) this.#sendEndEpoch(voter);
  }

  override tick(): void {
    const { nowMs, transitions, epoch } = this.replica;
    if (this.#endsAtMs <= nowMs) return transitions.unattached(epoch, 0);
    for (const voter of this.replica.otherVoters()) {
      if ((this.#retryAtMs.get(voter.id) ?? Number.POSITIVE_INFINITY) <= nowMs) this.#sendEndEpoch(voter);
    }
  }

  override onResponse(_sent: Sent, _response: RaftResponse): void {}

  override onNoResponse({ to }: Sent, _refused: boolean): void {
    this.#retryAtMs.set(to.id, this.replica.nowMs + this.replica.config.retryBackoffMs);
  }

  #sendEndEpoch(voter: ReplicaKey): void {
    const { config, self, epoch } = this.replica;
    this.#retryAtMs.delete(voter.id);
    const request: EndQuorumEpochRequest = {
      api: 'end-quorum-epoch',
      clusterId: config.clusterId,
      leaderId: self.id,
      leaderEpoch: epoch,
      preferredCandidates: this.preferred.map(({ id, directoryId }) => ({
        candidateId: id,
        candidateDirectoryId: directoryId,
      })),
      leaderEndpoints: config.endpoints,
    };
    this.replica.send(this.replica.peerOf(voter.id), request);
  }
}
