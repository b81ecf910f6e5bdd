import type { NodeId, Uuid } from '@trunkline/kernel';

/** The number of leader epochs that a replica describes. */
export const DESCRIBED_EPOCHS_MAX = 16;

/** A replica's description of its log. */
export interface ReplicaLog {
  readonly brokerId: NodeId;
  readonly brokerEpoch: bigint;
  /** Whether the log was left by a run that did not shut down cleanly. */
  readonly hasCrashed: boolean;
  /** The current leader epoch, as the replica knows it. -1 if its release cannot describe logs. */
  readonly leaderEpoch: number;
  readonly startOffset: number;
  readonly endOffset: number;
  /** The replica knows that its records below this offset were committed. Default: 0. */
  readonly highWatermark?: number;
  /** The latest leader epochs that have records, newest first. */
  readonly epochs: readonly { readonly epoch: number; readonly endOffset: number }[];
  /** Whether the replica syncs before it acknowledges, and has no known damage. */
  readonly isDurable: boolean;
}

/** Stands for a log that cannot be described. It ranks last and proves nothing, but lets an election go ahead. */
export const UNKNOWN_LOG = {
  leaderEpoch: -1,
  startOffset: 0,
  endOffset: 0,
  highWatermark: 0,
  epochs: [],
  isDurable: false,
  hasCrashed: false,
} as const;

/** Returns the logs of those replicas of a partition that responded. */
export type ReplicaLogs = (topicId: Uuid, index: number) => readonly ReplicaLog[];

type Extent = Pick<ReplicaLog, 'startOffset' | 'endOffset' | 'epochs'>;

const lastEpoch = ({ epochs }: Extent): number => epochs[0]?.epoch ?? -1;

/** Orders logs by their latest epoch and then their length, best first (KIP-966). */
export function bestFirst(logs: readonly ReplicaLog[]): readonly ReplicaLog[] {
  return logs.toSorted((a, b) => lastEpoch(b) - lastEpoch(a) || b.endOffset - a.endOffset);
}

/**
 * Returns the log that is most likely to have every committed record, and of equal logs the first.
 *
 * The latest epoch alone can mislead, because a leader commits the records of earlier epochs without writing one of
 * its own. So a log must first contain the `expected` ranges. Where they contradict each other, the first one counts.
 */
export function bestLog(logs: readonly ReplicaLog[], expected: readonly Extent[]): ReplicaLog | undefined {
  let candidates = bestFirst(logs);
  for (const required of expected) {
    const remaining = candidates.filter((log) => mayContain(log, required));
    if (remaining.length > 0) candidates = remaining;
  }
  return candidates[0];
}

/**
 * How many durable logs a complete one must contain, if every committed record is on at least `copies` replicas. Any
 * `replicaCount - copies + 1` have all of them between them. At least two are compared, because a crash can hide damage.
 */
export function witnessesNeeded(replicaCount: number, copies: number): number {
  return Math.max(2, replicaCount - copies + 1);
}

/** Logs that have the same epoch at an offset agree up to it. Records below a log's start were deleted on purpose. */
export function contains(log: Extent, other: Extent): boolean {
  if (other.endOffset <= log.startOffset) return true;
  const [last] = other.epochs;
  if (last === undefined) return other.startOffset === other.endOffset && other.endOffset <= log.endOffset;
  return log.epochs.some(({ epoch, endOffset }) => epoch === last.epoch && endOffset >= last.endOffset);
}

/** Like {@link contains}, but also true if `other` ends before the epochs that `log` describes. */
function mayContain(log: Extent, other: Extent): boolean {
  const oldest = log.epochs[DESCRIBED_EPOCHS_MAX - 1];
  return contains(log, other) || (oldest !== undefined && lastEpoch(other) < oldest.epoch);
}

/** Whether `log` has other records in place of the last ones of `other`, and ends in a later epoch. */
export function supersedes(log: Extent, other: Extent): boolean {
  return lastEpoch(log) > lastEpoch(other) && !mayContain(log, other);
}

/** The part of a log that its replica knows to be committed. */
export function committedPart({ startOffset, highWatermark = 0, epochs }: ReplicaLog): Extent {
  // Only committed records are deleted, and their offsets must not be used again.
  if (highWatermark <= startOffset) return { startOffset, endOffset: startOffset, epochs: [] };
  const last = epochs.findLast(({ endOffset }) => endOffset >= highWatermark);
  if (last === undefined) return { startOffset: 0, endOffset: 0, epochs: [] };
  return { startOffset, endOffset: highWatermark, epochs: [{ epoch: last.epoch, endOffset: highWatermark }] };
}
