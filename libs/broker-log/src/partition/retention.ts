import type { Log, LogConfig } from '../log.js';
import type { Segment } from '../segment/segment.js';
import { type SegmentChain, WEEK_MS } from '../segment/segment-chain.js';

/** An overdue segment forces a copy of its queue's backlog. A short retention must not repeat that above this rate. */
const FORCED_BYTES_PER_MS = 1_000;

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
    const tooOld = hasExpired(segment, config, nowMs);
    const overSize =
      config.deletes && config.retentionBytes >= 0 && sizeBytes - segment.sizeBytes >= config.retentionBytes;
    if (!before && !tooOld && !overSize) break;
    sizeBytes -= segment.sizeBytes;
    count += 1;
  }
  return count;
}

type QueueLog = Pick<Log, 'startOffset' | 'onExpired'> & { readonly config: LogConfig };

/**
 * Reports the first `count` segments of a queue to its listener, except those below the start offset. Returns the number
 * of the latter, which are the only ones that retention may delete.
 */
export function reportExpired(chain: SegmentChain, count: number, log: QueueLog, nowMs: number): number {
  const { all } = chain;
  const released = Math.min(count, chain.countBefore(log.startOffset));
  const graceMs = Math.max(log.config.retentionMs, Math.min(WEEK_MS, chain.sizeBytes / FORCED_BYTES_PER_MS));
  const expired = all.slice(0, count).map((segment, at) => ({
    sizeBytes: segment.sizeBytes,
    endOffset: all[at + 1]!.baseOffset,
    isOverdue: hasExpired(segment, log.config, nowMs - graceMs),
  }));
  log.onExpired?.(expired.slice(released));
  return released;
}

/** Whether the newest record of a segment is older than the retention time. */
export function hasExpired({ maxTimestamp, modifiedAtMs }: Segment, config: LogConfig, nowMs: number): boolean {
  const newestMs = maxTimestamp >= 0 ? maxTimestamp : modifiedAtMs;
  return config.deletes && config.retentionMs >= 0 && nowMs - newestMs > config.retentionMs;
}
