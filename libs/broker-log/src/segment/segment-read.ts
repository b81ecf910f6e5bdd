import { type Crc32c, EMPTY_BYTES, type Offset } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, batchesIn, batchNextOffsetAt, batchSizeAt, RecordBatch } from '@trunkline/kafka-records';
import { headerError, SegmentDamage } from './batch-check.js';
import type { EpochBounds, EpochCache } from '../partition/epoch-cache.js';
import type { LogRead } from '../log.js';
import type { IndexEntry } from './offset-index.js';
import type { Segment } from './segment.js';

/** The limit on one disk read, unless a single batch is larger. A fetch that wants more has to read again. */
const READ_BYTES_MAX = 8 * 1024 * 1024;
const READ_CHUNK_BYTES = 256 * 1024;

export interface ReadRange {
  readonly from: number;
  readonly until: number;
  readonly bytesMax: number;
  readonly atLeastOne: boolean;
}

/** How the segments of one log are read and checked. */
export interface ReadRules {
  readonly crc32c: Crc32c;
  readonly epochs: EpochCache;
  readonly indexIntervalBytes: number;
  /** Called if a read succeeds although an index entry is wrong. */
  readonly onIndexDamage?: (damage: SegmentDamage) => void;
}

/** A segment, and the offset up to which its file must hold batches. */
export interface SegmentSpan {
  readonly segment: Segment;
  readonly endOffset: number;
}

/** Verified batches that start at byte `position` of their segment. */
export interface SegmentRead {
  readonly position: number;
  readonly chunk: Uint8Array;
  readonly nextOffset: number;
}

/** The segment at `index`, in a log whose files end at `logEnd`. */
export function spanAt(segments: readonly Segment[], index: number, logEnd: number): SegmentSpan {
  return { segment: segments[index]!, endOffset: Math.min(segments[index + 1]?.baseOffset ?? logEnd, logEnd) };
}

/**
 * Reads complete, verified batches from a segment's file (see `Log.read`). The range must start before the end of the
 * span. The result ends before a damaged batch, and a read that starts at one rejects with {@link SegmentDamage}.
 */
export async function readSegment(span: SegmentSpan, range: ReadRange, rules: ReadRules): Promise<SegmentRead> {
  const index = await span.segment.offsets();
  const entry = index.entryFor(range.from);
  try {
    return await new SegmentCursor(span, range, rules, entry, false).read();
  } catch (reason) {
    if (!(reason instanceof SegmentDamage)) throw reason;
    // The cause may be earlier than the symptom: a skipped batch, or the index entry, which has no checksum.
    const suspectsIndex = entry.position > 0 && reason.position === entry.position;
    const start = suspectsIndex ? index.entryFor(entry.offset - 1) : entry;
    const found = await new SegmentCursor(span, range, rules, start, true).read();
    if (suspectsIndex) {
      const problem = 'the entry does not point to its batch; remove this file and restart the broker to rebuild it';
      rules.onIndexDamage?.(new SegmentDamage(span.segment.indexPath, index.byteOf(entry), entry.offset, problem));
    }
    return found;
  }
}

/** The verified batches of a segment, from the one that holds `from`. Throws {@link SegmentDamage} at a damaged one. */
export async function* verifiedBatches(
  span: SegmentSpan,
  from: number,
  rules: ReadRules,
): AsyncGenerator<{ readonly batch: RecordBatch; readonly position: number }> {
  for (let at = Math.max(from, span.segment.baseOffset); at < span.endOffset;) {
    const range = { from: at, until: span.endOffset, bytesMax: READ_CHUNK_BYTES, atLeastOne: true };
    const found = await readSegment(span, range, rules);
    let { position } = found;
    for (const batch of batchesIn(found.chunk)) {
      yield { batch, position };
      position += batch.sizeBytes;
    }
    at = found.nextOffset;
  }
}

export function emptyRead(from: number): LogRead {
  return { chunks: [], sizeBytes: 0, nextOffset: from as Offset };
}

/** One pass from an index entry to the batches of a range. It usually takes one read of the disk. */
class SegmentCursor {
  /** The position of the next batch, and its expected offset. */
  #position: number;
  #offset: number;
  #epochBounds: EpochBounds | undefined;

  constructor(
    private readonly span: SegmentSpan,
    private readonly range: ReadRange,
    private readonly rules: ReadRules,
    start: IndexEntry,
    private readonly verifiesSkipped: boolean,
  ) {
    this.#position = start.position;
    this.#offset = start.offset;
  }

  async read(): Promise<SegmentRead> {
    const { segment } = this.span;
    const wanted = Math.min(this.range.bytesMax + this.rules.indexIntervalBytes, READ_BYTES_MAX);
    for (let needed = BATCH_HEADER_BYTES; ;) {
      const left = Math.max(0, segment.sizeBytes - this.#position);
      const bytes = await segment.readAt(this.#position, Math.min(left, Math.max(needed, wanted)));
      if (bytes.byteLength < needed) throw this.#damage(`the file ends before offset ${this.span.endOffset}`);
      const found = this.#take(bytes);
      if (typeof found !== 'number') return found;
      needed = found;
      if (needed > READ_BYTES_MAX) await this.#checkLargeBatch(needed);
    }
  }

  /** Returns the batches of the range in `bytes`, or the number of bytes to read at the new position to find one. */
  #take(bytes: Uint8Array): SegmentRead | number {
    const { from, bytesMax, atLeastOne } = this.range;
    const until = Math.min(this.range.until, this.span.endOffset);
    const origin = this.#position;
    let first = -1;
    while (this.#offset < until) {
      const at = this.#position - origin;
      const left = bytes.byteLength - at;
      const isFirst = first < 0;
      if (left < BATCH_HEADER_BYTES) {
        if (isFirst) return BATCH_HEADER_BYTES;
        break;
      }
      let error = this.#headerError(bytes, at);
      const size = batchSizeAt(bytes, at);
      const next = batchNextOffsetAt(bytes, at);
      const isSkipped = next <= from;
      if (error === undefined && (!isSkipped || this.verifiesSkipped)) {
        const fits = isSkipped || (isFirst ? atLeastOne || size <= bytesMax : at - first + size <= bytesMax);
        if (!fits) break;
        if (size > left) {
          if (isFirst) return size;
          break;
        }
        error = this.#contentError(bytes, at);
      }
      if (error !== undefined) {
        if (isFirst) throw this.#damage(error);
        break;
      }
      if (isFirst && !isSkipped) first = at;
      this.#position += size;
      this.#offset = next;
    }
    if (first < 0) return { position: this.#position, chunk: EMPTY_BYTES, nextOffset: from };
    return {
      position: origin + first,
      chunk: bytes.subarray(first, this.#position - origin),
      nextOffset: this.#offset,
    };
  }

  #headerError(bytes: Uint8Array, at: number): string | undefined {
    return headerError(bytes, at, {
      offset: this.#offset,
      bytesLeft: this.span.segment.sizeBytes - this.#position,
      endOffset: this.span.endOffset,
    });
  }

  #contentError(bytes: Uint8Array, at: number): string | undefined {
    const batch = RecordBatch.parse(bytes, at);
    if (!batch.checksumHolds(this.rules.crc32c)) {
      return `checksum mismatch in the batch at offset ${batch.baseOffset}`;
    }
    const { baseOffset, leaderEpoch } = batch;
    if (this.#epochBounds === undefined || baseOffset >= this.#epochBounds.until) {
      this.#epochBounds = this.rules.epochs.boundsAt(baseOffset);
    }
    if (leaderEpoch >= this.#epochBounds.min && leaderEpoch <= this.#epochBounds.max) return undefined;
    return `leader epoch ${leaderEpoch} does not match the epoch checkpoint`;
  }

  /** A damaged length must not make every retry allocate and read the rest of the segment. */
  async #checkLargeBatch(neededBytes: number): Promise<void> {
    const limit = (await this.span.segment.offsets()).positionAfter(this.#position);
    if (limit === undefined || this.#position + neededBytes <= limit + BATCH_HEADER_BYTES) return;
    throw this.#damage(`the batch length extends past the batch at byte ${limit}`);
  }

  #damage(problem: string): SegmentDamage {
    return new SegmentDamage(this.span.segment.path, this.#position, this.#offset, problem);
  }
}
