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

/** The offsets in ascending order. They usually are already, and are then not copied. */
export function ascending(offsets: readonly number[]): readonly number[] {
  const isSorted = offsets.every((offset, at) => at === 0 || offsets[at - 1]! <= offset);
  return isSorted ? offsets : [...new Float64Array(offsets).sort()];
}

/** The ranges that cover these offsets, which may be in any order. */
export function rangesOfOffsets(offsets: readonly number[]): OffsetRanges {
  const ranges: number[] = [];
  for (const offset of ascending(offsets)) appendRange(ranges, offset, offset + 1);
  return ranges;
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

/** Reverses {@link packRanges}. Throws ApiError INVALID_REQUEST if malformed, or beyond `offsetsMax` offsets. */
export function unpackRanges(bytes: Uint8Array, offsetsMax: number = Infinity): OffsetRanges {
  const ranges: number[] = [];
  let [boundary, offsets] = [0, 0];
  for (let at = 0; at < bytes.length;) {
    let distance = 0;
    for (let size = 0, scale = 1, byte = 128; byte >= 128; size++, scale *= 128) {
      if (at === bytes.length || size === VARINT_BYTES_MAX) throw invalid('have an incomplete number');
      byte = bytes[at++]!;
      distance += (byte & 127) * scale;
    }
    boundary += distance;
    if (!Number.isSafeInteger(boundary) || (distance === 0 && ranges.length > 0)) throw invalid('do not ascend');
    if (ranges.length % 2 === 1) offsets += distance;
    if (offsets > offsetsMax) throw invalid(`cover more than ${offsetsMax} offsets`);
    ranges.push(boundary);
  }
  if (ranges.length % 2 === 1) throw invalid('lack their last end');
  return ranges;
}

/** Packs offsets that are in any order. */
export function packOffsets(offsets: readonly number[]): Uint8Array {
  return packRanges(rangesOfOffsets(offsets));
}

/** Returns each packed offset, in ascending order. Throws as {@link unpackRanges} does. */
export function unpackOffsets(bytes: Uint8Array, offsetsMax: number): number[] {
  const ranges = unpackRanges(bytes, offsetsMax);
  const offsets: number[] = [];
  for (let at = 0; at < ranges.length; at += 2) {
    for (let offset = ranges[at]!; offset < ranges[at + 1]!; offset++) offsets.push(offset);
  }
  return offsets;
}

function invalid(problem: string): ApiError {
  return new ApiError('INVALID_REQUEST', `the offset ranges ${problem}`);
}
