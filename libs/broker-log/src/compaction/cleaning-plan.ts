import type { CleanerCheckpoint } from './cleaner-checkpoint.js';
import type { LogConfig } from '../log.js';
import type { Segment } from '../segment/segment.js';

/** A merged segment lets a record outlive `retention.ms` by at most this fraction of it. */
const RETENTION_SLACK = 0.1;

/** The compaction settings of a log. */
export type CompactionPolicy = Required<
  Pick<LogConfig, 'compacts' | 'deleteRetentionMs' | 'minCompactionLagMs' | 'maxCompactionLagMs' | 'minCleanableRatio'>
>;

/** Fills in Kafka's defaults. */
export function policyOf(config: LogConfig): CompactionPolicy {
  const { compacts, deleteRetentionMs = 86_400_000, minCleanableRatio = 0.5 } = config;
  const { minCompactionLagMs = 0, maxCompactionLagMs = Number.MAX_SAFE_INTEGER } = config;
  return { compacts, deleteRetentionMs, minCompactionLagMs, maxCompactionLagMs, minCleanableRatio };
}

/** The state of a log that decides whether it is cleaned. */
export interface PlanInput {
  /** From the segment that contains the start offset to the active one. */
  readonly segments: readonly Segment[];
  readonly startOffset: number;
  /** Everything below this offset is durable, committed and not part of an open transaction. */
  readonly stableEnd: number;
  readonly checkpoint: CleanerCheckpoint | undefined;
  readonly policy: CompactionPolicy;
  /** Whether tombstones and markers may be removed. */
  readonly mayExpire: boolean;
  readonly nowMs: number;
}

/** The part of a log that can be cleaned now. */
export interface CleaningPlan {
  /** Consecutive sealed segments from the start of the log, and the offset after them. */
  readonly segments: readonly Segment[];
  readonly endOffset: number;
  /** The first offset that has not been cleaned yet. */
  readonly dirtyOffset: number;
  readonly dirtyRatio: number;
  /** The time by which the oldest dirty record has exceeded `max.compaction.lag.ms`, or 0. */
  readonly overdueMs: number;
  readonly isDue: boolean;
}

/** Returns what a cleaning would cover, or undefined if nothing can be cleaned. */
export function planCleaning(input: PlanInput): CleaningPlan | undefined {
  const { segments, checkpoint, policy, nowMs } = input;
  const dirtyOffset = Math.max(input.startOffset, checkpoint?.cleanOffset ?? 0);
  let [count, totalBytes, dirtyBytes, overdueMs] = [0, 0, 0, 0];
  for (; count < segments.length - 1; count++) {
    const segment = segments[count]!;
    const end = segments[count + 1]!.baseOffset;
    if (!segment.sealed || end > input.stableEnd) break;
    if (end > dirtyOffset) {
      const newestMs = newestRecordMs(segment, segments[count + 1]!, nowMs);
      if (policy.minCompactionLagMs > 0 && nowMs - newestMs < policy.minCompactionLagMs) break;
      dirtyBytes += segment.sizeBytes;
      overdueMs = Math.max(overdueMs, nowMs - firstRecordMs(segment) - policy.maxCompactionLagMs);
    }
    totalBytes += segment.sizeBytes;
  }
  const endOffset = segments[count]!.baseOffset;
  if (count === 0 || endOffset < dirtyOffset) return undefined;
  const dirtyRatio = dirtyBytes / totalBytes;
  const horizonMs = checkpoint?.deleteHorizonMs ?? -1;
  const hasExpired = input.mayExpire && horizonMs >= 0 && horizonMs <= nowMs;
  const isDue = dirtyRatio > policy.minCleanableRatio || overdueMs > 0 || hasExpired;
  return { segments: segments.slice(0, count), endOffset, dirtyOffset, dirtyRatio, overdueMs, isDue };
}

/** Whether the active segment must be rolled so that its records can be cleaned, even if nothing is appended. */
export function isRollDue(active: Segment, config: LogConfig, nowMs: number): boolean {
  if (active.sizeBytes === 0) return false;
  const firstMs = firstRecordMs(active);
  if (nowMs - firstMs > policyOf(config).maxCompactionLagMs) return true;
  return nowMs - Math.max(firstMs, active.createdAtMs) > config.segmentMs;
}

/**
 * Whether retention allows two segments to be merged. A segment expires with its newest record, so a segment that kept
 * absorbing newer ones would never expire.
 */
export function expireTogether(first: Segment, second: Segment, { deletes, retentionMs }: LogConfig): boolean {
  if (!deletes || retentionMs < 0) return true;
  const periodOf = ({ maxTimestamp, modifiedAtMs }: Segment): number =>
    Math.floor((maxTimestamp >= 0 ? maxTimestamp : modifiedAtMs) / Math.max(1, retentionMs * RETENTION_SLACK));
  return periodOf(first) === periodOf(second);
}

/** A record dated in the future would hold back the rest of the log, so it counts from when its segment was rolled. */
function newestRecordMs({ maxTimestamp, modifiedAtMs }: Segment, next: Segment, nowMs: number): number {
  if (maxTimestamp > nowMs) return next.createdAtMs;
  return maxTimestamp >= 0 ? maxTimestamp : modifiedAtMs;
}

function firstRecordMs({ firstTimestamp, createdAtMs }: Segment): number {
  return firstTimestamp >= 0 ? firstTimestamp : createdAtMs;
}
