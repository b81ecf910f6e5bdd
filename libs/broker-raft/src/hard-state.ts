import type { Epoch, NodeId } from '@trunkline/kernel';
import type { ReplicaKey } from './voters.js';

/** A replica's durable election state, Kafka's `quorum-state`. It is synced before any message that depends on it. */
export interface HardState {
  readonly epoch: Epoch;
  /** The replica that this one voted for in `epoch`. */
  readonly votedFor: ReplicaKey | undefined;
  /** The leader that was elected in `epoch`, if known. It may have resigned since. */
  readonly leaderId: NodeId | undefined;
  /**
   * The log has lost acknowledged records, through a write error or truncated corruption. The replica neither votes nor
   * leads until it has caught up. The storage sets the flag, and the core clears it.
   */
  readonly needsRepair: boolean;
  /**
   * It is not yet known whether an earlier disk used this directory id; see `Replica.mayHaveForgotten`. Cleared when
   * the replica first leads or follows, or is confirmed as new.
   */
  readonly mayHaveForgotten: boolean;
}

/** The hard state of a replica that has never stored one. */
export const INITIAL_HARD_STATE: HardState = {
  epoch: 0 as Epoch,
  votedFor: undefined,
  leaderId: undefined,
  needsRepair: false,
  mayHaveForgotten: true,
};
