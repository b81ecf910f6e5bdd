import { utf8 } from '@trunkline/kernel';
import { INTERNAL_ID_PREFIX } from './limits.js';
import type { JobTable } from './table/job-table.js';
import { DELAYED, FAILED, NONE, RETRYING, RUNNING, WAITING, isFinished, reportedState } from './table/rows.js';
import type { NewJob } from './types.js';

const PREFIX = utf8(INTERNAL_ID_PREFIX);

export function isInternalId(id: Uint8Array | undefined): boolean {
  return id !== undefined && id[0] === PREFIX[0] && PREFIX.every((byte, at) => id[at] === byte);
}

/** Drops the options that an internal job cannot have. */
export function asInternal({ offset, bytes, timestampMs, id, replaces, maxWaiting, set, dueAtMs }: NewJob): NewJob {
  const job = { offset, bytes, timestampMs, id, replaces, maxWaiting, key: null, priority: 0 };
  return set ? { ...job, set } : { ...job, dueAtMs };
}

/** Decides what becomes of a record. `existing` is the slot of the job with its id, or `NONE`. */
export function admit(
  table: JobTable,
  job: NewJob,
  existing: number,
  nowMs: number,
): 'added' | 'follows' | 'taken' | 'full' {
  if (job.corrects !== undefined && !isFailedAt(table, existing, job.corrects)) return 'taken';
  const isSeal = job.priority === 0 && job.set !== undefined;
  if (isSeal && (table.sets.byName.get(job.set)?.state ?? 'open') !== 'open') return 'taken';
  const outcome = existing === NONE ? 'added' : resolveConflict(table, job, existing);
  return outcome !== 'taken' && isFull(table, job, existing, nowMs) ? 'full' : outcome;
}

/** Whether the job in this slot has expired, so that the record can have its id. */
export function yieldsId(table: JobTable, slot: number, job: NewJob, nowMs: number): boolean {
  const { rows, expiries, successors, replacements } = table;
  if ((expiries.of(slot) ?? Infinity) > nowMs || (job.history ?? job.corrects) !== undefined) return false;
  if (job.replaces === true && replacements.tokenOf(slot) !== undefined) return false; // It must pass its wait on.
  return rows.details.peek(slot)?.lease === undefined && !successors.has(rows.offset[slot]!);
}

/** The token of the run that a replacement for the job in this slot must wait for. */
export function runToAwait({ rows, replacements }: JobTable, slot: number): number | undefined {
  if (slot === NONE || rows.isInternal(slot)) return undefined;
  return rows.state[slot] === RUNNING ? rows.details.peek(slot)?.lease?.token : replacements.tokenOf(slot);
}

/** A redriven member no longer counts as failed. If a member has its id, taking the id sees to that. */
export function uncountFailure({ rows, sets }: JobTable, existing: number, { set = '' }: NewJob): void {
  if (existing === NONE || sets.names.nameOf(rows.set[existing]!) !== set) sets.uncountIn(set, FAILED);
}

export function arrivesCancelled({ sets }: JobTable, { set, priority, corrects, history }: NewJob): boolean {
  if (set === undefined || priority === 0 || (corrects ?? history?.state) !== undefined) return false;
  return sets.byName.get(set)?.isCancelled === true;
}

/** A member was discarded because the job in this slot does its work, so its set must wait for that job. */
export function joinSet(table: JobTable, slot: number, job: NewJob, nowMs: number): void {
  const { rows, sets, changes } = table;
  if (job.set === undefined || job.priority === 0 || (job.history ?? job.corrects) !== undefined) return;
  if (rows.set[slot] !== 0 || arrivesCancelled(table, job)) return;
  const set = sets.open(job.set);
  rows.setOwners(slot, rows.tenant[slot]!, sets.names.acquire(job.set));
  set.unfinished += 1;
  set.counts[reportedState(rows.state[slot]!)]! += 1;
  sets.rest(set, nowMs);
  changes.changed(slot);
}

export function isFailedAt({ rows }: JobTable, slot: number, offset: number): boolean {
  return slot !== NONE && rows.state[slot] === FAILED && rows.offset[slot] === offset;
}

function resolveConflict({ rows }: JobTable, job: NewJob, existing: number): 'added' | 'follows' | 'taken' {
  const state = rows.state[existing]!;
  if (job.history !== undefined) {
    return isFinished(state) && rows.enqueuedAtMs[existing]! < job.history.enqueuedAtMs ? 'added' : 'taken';
  }
  if (job.replaces === true || isFinished(state)) return 'added';
  // A job that has started may resume from a checkpoint, or still be running under an expired lease.
  return job.follows === true && (rows.details.peek(existing)?.starts ?? 0) > 0 ? 'follows' : 'taken';
}

function isFull(table: JobTable, job: NewJob, existing: number, nowMs: number): boolean {
  const { maxWaiting, priority, history } = job;
  if (maxWaiting === undefined || history?.state !== undefined) return false;
  const { rows, counts, successors } = table;
  const replaces = existing !== NONE && !isFinished(rows.state[existing]!);
  if (priority === 0) return !replaces && table.internalCount >= maxWaiting;
  if (
    replaces &&
    ((job.replaces === true && rows.state[existing] !== RUNNING) || successors.has(rows.offset[existing]!))
  )
    return false;
  const excess = counts[DELAYED]! + counts[WAITING]! + counts[RETRYING]! + 1 - maxWaiting;
  return !table.expiries.havePassed(excess, nowMs);
}
