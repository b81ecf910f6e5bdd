import type { Offset } from '@trunkline/kernel';
import type { Role } from './effects.js';
import type { HardState } from './hard-state.js';
import type { LogBatch, LogShape, SnapshotId } from './log-batch.js';
import type { RaftRequest, RaftResponse } from './messages.js';
import type { Peer, Voter } from './voters.js';

/** The state that a storage loads when it is opened. */
export interface StoredRaft {
  /** Undefined if this replica has never stored one. */
  readonly hardState: HardState | undefined;
  readonly log: LogShape;
}

/** A chunk of a snapshot. */
export interface SnapshotPiece {
  /** The size of the entire snapshot, in bytes. */
  readonly size: number;
  readonly bytes: Uint8Array;
}

/**
 * The storage of one replica. The host makes one call at a time, except that `sync`, `readSnapshot` and `startAt` may
 * overlap with other calls. Any rejection stops the host permanently; it is never retried.
 */
export interface RaftStorage {
  /** Called once, first. Recovers from a crash, and rejects with KAFKA_STORAGE_ERROR on corruption. */
  open(): Promise<StoredRaft>;
  /** Durable when it resolves. */
  writeHardState(state: HardState): Promise<void>;
  /** Durable when it resolves. The offset is never below a snapshot's end. */
  truncateTo(endOffset: Offset): Promise<void>;
  /** The batches are readable when it resolves, and durable after a `sync` that starts later. */
  append(batches: readonly LogBatch[]): Promise<void>;
  /** Everything that was appended before the call is durable when it resolves. */
  sync(): Promise<void>;
  /** Reads complete batches, from the one that contains `from` up to `until` or `bytesMax`. Returns at least one. */
  read(from: Offset, until: Offset, bytesMax: number): Promise<readonly LogBatch[]>;
  /** Discards the log below the snapshot's end offset, and older snapshots. It may keep partly needed segments. */
  startAt(snapshot: SnapshotId): Promise<void>;
  /** Undefined when there is no such snapshot, or the position lies beyond its end. */
  readSnapshot(id: SnapshotId, position: number, bytesMax: number): Promise<SnapshotPiece | undefined>;
  /** Appends to the snapshot that is being fetched. Position 0 starts again, possibly with another id. */
  writeSnapshotChunk(id: SnapshotId, position: number, bytes: Uint8Array): Promise<void>;
  /**
   * Verifies the fetched snapshot, makes it durable, and only then restarts the log, empty, at its end offset. Resolves
   * with its voters. If the snapshot is corrupt, it changes nothing and resolves with undefined.
   */
  installSnapshot(id: SnapshotId): Promise<readonly Voter[] | undefined>;
  close(): Promise<void>;
}

/** A request got no response. */
export interface Unanswered {
  readonly api: 'unanswered';
  /** The connection was refused, so the peer is down, not just slow. */
  readonly refused: boolean;
}

/** Sends requests to other replicas. Requests and responses may be lost, delayed or duplicated. */
export interface RaftTransport {
  /** Never rejects. It needs no timeout of its own. */
  send(to: Peer, request: RaftRequest): Promise<RaftResponse | Unanswered>;
}

/** The state machine on top of the log. Calls never overlap. A rejection stops the host. */
export interface RaftListener {
  /** Replaces the state with this stored snapshot. Called at start-up if there is one, and after one was fetched. */
  snapshot(id: SnapshotId): Promise<void>;
  /**
   * Receives committed batches, including control batches, in order and once each since the last snapshot or start-up.
   */
  committed(batches: readonly LogBatch[]): Promise<void>;
  /** Called after every record that was committed before the change has been passed to `committed`. */
  roleChanged(role: Role): Promise<void> | void;
}
