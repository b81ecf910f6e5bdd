import { type OffsetRanges, appendRange } from '@trunkline/kafka-protocol';

/** The states of a record in a share partition, with Kafka's codes. `acquired` is never stored. */
export const DELIVERY_STATE = { available: 0, acquired: 1, acknowledged: 2, archived: 4 } as const;
export type DeliveryState = (typeof DELIVERY_STATE)[keyof typeof DELIVERY_STATE];

/** The stored state of consecutive offsets. An offset that is in no batch is available and was never delivered. */
export interface StateBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly deliveryState: number;
  readonly deliveryCount: number;
}

/** The durable progress of a share partition, or a change to it. */
export interface ShareProgress {
  /** Every record before this offset is finished. -1 if the group has no position yet. */
  readonly startOffset: number;
  /** The number of finished offsets from `startOffset` on; -1 if unknown. */
  readonly deliveryCompleteCount: number;
  /** In offset order, without overlaps. */
  readonly stateBatches: readonly StateBatch[];
}

/** The limit of `deliveryCompleteCount`, which a large compacted gap can reach. */
export const INT32_MAX = 2_147_483_647;

/** Whether a record in this state is never delivered again. */
export function isFinished(state: number): boolean {
  return state >= DELIVERY_STATE.acknowledged;
}

/** The `deliveryCompleteCount` of these batches. */
export function countFinished(batches: readonly StateBatch[]): number {
  const finished = batches.filter(({ deliveryState }) => isFinished(deliveryState));
  const count = finished.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0);
  return Math.min(count, INT32_MAX);
}

/** The offsets that are never delivered again. */
export function finishedRanges(batches: readonly StateBatch[]): OffsetRanges {
  const ranges: number[] = [];
  for (const { firstOffset, lastOffset, deliveryState } of batches) {
    if (isFinished(deliveryState)) appendRange(ranges, firstOffset, lastOffset + 1);
  }
  return ranges;
}

/** The reverse of {@link finishedRanges}. */
export function acknowledgedBatches(ranges: OffsetRanges): StateBatch[] {
  return Array.from({ length: ranges.length / 2 }, (_, at) => ({
    firstOffset: ranges[2 * at]!,
    lastOffset: ranges[2 * at + 1]! - 1,
    deliveryState: DELIVERY_STATE.acknowledged,
    deliveryCount: 1,
  }));
}

/** Forgets the progress from `endOffset` on. */
export function progressBefore(progress: ShareProgress, endOffset: number): ShareProgress {
  const stateBatches = progress.stateBatches
    .filter(({ firstOffset }) => firstOffset < endOffset)
    .map((batch) => ({ ...batch, lastOffset: Math.min(batch.lastOffset, endOffset - 1) }));
  const startOffset = Math.min(progress.startOffset, endOffset);
  return { startOffset, deliveryCompleteCount: countFinished(stateBatches), stateBatches };
}

/** Whether the batches are well-formed, in offset order and without overlaps. */
export function areValidBatches(batches: readonly StateBatch[]): boolean {
  let next = 0;
  for (const { firstOffset, lastOffset, deliveryState, deliveryCount } of batches) {
    if (firstOffset < next || lastOffset < firstOffset || !Number.isSafeInteger(lastOffset)) return false;
    if (deliveryCount < 0 || !STORED_STATES.has(deliveryState)) return false;
    next = lastOffset + 1;
  }
  return true;
}

const STORED_STATES: ReadonlySet<number> = new Set([
  DELIVERY_STATE.available,
  DELIVERY_STATE.acknowledged,
  DELIVERY_STATE.archived,
]);

/**
 * Combines two lists of batches, and drops the offsets before `startOffset`.
 *
 * Where they overlap, the more advanced state wins. The result is therefore the same if a write is repeated, or if it
 * arrives after a later one.
 */
export function mergeBatches(
  left: readonly StateBatch[],
  right: readonly StateBatch[],
  startOffset: number,
): StateBatch[] {
  const merged: StateBatch[] = [];
  let [leftAt, rightAt, offset] = [0, 0, startOffset];
  for (;;) {
    while (leftAt < left.length && left[leftAt]!.lastOffset < offset) leftAt++;
    while (rightAt < right.length && right[rightAt]!.lastOffset < offset) rightAt++;
    const [one, other] = [left[leftAt], right[rightAt]];
    if (one === undefined && other === undefined) return merged;
    const next = Math.min(boundaryAfter(one, offset), boundaryAfter(other, offset));
    const winner = moreAdvanced(covering(one, offset), covering(other, offset));
    if (winner !== undefined) append(merged, { ...winner, firstOffset: offset, lastOffset: next - 1 });
    offset = next;
  }
}

function boundaryAfter(batch: StateBatch | undefined, offset: number): number {
  if (batch === undefined) return Infinity;
  return batch.firstOffset > offset ? batch.firstOffset : batch.lastOffset + 1;
}

function covering(batch: StateBatch | undefined, offset: number): StateBatch | undefined {
  return batch !== undefined && batch.firstOffset <= offset ? batch : undefined;
}

function moreAdvanced(one: StateBatch | undefined, other: StateBatch | undefined): StateBatch | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return (one.deliveryState - other.deliveryState || one.deliveryCount - other.deliveryCount) >= 0 ? one : other;
}

function append(batches: StateBatch[], batch: StateBatch): void {
  const last = batches.at(-1);
  const continues =
    last !== undefined &&
    last.lastOffset + 1 === batch.firstOffset &&
    last.deliveryState === batch.deliveryState &&
    last.deliveryCount === batch.deliveryCount;
  if (continues) batches[batches.length - 1] = { ...last, lastOffset: batch.lastOffset };
  else batches.push(batch);
}
