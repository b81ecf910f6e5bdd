import type { HistoryPoint } from '../core/engine.js';

/** Knows when all that a subscription of mode `history` was to deliver is finished. Shared by engines with partitions. */
export class HistoryWatch {
  readonly #ends = new Map<string, number>();

  /** `finished` is called once, inside `moved` or `begin`. */
  constructor(readonly finished: () => void) {}

  /** A partition is over when its position is at `endOffset`. All of them are named before `begin`. */
  expect(channel: string, partition: number, endOffset: number): void {
    this.#ends.set(`${channel}/${partition}`, endOffset);
  }

  /** The offset before which a partition ends; undefined when it is over, or no part of this. */
  endOf(channel: string, partition: number): number | undefined {
    return this.#ends.get(`${channel}/${partition}`);
  }

  begin(): void {
    if (this.#ends.size === 0) this.finished();
  }

  /** Everything below `position` is finished. */
  moved(channel: string, partition: number, position: number): void {
    const end = this.endOf(channel, partition);
    if (end === undefined || position < end) return;
    this.#ends.delete(`${channel}/${partition}`);
    if (this.#ends.size === 0) this.finished();
  }
}

/** A point as an offset between the two ends of a partition; `offsetAt` finds the first message at or after a time. */
export function historyOffset(
  point: HistoryPoint | undefined,
  missing: number,
  { start, end }: { readonly start: number; readonly end: number },
  offsetAt: (timeMs: number) => number | undefined,
): number {
  if (point === undefined) return missing;
  const wanted = 'offset' in point ? point.offset : (offsetAt(point.timeMs) ?? end);
  return Math.min(Math.max(wanted, start), end);
}
