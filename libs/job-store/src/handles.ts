import { packDetails } from './journal/format.js';
import { movedHandle, movedNotes, noteHandles } from './offload/notes.js';
import { isOffloaded } from './table/checkpoints.js';
import type { JobTable } from './table/job-table.js';
import type { OutputRange } from './table/output-range.js';
import { type Details, FREE, NONE, copied } from './table/rows.js';
import { STEP_LENGTH, type Steps, forEachIndex, sortInSteps } from './table/steps.js';
import type { WatchHolds } from './watch/watch-holds.js';

/**
 * Jobs may change between the steps. A handle then passes only to a later entry of the same map, or to the holds, which
 * are read last. So none that is still needed is missed.
 */
export function* handlesBefore(table: JobTable, limit: number, holds: WatchHolds): Steps<Float64Array> {
  const { rows } = table;
  let handles = new Float64Array(16);
  let count = 0;
  const add = (handle: number): void => {
    if (handle === NONE || handle >= limit) return;
    if (count === handles.length) handles = copied(handles, new Float64Array(4 * count));
    handles[count++] = handle;
  };
  yield* forEachIndex(rows.end, (slot) => {
    if (rows.state[slot] === FREE) return;
    add(rows.payloadOf(slot));
    const details = rows.details.peek(slot);
    if (details !== undefined) handlesOf(details).forEach(add);
  });
  yield* forEachRange(table, (range) => range.handles().forEach(add));
  let visited = 0;
  for (const checkpoint of table.checkpoints.entries.values()) {
    if (isOffloaded(checkpoint)) add(checkpoint.handle);
    if (++visited % STEP_LENGTH === 0) yield;
  }
  holds.handles().forEach(add);
  const found = handles.subarray(0, count);
  yield* sortInSteps(found, (a, b) => a - b);
  return found;
}

export function* relocate(table: JobTable, moves: ReadonlyMap<number, number>, holds: WatchHolds): Steps {
  const { rows, outputs, checkpoints, changes } = table;
  let [min, max] = [Infinity, -Infinity];
  for (const handle of moves.keys()) [min, max] = [Math.min(min, handle), Math.max(max, handle)];
  const isMoved = (handle: number): boolean => handle >= min && handle <= max && moves.has(handle);
  yield* forEachIndex(rows.end, (slot) => {
    if (rows.state[slot] === FREE) return;
    if (isMoved(rows.payloadOf(slot))) {
      rows.setPayload(slot, moves.get(rows.payloadOf(slot))!);
      changes.changed(slot);
    }
    const details = rows.details.peek(slot);
    if (details === undefined || !handlesOf(details).some(isMoved)) return;
    const [result, stack] = [movedHandle(details.result, moves), movedHandle(details.stack, moves)];
    const wasPacked = rows.details.ifUnpacked(slot) === undefined;
    Object.assign(rows.detailsOf(slot), movedNotes(details, moves), { result, stack });
    if (wasPacked) packDetails(table, slot);
    changes.changed(slot);
  });
  yield* forEachRange(table, (range, offset) => {
    if (range.relocate(moves)) outputs.changed(offset, range);
  });
  // A hold can share a range with a job. It must not move that first, or the change would not be journaled.
  holds.relocate(moves);
  let visited = 0;
  for (const [offset, checkpoint] of checkpoints.entries) {
    if (isOffloaded(checkpoint) && isMoved(checkpoint.handle)) {
      checkpoints.set(offset, { ...checkpoint, handle: moves.get(checkpoint.handle)! });
    }
    if (++visited % STEP_LENGTH === 0) yield;
  }
}

function handlesOf(details: Readonly<Details>): number[] {
  return [details.result, details.stack, ...noteHandles(details)].filter((value) => typeof value === 'number');
}

function* forEachRange({ outputs }: JobTable, visit: (range: OutputRange, offset: number) => void): Steps {
  let visited = 0;
  for (const offset of outputs.offsets()) {
    for (const range of outputs.of(offset)) {
      visit(range, offset);
      visited += range.hasItemHandles ? range.count : 1;
    }
    if (visited < STEP_LENGTH) continue;
    visited = 0;
    yield;
  }
}
