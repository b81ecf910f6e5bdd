import type { Offset } from '@trunkline/kernel';

const LARGEST = BigInt(Number.MAX_SAFE_INTEGER);

/** Converts a client's int64 to an offset. An unsafe integer is clamped to a value that is out of range for any log. */
export function clampedOffset(value: bigint): Offset {
  if (value > LARGEST) return Number.MAX_SAFE_INTEGER as Offset;
  return (value < -LARGEST ? Number.MIN_SAFE_INTEGER : Number(value)) as Offset;
}
