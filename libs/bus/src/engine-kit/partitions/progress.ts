import type { Failures } from '../../core/engine.js';
import type { OffsetRange, ProgressSummary } from '../../core/port/finished-messages.js';

export type { OffsetRange, ProgressSummary, UnfinishedMessage } from '../../core/port/finished-messages.js';

/** The state of a partition's messages after its position. It lets the next owner continue where this one stopped. */
export interface Progress {
  /** Offsets that are not redelivered, as ascending, non-overlapping ranges. */
  readonly finished: readonly OffsetRange[];
  /** Rejected messages that will be redelivered, in offset order. */
  readonly retries: readonly PendingRetry[];
  /** Set if the ranges are many. `finished` may then end early, and a message is finished if either says so. */
  readonly summary?: ProgressSummary;
  /**
   * Set while the engine completes the progress before this offset from a read-only record that is larger than a commit.
   * A message there starts only if a commit can then say that it has finished.
   */
  readonly importedUntil?: number;
}

/** A message that is waiting for a retry, or is being retried. */
export interface PendingRetry {
  readonly offset: number;
  /** The `Delivery.attempt` of the retry: 2 or more. */
  readonly attempt: number;
  /** When it is due, in milliseconds since the epoch. A time in the past means immediately. */
  readonly dueMs: number;
  /** See `Delivery.failures`. */
  readonly failures?: Failures;
}

/** Builds a {@link Progress} in offset order. */
export class ProgressBuilder implements Progress {
  readonly finished: { from: number; until: number }[] = [];
  readonly retries: PendingRetry[] = [];

  /** An empty or inverted range is ignored. */
  finish(from: number, until: number): void {
    if (from >= until) return;
    const last = this.finished.at(-1);
    if (last?.until === from) last.until = until;
    else this.finished.push({ from, until });
  }
}

/** Whether `finished` ends early, so that the summary must be stored too. */
export function needsSummary({ finished, summary }: Progress): boolean {
  return summary !== undefined && (finished.at(-1)?.until ?? 0) < summary.until;
}

interface StoredPosition {
  readonly position: number;
  readonly progress: Progress;
}

/** What a group stores after a move to `target`. See `GroupMove`. */
export function movedPosition(
  { position, progress }: StoredPosition,
  target: number,
  skipsUnfinished: boolean,
): StoredPosition {
  if (skipsUnfinished || target <= position) return { position: target, progress: { finished: [], retries: [] } };
  const isBefore = ({ offset }: { readonly offset: number }): boolean => offset < target;
  const listed = new ProgressBuilder();
  for (const { from, until } of progress.finished) listed.finish(from, Math.min(until, target));
  const summary = progress.summary && {
    until: Math.min(progress.summary.until, target),
    unfinished: progress.summary.unfinished.filter(isBefore),
    finishedCount: Math.max(0, progress.summary.finishedCount - Math.max(0, progress.summary.until - target)),
  };
  const retries = progress.retries.filter(isBefore);
  return { position, progress: { finished: listed.finished, retries, ...(summary && { summary }) } };
}
