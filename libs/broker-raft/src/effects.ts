import type { Epoch, NodeId, Offset } from '@trunkline/kernel';
import type { HardState } from './hard-state.js';
import type { LogBatch, SnapshotId } from './log-batch.js';
import type { RaftErrorCode, RaftRequest, RaftResponse } from './messages.js';
import type { Peer, Voter } from './voters.js';

/** The current role of a replica. An observer has no vote, and is either a follower or unattached. */
export type RoleKind = 'unattached' | 'prospective' | 'candidate' | 'leader' | 'follower' | 'resigned';

/** A replica's role and its view of the leader. */
export interface Role {
  readonly kind: RoleKind;
  readonly epoch: Epoch;
  readonly leaderId: NodeId | undefined;
  /**
   * True if this replica is the leader and the first record of its epoch is committed. Every record that was ever
   * committed has been passed to the listener by then, so decisions may rely on its state.
   */
  readonly isReady: boolean;
}

/**
 * A log position to sync, which the `stable` input later confirms. It carries the replica's epoch as well as the
 * record's, because a record can be truncated and appended again while a sync is in flight.
 */
export interface StableMark {
  readonly endOffset: Offset;
  /** The epoch of the last record before `endOffset`. */
  readonly lastEpoch: Epoch;
  /** The replica's epoch when it requested the sync. */
  readonly epoch: Epoch;
}

/**
 * A request to another node. The result comes back as a `response` or `unanswered` input with the same `correlation`.
 */
export interface Outgoing {
  readonly to: Peer;
  readonly correlation: number;
  readonly request: RaftRequest;
}

/** The response to the inbound request with this ticket. */
export interface Answer {
  readonly ticket: number;
  readonly response: RaftResponse;
  /** The host adds the records of this range to the FetchResponse: complete batches, at least one. */
  readonly readLog?: { readonly from: Offset; readonly until: Offset; readonly bytesMax: number };
  /** The host adds these bytes to the FetchSnapshotResponse. */
  readonly readSnapshot?: { readonly id: SnapshotId; readonly position: number; readonly bytesMax: number };
}

/** The outcome of a proposal. */
export interface Settled {
  readonly ticket: number;
  /**
   * NONE: committed. NOT_LEADER_OR_FOLLOWER: either not appended, or appended before a leader change, in which case it
   * may still be committed; `baseOffset` tells the two apart. THROTTLING_QUOTA_EXCEEDED: too many bytes are
   * uncommitted.
   */
  readonly errorCode: RaftErrorCode;
  /** -1 if the proposal was not appended. */
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
}

/** The effects of a step. The host performs them in the numbered order, each after the previous one has completed. */
export interface Effects {
  /** 1. Write and sync the hard state. */
  readonly persist?: HardState;
  /** 2. Durably truncate the log to this offset. */
  readonly truncateTo?: Offset;
  /** 2. Append to the snapshot that is being fetched. Position 0 starts it again. */
  readonly snapshotChunk?: { readonly id: SnapshotId; readonly position: number; readonly bytes: Uint8Array };
  /**
   * 2. The fetched snapshot is complete: verify it, make it durable and restart the log, empty, at its end offset. The
   * **next** input must be `snapshot-installed` or `snapshot-refused`.
   */
  readonly installSnapshot?: SnapshotId;
  /** 2. Append the batches so that they can be read. They may be synced later. */
  readonly append?: readonly LogBatch[];
  /** 2. Discard the log below this snapshot's end offset, and older snapshots. This may happen in the background. */
  readonly startAt?: SnapshotId;
  /** 3. Send the requests and responses. Either may be lost. */
  readonly send: readonly Outgoing[];
  readonly answers: readonly Answer[];
  /** 4. Every record below this offset is committed and may be applied. */
  readonly committedTo?: Offset;
  readonly settled: readonly Settled[];
  /** 5. Report the new role to the listener. */
  readonly role?: Role;
  /**
   * 6. After the append, sync the log in the background, then pass in `stable` with this mark. A newer mark replaces
   * it.
   */
  readonly sync?: StableMark;
  /** When the next `tick` is due, on the clock that `step` is given. Infinity if none is. */
  readonly wakeAtMs: number;
}

export type Input =
  /** Time has passed. */
  | { readonly kind: 'tick' }
  /** An inbound request. Its response carries the same ticket and may come many steps later. */
  | { readonly kind: 'request'; readonly ticket: number; readonly request: RaftRequest }
  | { readonly kind: 'response'; readonly correlation: number; readonly response: RaftResponse }
  /** An outbound request failed. `refused` means the connection was refused, so the peer is down, not just slow. */
  | { readonly kind: 'unanswered'; readonly correlation: number; readonly refused: boolean }
  /**
   * Appends a batch if this replica is the leader of `epoch`. The batch is committed atomically. Its outcome is
   * reported in `settled`.
   */
  | {
      readonly kind: 'propose';
      readonly ticket: number;
      readonly epoch: Epoch;
      readonly count: number;
      readonly bytes: Uint8Array;
    }
  /** The log is synced up to a mark that an earlier step requested. */
  | ({ readonly kind: 'stable' } & StableMark)
  /** A snapshot of committed state is on disk: see {@link Raft.snapshotIdAt} and {@link Raft.votersAt}. */
  | { readonly kind: 'snapshot-taken'; readonly id: SnapshotId }
  | { readonly kind: 'snapshot-installed'; readonly id: SnapshotId; readonly voters: readonly Voter[] }
  /** The fetched snapshot is corrupt and must be fetched again. */
  | { readonly kind: 'snapshot-refused'; readonly id: SnapshotId }
  /** Confirms that the log is empty because the replica is new. See `RaftStatus.mayHaveForgotten`. */
  | { readonly kind: 'is-new' }
  /**
   * Hands over leadership: rejects new proposals, waits for pending ones and names successors. Ignored by non-leaders.
   */
  | { readonly kind: 'resign' };
