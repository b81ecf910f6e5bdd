import { fromUtf8 } from '@trunkline/kernel';
import { JOB_LIMITS } from './limits.js';
import { idOf } from './queries.js';
import { type OffloadedCheckpoint, isOffloaded } from './table/checkpoints.js';
import type { JobTable } from './table/job-table.js';
import { NONE, WAITING } from './table/rows.js';
import type { Transitions } from './transitions.js';
import type { JobClaim, JobLease, Now } from './types.js';

/** A lease, with what the machine's host needs to read the job's record. */
export interface MachineLease extends JobLease {
  readonly offset: number;
  readonly payload: number;
  readonly bytes: number;
  /** Takes the place of `checkpoint`. Its value is that JSON. */
  readonly offloadedCheckpoint?: OffloadedCheckpoint;
}

/** The numbers of the named kinds that any job has. */
export function kindNumbers({ kinds }: JobTable, names: readonly string[] | undefined): number[] {
  return names === undefined ? [0] : names.flatMap((name) => kinds.find(name) ?? []);
}

/** Leases ready jobs, each with the jobs of its key that follow it. */
export function claimJobs(transitions: Transitions, claim: JobClaim, now: Now): MachineLease[] {
  const { rows, ready, keys, tenants, replacements } = transitions.table;
  const kinds = kindNumbers(transitions.table, claim.kinds);
  const count = Math.min(claim.count, JOB_LIMITS.batchSizeMax);
  const leases: MachineLease[] = [];
  let bytes = 0;
  const isFull = (): boolean => leases.length >= count || bytes >= claim.bytes;
  tenants.advance(now.wallMs);
  while (claim.takesInternal === true && ready.internal.size > 0 && !isFull()) {
    const slot = ready.internal.first;
    leases.push({ ...lease(transitions, slot, claim, now), dueAtMs: rows.dueAtMs[slot]! });
    bytes += rows.bytes[slot]!;
  }
  while (!isFull()) {
    let slot = ready.take(kinds);
    if (slot === NONE) break;
    if (claim.ignoresKeys === true && rows.key[slot] !== 0) transitions.detach(slot);
    tenants.countPick(rows.tenant[slot]!);
    let perKeyMax = rows.tenant[slot] === 0 ? claim.perKeyMax : 1;
    const rivals = keys.rivalsOf(slot);
    if (rivals.length > 0) {
      const contest = contestKey(transitions.table, slot, rivals, kinds);
      slot = contest.winner;
      if (contest.delaysHigherPriority) perKeyMax = 1;
    }
    const baseKey = rows.baseKey[slot];
    for (let length = 1; ; length++) {
      leases.push(lease(transitions, slot, claim, now));
      bytes += rows.bytes[slot]!;
      slot = keys.next(slot); // The list is circular, and ends at the first job, which is now running.
      if (slot === NONE || length >= perKeyMax || isFull()) break;
      if (rows.state[slot] !== WAITING || !kinds.includes(rows.kind[slot]!)) break;
      if (replacements.tokenOf(slot) !== undefined) break;
      if (rows.baseKey[slot] !== baseKey) break; // A job from before format version 9 has not closed the other priorities.
    }
  }
  return leases;
}

/**
 * Decides which priority of a key gets a pick, and takes the others out of the ready jobs. They are ready only between
 * two leases of their key, so the rotation among priorities alone could miss them every time.
 */
function contestKey(
  table: JobTable,
  picked: number,
  rivals: readonly number[],
  kinds: readonly number[],
): { readonly winner: number; readonly delaysHigherPriority: boolean } {
  const { overtakes, kind, priority } = table.rows;
  const { keyOvertakesMax } = JOB_LIMITS;
  const ready = rivals.filter((slot) => table.isReady(slot));
  for (const slot of ready) table.ready.remove(slot);
  const winner = ready.find((slot) => overtakes[slot] === keyOvertakesMax && kinds.includes(kind[slot]!)) ?? picked;
  const losers = [picked, ...ready].filter((slot) => slot !== winner);
  for (const slot of losers) overtakes[slot] = Math.min(overtakes[slot]! + 1, keyOvertakesMax);
  return { winner, delaysHigherPriority: losers.some((slot) => priority[slot]! < priority[winner]!) };
}

function lease(transitions: Transitions, slot: number, { worker, number, leaseMs }: JobClaim, now: Now): MachineLease {
  const { table } = transitions;
  const { rows, counters } = table;
  // The clock keeps tokens rising after a queue has been recreated or has lost data.
  const token = (counters.lastToken = Math.max(counters.lastToken + 1, Math.floor(now.wallMs) * 1_000));
  const expiresAtMs = now.monotonicMs + Math.max(leaseMs, rows.detailsOf(slot).minLeaseMs);
  const held = { slot, token, worker, claim: number, leaseMs, expiresAtMs, isPurged: false };
  const details = transitions.start(held, now.wallMs);
  if (rows.overtakes[slot] !== 0) rows.overtakes[slot] = 0;
  counters.touched = 1;
  const checkpoint = table.checkpoints.get(rows.offset[slot]!);
  const granted = {
    token,
    id: idOf(table, slot),
    kind: table.kinds.nameOf(rows.kind[slot]!),
    attempt: details.retries + 1,
    failures:
      details.firstFailedMs + details.failureCount === 0
        ? undefined
        : { count: details.failureCount, firstMs: details.firstFailedMs },
    crashes: details.crashes,
    starts: details.starts,
    isRestarted: details.isRestarted,
    offset: rows.offset[slot]!,
    payload: rows.payloadOf(slot),
    bytes: rows.bytes[slot]!,
  };
  if (checkpoint === undefined) return granted;
  if (isOffloaded(checkpoint)) return { ...granted, offloadedCheckpoint: checkpoint };
  return { ...granted, checkpoint: typeof checkpoint === 'string' ? checkpoint : fromUtf8(checkpoint) };
}
