import type { OffsetRange, SharePartition } from './share-partition.js';

/** The offsets of one batch in the log. */
export interface BatchSpan {
  readonly baseOffset: number;
  readonly lastOffset: number;
}

/** How many records one fetch wants. */
export interface AcquireLimits {
  readonly recordsMax: number;
  /** Whether `recordsMax` is exact (`record_limit`). Otherwise the last batch is completed (`batch_optimized`). */
  readonly isExact: boolean;
  /** In `batch_optimized` mode, a range ends with the log batch in which it reaches this many records. */
  readonly batchSize: number;
}

/** The policy that decides which available records a fetch gets. It only reads the partition. */
export interface RecordSelector<Batch extends BatchSpan = BatchSpan> {
  /** The offset from which the log should be read, or undefined if nothing may be delivered now. */
  nextOffset(partition: SharePartition): number | undefined;
  /** Chooses available offsets of `batches`, in ascending order. Each range has its delivery count so far. */
  select(partition: SharePartition, batches: readonly Batch[], limits: AcquireLimits): readonly OffsetRange[];
}

/** Completing a batch may exceed `recordLocksMax`, but not this, which bounds the state of a partition. */
const WINDOW_MAX = 20_000;

/** Kafka's policy: the lowest available offsets first, within `recordLocksMax` of the start offset. */
export const offsetOrderSelector: RecordSelector = {
  nextOffset(partition) {
    const { first } = partition.nextAvailable();
    return first < windowEnd(partition) ? first : undefined;
  },

  select(partition, batches, { recordsMax, isExact, batchSize }) {
    const ranges: OffsetRange[] = [];
    const end = windowEnd(partition);
    let left = recordsMax;
    for (const { baseOffset, lastOffset } of batches) {
      if (left <= 0 || baseOffset >= end) break;
      const limit = Math.min(lastOffset, (isExact ? end : Math.max(end, partition.startOffset + WINDOW_MAX)) - 1);
      for (let free = partition.nextAvailable(baseOffset); free.first <= limit;) {
        const { first, deliveryCount } = free;
        const last = Math.min(free.last, limit, isExact ? first + left - 1 : Infinity);
        const throttled = throttledCount(
          lastOffset - baseOffset + 1,
          deliveryCount,
          partition.config.deliveryCountLimit,
        );
        if (throttled !== undefined) {
          return ranges.length > 0 ? ranges : [{ first, last: Math.min(last, first + throttled - 1), deliveryCount }];
        }
        append(ranges, { first, last, deliveryCount }, isExact ? Infinity : batchSize);
        left -= last - first + 1;
        if (isExact && left <= 0) break;
        free = partition.nextAvailable(last + 1);
      }
    }
    return ranges;
  },
};

/** Records that were delivered before stay deliverable, even if a whole batch or a new config exceeded the window. */
function windowEnd({ startOffset, config, runs }: SharePartition): number {
  const lastDelivered = runs.findLast(({ deliveryCount }) => deliveryCount > 0);
  return Math.max(startOffset + config.recordLocksMax, (lastDelivered?.last ?? -1) + 1);
}

/**
 * Records that have used half of their deliveries are delivered apart from others, in ever smaller sets, and alone the
 * last time. One record that crashes its consumer then does not take its neighbours to the delivery limit.
 */
function throttledCount(batchLength: number, deliveryCount: number, deliveryCountLimit: number): number | undefined {
  const threshold = Math.max(2, Math.ceil(deliveryCountLimit / 2));
  if (deliveryCount < threshold) return undefined;
  if (deliveryCount >= deliveryCountLimit - 1) return 1;
  return Math.max(1, Math.floor(batchLength / 2 ** (deliveryCount - threshold + 1)));
}

function append(ranges: OffsetRange[], range: OffsetRange, sizeMax: number): void {
  const previous = ranges.at(-1);
  const continues =
    previous !== undefined &&
    previous.last + 1 === range.first &&
    previous.deliveryCount === range.deliveryCount &&
    range.first - previous.first < sizeMax;
  if (continues) ranges[ranges.length - 1] = { ...range, first: previous.first };
  else ranges.push(range);
}
