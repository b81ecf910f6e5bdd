import type { Offset } from '@trunkline/kernel';
import type { AppendInfo } from '../log.js';

/** The metadata of a batch from an idempotent producer, which is kept to detect duplicates. */
export interface BatchMetadata {
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  readonly timestampMs: number;
}

export interface ProducerEntry {
  readonly producerId: bigint;
  epoch: number;
  coordinatorEpoch: number;
  currentTxnStartOffset: number;
  lastTimestampMs: number;
  /** The time of the last write by the broker's clock. Expiry uses it, because producers may send any timestamp. */
  seenAtMs: number;
  /** The most recent batches, oldest first. */
  batches: BatchMetadata[];
}

/** The result of appending a retry of this batch. */
export function duplicateInfo(
  { firstOffset, lastOffset, timestampMs }: BatchMetadata,
  logStartOffset: Offset,
): AppendInfo {
  return { baseOffset: firstOffset, lastOffset, logAppendTimeMs: timestampMs, logStartOffset, duplicate: true };
}
