import type { NodeId, Offset } from '@trunkline/kernel';
import type { MetadataRecord } from '../records.js';

/** This node's view of the metadata log's leadership. */
export interface ControllerRole {
  /** -1 if unknown. */
  readonly leaderId: NodeId;
  /** The leader epoch. It never decreases. */
  readonly epoch: number;
  /** This node is the leader and has replayed everything committed in earlier epochs, so it may make decisions. */
  readonly isActive: boolean;
}

/** Receives the contents of the log, in order. */
export interface MetadataSink {
  /** Replaces the state with these records, which cover everything below `endOffset`. The log awaits the result. */
  restored(records: readonly MetadataRecord[], endOffset: Offset): Promise<void>;
  /** Applies a committed batch. The log awaits the result before it resolves the batch's `append`. */
  committed(records: readonly MetadataRecord[], endOffset: Offset): Promise<void>;
  /** Reports a role change. A single-node log never calls it, because its node always leads. */
  roleChanged(role: ControllerRole): void;
}

/**
 * The log that stores the metadata: `DiskMetadataLog` on a single node, `QuorumMetadataLog` in a cluster.
 *
 * A batch is committed atomically. Only one append may be in flight.
 */
export interface MetadataLog {
  /** The size of the records since the last snapshot. */
  readonly bytesSinceSnapshot: number;
  /** Whether other nodes write to the log too, so that batches and role changes can arrive at any time. */
  readonly isReplicated: boolean;
  /** Passes the existing contents to the sink, and then every later batch. Rejects if the log cannot be read. */
  open(sink: MetadataSink): Promise<void>;
  /**
   * Resolves once the batch is committed and the sink has applied it.
   *
   * @throws {ApiError} NOT_CONTROLLER if another node leads, in which case the records may still be committed;
   * KAFKA_STORAGE_ERROR if the log has failed.
   */
  append(records: readonly MetadataRecord[]): Promise<void>;
  /** Stores `records` as the state at `endOffset`, which the sink must have reached, and discards the older log. */
  writeSnapshot(records: Iterable<MetadataRecord>, endOffset: Offset): Promise<void>;
  close(): Promise<void>;
}
