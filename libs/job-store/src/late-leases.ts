import type { JobTable } from './table/job-table.js';
import { type ExpiredLease, type Lease, RUNNING, isFinished } from './table/rows.js';
import type { MachineSettlement, Transitions } from './transitions.js';
import type { Now } from './types.js';

// Calls with the token of an expired lease. They prove that its worker was slow or cut off, and did not crash.

type Holder = Pick<Lease, 'worker' | 'claim'>;

/** The lease of a token, revived if its worker may go on running the job. */
export function leaseToContinue(transitions: Transitions, token: number): Lease | undefined {
  const { table } = transitions;
  const live = table.leases.get(token);
  if (live !== undefined) return live;
  const lease = revivable(table, token);
  return lease !== undefined && holdsFirstOfKey(table, lease) ? revive(transitions, lease) : undefined;
}

/** Returns the revived lease that the settlement applies to. Without one, only records that the run did not crash. */
export function admitLateSettlement(
  transitions: Transitions,
  settlement: MachineSettlement,
  now: Now,
): Lease | undefined {
  const { table } = transitions;
  const { kind, token } = settlement;
  const slot = table.expired.slotOf(token);
  if (slot === undefined || kind === 'expire') return undefined;
  const lease = revivable(table, token);
  if (lease !== undefined) return revive(transitions, lease);
  const details = table.rows.detailsOf(slot);
  table.expired.delete(details, token);
  details.crashes = 0;
  table.changes.changed(slot);
  if (settlement.kind === 'release' && !settlement.hasStarted) return undefined;
  // A job that always blocks for longer than its lease would otherwise pass between two workers indefinitely.
  const runMs = Math.floor(now.wallMs) - Math.floor(token / 1_000);
  details.minLeaseMs = Math.max(details.minLeaseMs, 2 * runMs);
  if (details.lease !== undefined) extend(details.lease, now.monotonicMs + details.minLeaseMs);
  return undefined;
}

/** Never shortens the lease. */
export function extend(lease: Lease, untilMs: number): void {
  lease.expiresAtMs = Math.max(lease.expiresAtMs, untilMs);
}

/** The lease that an expired token would have again. Undefined if another claim has had its job, or has its key. */
export function revivable(table: JobTable, token: number): Lease | undefined {
  const slot = table.expired.slotOf(token);
  if (slot === undefined) return undefined;
  const expired = latestExpired(table, slot);
  if (expired?.token !== token) return undefined;
  if (!table.keys.holdersOf(slot).every((holder) => isSameClaim(holder, expired))) return undefined;
  const { worker, claim, leaseMs, isPurged } = expired;
  return { slot, token, worker, claim, leaseMs, expiresAtMs: table.leases.nowMs + leaseMs, isPurged };
}

/** Otherwise the job would start before an earlier one of its key, which another worker has retried or released. */
function holdsFirstOfKey(table: JobTable, lease: Lease): boolean {
  const key = table.rows.key[lease.slot]!;
  if (key === 0) return true;
  let first = table.keys.first(key);
  // A cancelled job stays in its key until its lease ends.
  while (isFinished(table.rows.state[first]!)) first = table.keys.next(first);
  const holder = table.rows.details.get(first)?.lease ?? latestExpired(table, first);
  return holder !== undefined && isSameClaim(holder, lease);
}

function revive({ table, observers }: Transitions, lease: Lease): Lease {
  const { slot } = lease;
  const details = table.rows.detailsOf(slot);
  table.expired.delete(details, lease.token);
  details.crashes = 0;
  table.withdrawKey(slot);
  table.leave(slot);
  table.addLease(lease);
  table.enter(slot, RUNNING);
  observers.updated(table, slot);
  return lease;
}

/** The job's latest lease, if that has expired. */
function latestExpired({ rows }: JobTable, slot: number): ExpiredLease | undefined {
  return rows.details.get(slot)?.expired?.find(({ isSuperseded }) => !isSuperseded);
}

function isSameClaim(a: Holder, b: Holder): boolean {
  return a.worker === b.worker && a.claim === b.claim;
}
