import { JOB_STATES } from './job-states.js';
import { applyRetention } from './retention.js';
import { CANCELLED, FREE, WAITING, isFinished, reportedState } from './table/rows.js';
import type { Transitions } from './transitions.js';
import type { JobPurge } from './types.js';

/** The part of a purge that one call does. */
export interface PurgeSlice {
  readonly countMax: number;
  readonly endOffset: number;
}

export function purgeJobs(transitions: Transitions, purge: JobPurge, nowMs: number, slice: PurgeSlice): number {
  const { rows, counters, changes, tenants, leases } = transitions.table;
  const tenant = purge.tenant === undefined ? undefined : tenants.find(purge.tenant)?.number;
  const states = purge.states.map((state) => JOB_STATES.indexOf(state));
  // A job that was leased ahead counts as waiting if it returns without a start.
  if (states.includes(WAITING) && purge.tenant === undefined) {
    if (counters.purgedToken < counters.lastToken) changes.countersChanged();
    counters.purgedToken = counters.lastToken;
  } else if (states.includes(WAITING)) {
    for (const lease of leases.select(({ slot, isPurged }) => rows.tenant[slot] === tenant && !isPurged)) {
      lease.isPurged = true;
      changes.changed(lease.slot);
    }
  }
  const matches = (slot: number): boolean =>
    (purge.tenant === undefined || rows.tenant[slot] === tenant) &&
    rows.offset[slot]! < slice.endOffset &&
    states.includes(reportedState(rows.state[slot]!));
  return cancelAll(transitions, matches, nowMs, slice.countMax);
}

export function cancelMembers(transitions: Transitions, name: string, nowMs: number, countMax: number): number {
  const { rows, sets, counters } = transitions.table;
  const set = sets.open(name);
  set.isCancelled = true;
  counters.touched = 1;
  transitions.review(set, nowMs);
  if (set.unfinished === 0) return 0;
  const number = sets.names.find(name);
  return cancelAll(transitions, (slot) => rows.set[slot] === number && !isFinished(rows.state[slot]!), nowMs, countMax);
}

export function eraseJobs(transitions: Transitions, name: string, nowMs: number, slice: PurgeSlice): number {
  const { rows, tenants } = transitions.table;
  const tenant = tenants.find(name)?.number;
  const matches = (slot: number): boolean =>
    rows.tenant[slot] === tenant && rows.offset[slot]! < slice.endOffset && !isFinished(rows.state[slot]!);
  return cancelAll(transitions, matches, nowMs, slice.countMax, (slot) => transitions.erase(slot, nowMs));
}

/** Cancels jobs in the order of their offsets, except for internal ones. */
function cancelAll(
  transitions: Transitions,
  test: (slot: number) => boolean,
  nowMs: number,
  countMax: number,
  cancel = (slot: number): void => transitions.finish(slot, CANCELLED, nowMs),
): number {
  const { rows, counters } = transitions.table;
  const slots = rows.select((slot) => test(slot) && !rows.isInternal(slot), countMax);
  for (const slot of slots.sort((a, b) => rows.offset[a]! - rows.offset[b]!)) {
    // A successor is cancelled and removed with the job that it follows.
    if (rows.state[slot] !== FREE) cancel(slot);
    applyRetention(transitions, nowMs);
  }
  if (slots.length > 0) counters.touched = 1;
  return slots.length;
}
