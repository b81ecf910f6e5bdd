import type { Watermarks } from '@trunkline/kafka-client';

/** By default a broker aborts every transaction within 15 minutes (`transaction.max.timeout.ms`). */
const MAX_OPEN_MS = 960_000;

/** Detects a partition whose readers are blocked, because a transaction stays open at its last stable offset. */
export class StableOffsetWatch {
  #offset = -1;
  #sinceMs = 0;

  /** Returns why the partition is blocked, if it is. The time counts from the first call that saw the transaction. */
  check(
    name: string,
    marks: Pick<Watermarks, 'highWatermark' | 'lastStableOffset'> | undefined,
    nowMs: number,
  ): string | undefined {
    const offset = marks !== undefined && marks.lastStableOffset < marks.highWatermark ? marks.lastStableOffset : -1;
    if (offset !== this.#offset) [this.#offset, this.#sinceMs] = [offset, nowMs];
    if (offset < 0 || nowMs - this.#sinceMs < MAX_OPEN_MS) return undefined;
    const advice = 'run "trunkline transactions find-hanging"';
    return `${name} is blocked at offset ${offset} by a transaction that has been open for over 15 minutes; ${advice}`;
  }
}
