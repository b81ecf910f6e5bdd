import { ApiError } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, batchBaseOffsetAt, batchNextOffsetAt, batchSizeAt, MAGIC } from '@trunkline/records';
import type { LogConfig } from './log.js';

const MAGIC_AT = 16;

/** Whether batches of a log may skip offsets. Only compaction removes batches from the middle of a segment. */
export function allowsGaps({ compacts }: Pick<LogConfig, 'compacts'>): boolean {
  return compacts;
}

/** A file of a log does not hold what was written to it. */
export class SegmentDamage extends ApiError<'CORRUPT_MESSAGE'> {
  constructor(
    readonly file: string,
    readonly position: number,
    /** The first offset that cannot be read. */
    readonly offset: number,
    readonly why: string,
  ) {
    super('CORRUPT_MESSAGE', `${file} is damaged at byte ${position} (offset ${offset}): ${why}`);
  }
}

/** What the header of the next batch in a segment must agree with. */
export interface ExpectedBatch {
  readonly offset: number;
  /** The base offset may be higher than `offset`. */
  readonly mayFollowGap: boolean;
  /** From the start of the batch to the end of the segment. */
  readonly bytesLeft: number;
  /** The offset after the last record of the segment. */
  readonly endOffset: number;
}

/**
 * What is wrong with the batch header at `at`; undefined if nothing is. A batch's checksum covers neither its length nor
 * its base offset, so both are checked against its neighbours.
 */
export function headerError(bytes: Uint8Array, at: number, expected: ExpectedBatch): string | undefined {
  const size = batchSizeAt(bytes, at);
  if (size < BATCH_HEADER_BYTES || size > expected.bytesLeft) {
    return `a batch of ${size} bytes, ${expected.bytesLeft} are left`;
  }
  if (bytes[at + MAGIC_AT] !== MAGIC) return `magic ${bytes[at + MAGIC_AT]} instead of ${MAGIC}`;
  const base = batchBaseOffsetAt(bytes, at);
  if (base < expected.offset || (base > expected.offset && !expected.mayFollowGap)) {
    return `base offset ${base} instead of ${expected.offset}`;
  }
  const next = batchNextOffsetAt(bytes, at);
  if (next > base && next <= expected.endOffset) return undefined;
  return `a batch from offset ${base} to ${next}, in a segment that ends at ${expected.endOffset}`;
}
