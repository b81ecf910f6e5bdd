import { ApiError } from '@trunkline/kernel';

/** Ascending, disjoint ranges of offsets as a flat list: first, end, first, end. An end is exclusive. */
export type OffsetRanges = readonly number[];

const NO_BYTES = new Uint8Array(0);
const VARINT_BYTES_MAX = 8;

/** Appends a range that starts at or after the last one, and joins the two if they touch. */
export function appendRange(ranges: number[], first: number, end: number): void {
  const last = ranges.length - 1;
  if (last > 0 && ranges[last]! >= first) ranges[last] = Math.max(ranges[last]!, end);
  else ranges.push(first, end);
}

/** Encodes each boundary as an unsigned varint of its distance from the previous one. */
export function packRanges(ranges: OffsetRanges): Uint8Array {
  if (ranges.length === 0) return NO_BYTES;
  const bytes: number[] = [];
  let previous = 0;
  for (const boundary of ranges) {
    let rest = boundary - previous;
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push(128 + (rest % 128));
    bytes.push(rest);
    previous = boundary;
  }
  return new Uint8Array(bytes);
}

/** Reverses {@link packRanges}. Throws ApiError INVALID_REQUEST if malformed. */
export function unpackRanges(bytes: Uint8Array): OffsetRanges {
  const ranges: number[] = [];
  let boundary = 0;
  for (let at = 0; at < bytes.length;) {
    let distance = 0;
    for (let size = 0, scale = 1, byte = 128; byte >= 128; size++, scale *= 128) {
      if (at === bytes.length || size === VARINT_BYTES_MAX) throw invalid('have an incomplete number');
      byte = bytes[at++]!;
      distance += (byte & 127) * scale;
    }
    boundary += distance;
    if (!Number.isSafeInteger(boundary) || (distance === 0 && ranges.length > 0)) throw invalid('do not ascend');
    ranges.push(boundary);
  }
  if (ranges.length % 2 === 1) throw invalid('lack their last end');
  return ranges;
}

function invalid(problem: string): ApiError {
  return new ApiError('INVALID_REQUEST', `the offset ranges ${problem}`);
}
