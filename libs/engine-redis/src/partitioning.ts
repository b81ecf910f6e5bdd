import { fnv1a } from '@trunkline/bus/engine';

/** Stored messages depend on it, so it must never change. */
export function partitionOfKey(key: Uint8Array, partitionCount: number): number {
  return fnv1a(key) % partitionCount;
}
