import type { MemoryBudget } from './memory-budget.js';

/** Memory that a connection has held for less than this is taken to be in use, not hoarded. */
export const HOLD_GRACE_MS = 2_000;

/**
 * Picks the connections to close when a shared budget is exhausted by connections that hold memory without making
 * progress: the largest holders, until the rest hold at most `toleratedBytes`. Under ordinary overload, where memory
 * turns over, it picks none, and back-pressure applies.
 */
export function hoarders<T>(
  budget: MemoryBudget,
  connections: Iterable<T>,
  hoardedBytes: (connection: T) => number,
  toleratedBytes: number,
): T[] {
  if (!budget.isSpent) return [];
  const holders = Array.from(connections, (connection) => ({ connection, bytes: hoardedBytes(connection) }));
  let total = holders.reduce((sum, { bytes }) => sum + bytes, 0);
  const picked: T[] = [];
  for (const { connection, bytes } of holders.toSorted((left, right) => right.bytes - left.bytes)) {
    if (total <= toleratedBytes) break;
    picked.push(connection);
    total -= bytes;
  }
  return picked;
}
