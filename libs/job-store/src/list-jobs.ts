import { utf8 } from '@trunkline/kernel';
import { JOB_STATES } from './job-states.js';
import { INTERNAL_ID_PREFIX } from './limits.js';
import { isVisible, scopeTest, statesOf } from './queries.js';
import { BLOCK_SLOTS, INTERNAL_CLASS } from './table/block-bounds.js';
import type { JobTable } from './table/job-table.js';
import { FREE, NONE, reportedState } from './table/rows.js';
import type { JobQuery } from './types.js';

interface Ordering {
  readonly includes: (slot: number) => boolean;
  /** False for the jobs up to some position in the order, and true for all after it. */
  readonly isAfterCursor: (slot: number) => boolean;
  readonly compare: (a: number, b: number) => number;
}

/**
 * The slots of the first jobs that a query selects, at most `wanted`. It scans the blocks in the order of their first
 * jobs, until no further block can have one of them.
 */
export function listSlots(table: JobTable, query: JobQuery, wanted: number): number[] {
  const { rows } = table;
  const states = statesOf(query);
  const isListed = JOB_STATES.map((state) => states.includes(state));
  const isInScope = scopeTest(table, query);
  const isInternal = query.order === 'id' && query.prefix?.startsWith(INTERNAL_ID_PREFIX) === true;
  const classes = isInternal ? [INTERNAL_CLASS] : states.map((state) => JOB_STATES.indexOf(state));
  const ordering = orderingOf(table, query);
  const { includes, isAfterCursor, compare } = ordering;
  let slots: number[] = [];
  let bound = NONE;
  for (const first of firstsOfBlocks(table, query, classes, ordering)) {
    if (bound !== NONE && compare(first, bound) > 0) break;
    // The ids with a prefix are consecutive, and this block starts after them.
    if (
      query.order === 'id' &&
      query.prefix &&
      table.rows.idAt[first] !== 0 &&
      isAfterCursor(first) &&
      !includes(first)
    )
      break;
    for (let slot = first - (first % BLOCK_SLOTS), end = Math.min(rows.end, slot + BLOCK_SLOTS); slot < end; slot++) {
      if (rows.state[slot] === FREE || !isListed[reportedState(rows.state[slot]!)]) continue;
      if (!isInScope(slot) || rows.isInternal(slot) !== isInternal || !includes(slot)) continue;
      if ((bound === NONE || compare(slot, bound) < 0) && isAfterCursor(slot)) slots.push(slot);
    }
    if (slots.length < (bound === NONE ? wanted : 1.25 * wanted)) continue;
    slots = slots.sort(compare).slice(0, wanted);
    bound = slots.at(-1)!;
  }
  return slots.sort(compare).slice(0, wanted);
}

/** The first job of each block that has one after the cursor, in order. */
function firstsOfBlocks(
  table: JobTable,
  { order }: JobQuery,
  classes: readonly number[],
  { isAfterCursor, compare }: Ordering,
): number[] {
  const blocks = order === 'id' ? table.idBounds : table.offsetBounds;
  const isReversed = order === 'newest';
  const firsts: number[] = [];
  for (let block = 0; block * BLOCK_SLOTS < table.rows.end; block++) {
    const bounds = blocks.of(block, classes);
    if (bounds !== undefined && isAfterCursor(isReversed ? bounds.low : bounds.high))
      firsts.push(isReversed ? bounds.high : bounds.low);
  }
  return firsts.sort(compare);
}

function orderingOf(table: JobTable, { order, after, prefix = '' }: JobQuery): Ordering {
  const { ids, rows } = table;
  if (order === 'id') {
    const cursor = utf8(String(after ?? ''));
    const start = utf8(prefix);
    return {
      includes: (slot) => rows.idAt[slot] !== 0 && ids.startsWith(slot, start),
      isAfterCursor: (slot) => ids.compareTo(slot, cursor) > 0 && ids.compareTo(slot, start) >= 0,
      compare: table.idBounds.compare,
    };
  }
  const sign = order === 'oldest' ? 1 : -1;
  const cursor = after === undefined ? -Infinity : sign * Number(after);
  return {
    includes: (slot) => isVisible(table, slot),
    isAfterCursor: (slot) => sign * rows.offset[slot]! > cursor,
    compare: (a, b) => sign * (rows.offset[a]! - rows.offset[b]!),
  };
}
