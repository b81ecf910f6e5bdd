import { type Clock, invariant, type Offset } from '@trunkline/kernel';
import type { RecordBatch } from '@trunkline/kafka-records';
import type { LogConfig } from '../log.js';
import type { LogDependencies } from '../log-options.js';
import { Segment } from './segment.js';
import { type ReadRules, type SegmentSpan, verifiedBatches } from './segment-read.js';

const RELATIVE_OFFSET_MAX = 0x7fff_ffff;
export const WEEK_MS = 604_800_000;
/** Less than a day, so that a record is deleted within a day of its expiry despite clock skew and the check interval. */
const SHORT_SEGMENT_MS = 72_000_000;

/** A log's segments, oldest first. The last one is the active segment, so the chain is never empty. */
export class SegmentChain {
  #segments: Segment[];
  #sizeBytes = 0;

  constructor(
    private readonly deps: LogDependencies,
    private readonly dir: string,
    segments: readonly Segment[],
  ) {
    invariant(segments.length > 0, 'a log has a segment');
    this.#segments = [...segments];
    for (const { sizeBytes } of segments) this.#sizeBytes += sizeBytes;
  }

  /** Callers may iterate across awaits: removing old segments replaces the array, so its indexes stay valid. */
  get all(): readonly Segment[] {
    return this.#segments;
  }
  get active(): Segment {
    return this.#segments[this.#segments.length - 1]!;
  }
  get first(): Segment {
    return this.#segments[0]!;
  }
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Whether appending `batch` at offset `at` requires a new segment. */
  mustRoll(batch: RecordBatch, at: Offset, config: LogConfig): boolean {
    const { active } = this;
    if (active.sizeBytes === 0) return false;
    return (
      active.sizeBytes + batch.sizeBytes > config.segmentBytesMax ||
      active.indexBytes + 12 > config.indexBytesMax ||
      at + batch.lastOffsetDelta - active.baseOffset > RELATIVE_OFFSET_MAX ||
      ageMs(active, batch.maxTimestamp, this.deps.clock) > rollAfterMs(config)
    );
  }

  /**
   * Starts a new active segment at `at`, and returns the previous one. The new file is created only after the previous
   * one is trimmed, because recovery takes zeros before another segment for a torn tail or for damage.
   */
  roll(at: Offset, writer: { trim(segment: Segment): Promise<void> }): Segment {
    const before = this.active;
    before.padding.stop();
    const trimmed = before.isPadded ? writer.trim(before) : undefined;
    this.#segments.push(Segment.create(this.deps.disk, this.dir, at, this.deps.clock.nowMs(), trimmed));
    return before;
  }

  /** Reserves space for a batch in the active segment, and returns its byte position. */
  allocate(batch: RecordBatch, indexIntervalBytes: number): number {
    const { active } = this;
    const position = active.sizeBytes;
    active.indexBatch(batch, position, indexIntervalBytes);
    if (active.maxTimestamp < 0) active.modifiedAtMs = this.deps.clock.nowMs();
    active.sizeBytes += batch.sizeBytes;
    this.#sizeBytes += batch.sizeBytes;
    return position;
  }

  /** Returns the index of the segment that contains offset `at`. */
  indexFor(at: number): number {
    let low = 0;
    let high = this.#segments.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#segments[middle]!.baseOffset <= at) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, low - 1);
  }

  /** The base offset of the first unsealed segment. All earlier segments and their indexes are durable. */
  get sealedEnd(): Offset {
    const open = this.#segments.find(({ sealed }) => !sealed);
    return (open ?? this.active).baseOffset;
  }

  /**
   * Counts the sealed segments that end at or before `start`. An unsealed segment must be kept, because the producer
   * state at its end is not on disk yet and could not be rebuilt after a crash.
   */
  countBefore(start: number): number {
    let count = 0;
    while (count < this.#segments.length - 1 && this.#segments[count + 1]!.baseOffset <= start) {
      if (!this.#segments[count]!.sealed) break;
      count += 1;
    }
    return count;
  }

  /**
   * Detaches the oldest segments immediately, then removes their files. The new start offset must already be durable.
   */
  async removeFirst(count: number): Promise<void> {
    const removed = this.#segments.slice(0, count);
    this.#segments = this.#segments.slice(count);
    for (const segment of removed) this.#sizeBytes -= segment.sizeBytes;
    // A directory without any segment counts as damaged, so the last one must exist before the others are removed.
    if (count > 0 && this.#segments.length === 1) await this.active.syncName();
    for (const segment of removed) await segment.remove();
    if (removed.length > 0) await this.deps.disk.syncDir(this.dir);
  }

  /** Puts a compacted segment in place of the consecutive segments that it covers. The caller handles the files. */
  replace(sources: readonly Segment[], replacement: Segment): void {
    const first = this.#segments.indexOf(sources[0]!);
    invariant(first >= 0 && first + sources.length < this.#segments.length, 'compaction replaces sealed segments');
    this.#segments = this.#segments.toSpliced(first, sources.length, replacement);
    for (const source of sources) this.#sizeBytes -= source.sizeBytes;
    this.#sizeBytes += replacement.sizeBytes;
  }

  /** Removes the segments after index `last`, newest first, syncing each removal so that a crash leaves no gap. */
  async removeAfter(last: number): Promise<void> {
    while (this.#segments.length > last + 1) {
      const segment = this.#segments.pop()!;
      this.#sizeBytes -= segment.sizeBytes;
      await segment.remove();
      await this.deps.disk.syncDir(this.dir);
    }
  }

  /** Replaces all segments with a new one at `at`, which must not be below the end of the last segment. */
  async restartAt(at: Offset): Promise<void> {
    if (this.active.baseOffset !== at) {
      const next = Segment.create(this.deps.disk, this.dir, at, this.deps.clock.nowMs());
      await next.syncName();
      this.#segments.push(next);
    }
    await this.removeFirst(this.#segments.length - 1);
  }

  /** Durably truncates the active segment. */
  async truncateActive(position: number): Promise<void> {
    this.#sizeBytes -= this.active.sizeBytes - position;
    await this.active.truncate(position);
  }

  async close(): Promise<void> {
    for (const segment of this.#segments) await segment.close();
  }
}

/**
 * Retention deletes only entire segments, so a retention of up to a week shortens them. A queue's are half as long: its
 * followers delete up to the leader's start offset, which can be in the middle of one of their own segments.
 */
function rollAfterMs({ segmentMs, deletes, retentionMs, isQueue }: LogConfig): number {
  if (!deletes || retentionMs < 0 || retentionMs > WEEK_MS) return segmentMs;
  return Math.min(segmentMs, isQueue === true ? SHORT_SEGMENT_MS / 2 : SHORT_SEGMENT_MS);
}

/** Returns a segment's age by record timestamps, as in Kafka, or by the broker's clock if there are none. */
function ageMs({ firstTimestamp, createdAtMs }: Segment, timestampMs: number, clock: Clock): number {
  return firstTimestamp >= 0 && timestampMs >= 0 ? timestampMs - firstTimestamp : clock.nowMs() - createdAtMs;
}

/** Returns the position and end offset of a log that is truncated before the batch that contains `at`. */
export async function findTruncationPoint(
  span: SegmentSpan,
  at: number,
  rules: ReadRules,
): Promise<{ position: number; end: Offset }> {
  const { segment, endOffset } = span;
  // The preceding batch determines the new end. The batch that contains `at` is discarded, and may be damaged.
  const from = at - 1;
  if (from < segment.baseOffset) return { position: 0, end: segment.baseOffset };
  for await (const { batch, position } of verifiedBatches(span, from, rules)) {
    if (batch.nextOffset > at) return { position, end: batch.baseOffset };
    return { position: position + batch.sizeBytes, end: batch.nextOffset };
  }
  return { position: segment.sizeBytes, end: endOffset as Offset };
}
