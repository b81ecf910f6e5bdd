import type { Epoch, NodeId, Offset } from '@trunkline/kernel';
import type { RoleKind } from './effects.js';
import type { SnapshotId } from './log-batch.js';
import type { ReplicaKey, Voter } from './voters.js';

/** A replica's progress as its leader sees it. Times are on the clock that `step` is given; undefined means never. */
export interface ReplicaProgress extends ReplicaKey {
  readonly logEndOffset: Offset | undefined;
  readonly lastFetchAtMs: number | undefined;
  readonly lastCaughtUpAtMs: number | undefined;
}

/** The state of a replica, for operators, metrics and DescribeQuorum. Only the voter set may be uncommitted. */
export interface RaftStatus {
  readonly self: ReplicaKey;
  readonly role: RoleKind;
  readonly isVoter: boolean;
  /** See `Role.isReady`. */
  readonly isReady: boolean;
  /** The replica leads a majority, or its leader has responded within the fetch timeout. */
  readonly hasQuorum: boolean;
  readonly epoch: Epoch;
  readonly leaderId: NodeId | undefined;
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  /** The end offset of the records that this replica has synced. */
  readonly stableEndOffset: Offset;
  readonly snapshots: readonly SnapshotId[];
  readonly voters: readonly Voter[];
  readonly needsRepair: boolean;
  /** The replica waits for `confirmNew` or for the first election. See `Replica.mayHaveForgotten`. */
  readonly mayHaveForgotten: boolean;
  /** The leader's view of all voters, including itself. Like `observerProgress`, it is empty on other replicas. */
  readonly voterProgress: readonly ReplicaProgress[];
  readonly observerProgress: readonly ReplicaProgress[];
}
