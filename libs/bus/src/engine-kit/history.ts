import type { HistoryPoint, PartitionRange, TimeRange } from '../core/engine.js';
import type { AssignedPartition } from './partitions/dispatcher.js';

/** Detects when a `history` subscription has finished all its messages. For engines with partitions. */
export class HistoryWatch {
  readonly #ends = new Map<string, number>();
  #hasBegun = false;

  /** `finished` is called once, inside `moved` or `begin`. */
  constructor(readonly finished: () => void) {}

  /** Whether messages may remain. */
  get isUnfinished(): boolean {
    return !this.#hasBegun || this.#ends.size > 0;
  }

  /** Adds a partition, which is finished when its position reaches `endOffset`. Add all partitions before `begin`. */
  expect(channel: string, partition: number, endOffset: number): void {
    this.#ends.set(`${channel}/${partition}`, endOffset);
  }

  /** The exclusive end offset of a partition. Undefined if it is finished or was never added. */
  endOf(channel: string, partition: number): number | undefined {
    return this.#ends.get(`${channel}/${partition}`);
  }

  /** Sets the end of a partition that was added with an end of Infinity. See `HistoryMode.catchUp`. */
  reachedEnd(
    { channel, partition, position }: Pick<AssignedPartition, 'channel' | 'partition' | 'position'>,
    endOffset: number,
  ): void {
    if (this.endOf(channel, partition) !== Infinity) return;
    this.expect(channel, partition, endOffset);
    this.moved(channel, partition, position);
  }

  begin(): void {
    this.#hasBegun = true;
    if (this.#ends.size === 0) this.finished();
  }

  /** Reports that every message before `position` is finished. */
  moved(channel: string, partition: number, position: number): void {
    const end = this.endOf(channel, partition);
    if (end === undefined || position < end) return;
    this.#ends.delete(`${channel}/${partition}`);
    if (this.#ends.size === 0) this.finished();
  }
}

/** Converts a point to an offset within the partition. `offsetAt` finds the first message at or after a time. */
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

/** Narrows the range of a whole partition to a time range. `offsetAt` finds the first message at or after a time. */
export async function rangeBetween(
  whole: PartitionRange,
  { sinceMs, untilMs }: TimeRange,
  offsetAt: (timeMs: number) => number | undefined | Promise<number | undefined>,
): Promise<PartitionRange> {
  const find = async (timeMs: number | undefined, missing: number): Promise<number> =>
    timeMs === undefined ? missing : Math.min(Math.max((await offsetAt(timeMs)) ?? whole.end, whole.start), whole.end);
  const [start, end] = await Promise.all([find(sinceMs, whole.start), find(untilMs, whole.end)]);
  return { partition: whole.partition, start: Math.min(start, end), end };
}
