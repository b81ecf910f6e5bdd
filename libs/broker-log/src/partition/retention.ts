import type { Log, LogConfig } from '../log.js';
import type { Segment } from '../segment/segment.js';
import type { SegmentChain } from '../segment/segment-chain.js';

/**
 * Returns how many of the oldest segments can be deleted, because of their age, the log's size or the start offset. As
 * in Kafka, age is based on record timestamps, so records dated years ago are deleted at the next check.
 *
 * Records from `deletableEnd` on are kept, because they are not yet durable or replicated. An unsealed segment is kept
 * too: until the snapshot at its end is written, a crash would lose the producer state.
 */
export function segmentsToDelete(
  segments: readonly Segment[],
  config: LogConfig,
  nowMs: number,
  startOffset: number,
  deletableEnd: number,
): number {
  let count = 0;
  let sizeBytes = segments.reduce((sum, segment) => sum + segment.sizeBytes, 0);
  for (const [index, segment] of segments.entries()) {
    const end = segments[index + 1]?.baseOffset;
    if ((end ?? Number.POSITIVE_INFINITY) > deletableEnd || !segment.sealed) break;
    const before = end !== undefined && end <= startOffset;
    const tooOld =
      config.deletes && config.retentionMs >= 0 && nowMs - retentionTimestampOf(segment) > config.retentionMs;
    const overSize =
      config.deletes && config.retentionBytes >= 0 && sizeBytes - segment.sizeBytes >= config.retentionBytes;
    if (!before && !tooOld && !overSize) break;
    sizeBytes -= segment.sizeBytes;
    count += 1;
  }
  return count;
}

/**
 * Reports the first `count` segments of a queue to its listener, except those below the start offset. Returns the number
 * of the latter, which are the only ones that retention may delete.
 */
export function reportExpired(chain: SegmentChain, count: number, log: Pick<Log, 'startOffset' | 'onExpired'>): number {
  const { all } = chain;
  const released = Math.min(count, chain.countBefore(log.startOffset));
  const expired = all.slice(0, count).map(({ sizeBytes }, at) => ({ sizeBytes, endOffset: all[at + 1]!.baseOffset }));
  if (count > released) log.onExpired?.(expired.slice(released));
  return released;
}

/** Whether the active segment has expired. The log then rolls, so that retention can delete it. */
export function activeHasExpired(active: Segment, config: LogConfig, nowMs: number): boolean {
  return (
    config.deletes &&
    config.retentionMs >= 0 &&
    active.sizeBytes > 0 &&
    nowMs - retentionTimestampOf(active) > config.retentionMs
  );
}

function retentionTimestampOf({ maxTimestamp, modifiedAtMs }: Segment): number {
  return maxTimestamp >= 0 ? maxTimestamp : modifiedAtMs;
}
