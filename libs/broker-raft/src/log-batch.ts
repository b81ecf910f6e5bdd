import type { Epoch, NodeId, Offset } from '@trunkline/kernel';
import type { ReplicaKey, Voter } from './voters.js';

/** The first record of a leader epoch. Once it is committed, so is everything before it. */
export interface LeaderChange {
  readonly kind: 'leader-change';
  readonly leaderId: NodeId;
  readonly voters: readonly ReplicaKey[];
  readonly grantingVoters: readonly ReplicaKey[];
}

/** A new voter set. It applies from the moment it is appended, whether or not it is committed. */
export interface VotersChange {
  readonly kind: 'voters';
  readonly voters: readonly Voter[];
}

/** The quorum's own records: Kafka's LeaderChangeMessage and VotersRecord. */
export type ControlRecord = LeaderChange | VotersChange;

/** A batch of the log. It is written, sent and committed atomically. */
export interface LogBatch {
  /** The offset of its first record. */
  readonly baseOffset: Offset;
  /** The epoch of the leader that appended it. */
  readonly epoch: Epoch;
  /** The number of records, at least 1. */
  readonly count: number;
  /**
   * Opaque to Raft. A proposed batch does not yet have its real base offset and epoch in these bytes, and a control
   * batch from the leader's own core has no bytes at all. The storage sets the former and encodes the latter. A fetched
   * batch is stored unchanged.
   */
  readonly bytes: Uint8Array;
  /** The content of a control batch. */
  readonly control?: ControlRecord;
}

/** Identifies a snapshot of all records below `endOffset`. `epoch` is the epoch of the last of them. */
export interface SnapshotId {
  readonly endOffset: Offset;
  readonly epoch: Epoch;
}

/** An epoch, and the offset of its first record. */
export interface EpochStart {
  readonly epoch: Epoch;
  readonly startOffset: Offset;
}

/** The voter set as of a record. Offset -1 stands for the configured initial voters. */
export interface VotersAt {
  readonly offset: Offset;
  readonly voters: readonly Voter[];
}

/** A description of the log on disk, without its records. */
export interface LogShape {
  /** The offset of the first record: 0, or the end offset of `snapshots[0]`. */
  readonly startOffset: Offset;
  readonly endOffset: Offset;
  /** The epochs of the records in the log, in ascending order. */
  readonly epochs: readonly EpochStart[];
  /** In ascending order. If the log does not start at 0, the first snapshot ends exactly at the log start. */
  readonly snapshots: readonly SnapshotId[];
  /** In ascending order: the voters of the first snapshot (at its end offset - 1), then those of each VotersRecord. */
  readonly voters: readonly VotersAt[];
}

/** Returns the offset after a batch's last record. */
export function endOf({ baseOffset, count }: LogBatch): Offset {
  return (baseOffset + count) as Offset;
}
