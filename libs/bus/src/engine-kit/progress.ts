import type { Failures } from '../core/engine.js';

/** The state of a partition's messages after its position. It lets the next owner continue where this one stopped. */
export interface Progress {
  /** Offsets that are not redelivered, as ascending, non-overlapping ranges. */
  readonly finished: readonly OffsetRange[];
  /** Rejected messages that will be redelivered, in offset order. */
  readonly retries: readonly PendingRetry[];
}

/** The offsets from `from` up to, but not including, `until`. */
export interface OffsetRange {
  readonly from: number;
  readonly until: number;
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

/**
 * Looks up the inherited progress of messages that have not been read yet. Offsets must be queried in ascending order.
 */
export class ProgressCursor {
  #range = 0;
  #retry = 0;

  /** The progress says nothing about this offset and later ones. */
  readonly end: number;

  constructor(readonly known: Progress) {
    const { finished, retries } = known;
    this.end = Math.max(finished.at(-1)?.until ?? 0, (retries.at(-1)?.offset ?? -1) + 1);
  }

  isFinished(offset: number): boolean {
    const { finished } = this.known;
    while ((finished[this.#range]?.until ?? Infinity) <= offset) this.#range += 1;
    return (finished[this.#range]?.from ?? Infinity) <= offset;
  }

  retryOf(offset: number): PendingRetry | undefined {
    const { retries } = this.known;
    while ((retries[this.#retry]?.offset ?? Infinity) < offset) this.#retry += 1;
    const retry = retries[this.#retry];
    return retry?.offset === offset ? retry : undefined;
  }

  /** Copies the progress from `offset` on. */
  addTo(progress: ProgressBuilder, offset: number): void {
    for (const { from, until } of this.known.finished) progress.finish(Math.max(from, offset), until);
    for (const retry of this.known.retries) if (retry.offset >= offset) progress.retries.push(retry);
  }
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
