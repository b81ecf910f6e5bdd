import type { Failures } from '../core/engine.js';

/** What is known of a partition's messages behind its position: with that, whoever reads it next goes on where it was. */
export interface Progress {
  /** Offsets that are not delivered again: ranges that rise and do not overlap. */
  readonly finished: readonly OffsetRange[];
  /** Messages that were rejected and are to come again, by rising offset. */
  readonly retries: readonly PendingRetry[];
}

/** From one offset up to another, which is not part of it. */
export interface OffsetRange {
  readonly from: number;
  readonly until: number;
}

/** A message that waits for another attempt, or has it now. */
export interface PendingRetry {
  readonly offset: number;
  /** `Delivery.attempt` of the next one: 2 and up. */
  readonly attempt: number;
  /** When it is due, ms since 1970; in the past: at once. */
  readonly dueMs: number;
  /** See `Delivery.failures`. */
  readonly failures?: Failures;
}

/** What is known of messages that have not been read yet. They are asked for in the order of their offsets. */
export class ProgressCursor {
  #range = 0;
  #retry = 0;

  /** Nothing is known from there on. */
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

  /** Adds what is known from `offset` on. */
  addTo(progress: ProgressBuilder, offset: number): void {
    for (const { from, until } of this.known.finished) progress.finish(Math.max(from, offset), until);
    for (const retry of this.known.retries) if (retry.offset >= offset) progress.retries.push(retry);
  }
}

/** Puts a {@link Progress} together, in the order of the offsets. */
export class ProgressBuilder implements Progress {
  readonly finished: { from: number; until: number }[] = [];
  readonly retries: PendingRetry[] = [];

  /** An empty range, or one that ends before it begins, adds nothing. */
  finish(from: number, until: number): void {
    if (from >= until) return;
    const last = this.finished.at(-1);
    if (last?.until === from) last.until = until;
    else this.finished.push({ from, until });
  }
}
