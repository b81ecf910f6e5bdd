import { ApiError } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, batchBaseOffsetAt, batchNextOffsetAt, batchSizeAt, MAGIC } from '@trunkline/kafka-records';

const MAGIC_AT = 16;

/** A log file does not contain what was written to it. */
export class SegmentDamage extends ApiError<'CORRUPT_MESSAGE'> {
  constructor(
    readonly file: string,
    readonly position: number,
    /** The first offset that cannot be read. */
    readonly offset: number,
    readonly problem: string,
  ) {
    super('CORRUPT_MESSAGE', `${file} is damaged at byte ${position} (offset ${offset}): ${problem}`);
  }
}

/** The constraints on the header of the next batch in a segment. */
export interface ExpectedBatch {
  readonly offset: number;
  /** The bytes from the start of the batch to the end of the segment. */
  readonly bytesLeft: number;
  /** The offset after the last record of the segment. */
  readonly endOffset: number;
}

/**
 * Describes what is wrong with the batch header at `at`, or returns undefined if it is valid. A batch's checksum covers
 * neither its length nor its base offset, so both are checked against the neighbouring batches. Compaction leaves
 * no gaps between batches, so this holds for every log.
 */
export function headerError(bytes: Uint8Array, at: number, expected: ExpectedBatch): string | undefined {
  const size = batchSizeAt(bytes, at);
  if (size < BATCH_HEADER_BYTES || size > expected.bytesLeft) {
    return `invalid batch size of ${size} bytes with ${expected.bytesLeft} bytes remaining`;
  }
  if (bytes[at + MAGIC_AT] !== MAGIC) return `magic ${bytes[at + MAGIC_AT]} instead of ${MAGIC}`;
  const base = batchBaseOffsetAt(bytes, at);
  if (base !== expected.offset) {
    return `base offset ${base} instead of ${expected.offset}`;
  }
  const next = batchNextOffsetAt(bytes, at);
  if (next > base && next <= expected.endOffset) return undefined;
  return `the batch spans offsets ${base} to ${next}, but the segment ends at ${expected.endOffset}`;
}
