import { utf8 } from '@trunkline/kernel';
import { INTERNAL_ID_PREFIX } from './limits.js';
import type { JobTable } from './table/job-table.js';
import { DELAYED, FAILED, NONE, RETRYING, RUNNING, WAITING, isFinished } from './table/rows.js';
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
export function admit(table: JobTable, job: NewJob, existing: number): 'added' | 'follows' | 'taken' | 'full' {
  if (job.corrects !== undefined && !isFailedAt(table, existing, job.corrects)) return 'taken';
  const isSeal = job.priority === 0 && job.set !== undefined;
  if (isSeal && (table.sets.byName.get(job.set)?.state ?? 'open') !== 'open') return 'taken';
  const outcome = existing === NONE ? 'added' : resolveConflict(table, job, existing);
  return outcome !== 'taken' && isFull(table, job, existing) ? 'full' : outcome;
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
  return job.follows === true && state === RUNNING ? 'follows' : 'taken';
}

function isFull(table: JobTable, { maxWaiting, priority, history }: NewJob, existing: number): boolean {
  if (maxWaiting === undefined || history?.state !== undefined) return false;
  const { rows, counts, successors } = table;
  const replaces = existing !== NONE && !isFinished(rows.state[existing]!);
  if (priority === 0) return !replaces && table.internalCount >= maxWaiting;
  if (replaces && (rows.state[existing] !== RUNNING || successors.has(rows.offset[existing]!))) return false;
  return counts[DELAYED]! + counts[WAITING]! + counts[RETRYING]! >= maxWaiting;
}
