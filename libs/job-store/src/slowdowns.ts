import { RETRYING, UNTIL_RESUMED } from './table/rows.js';
import type { Transitions } from './transitions.js';

/** Ends the backoffs that `SlowTenant` gave a tenant's jobs. Those of failed attempts stay. */
export function endSlowdownBackoffs(transitions: Transitions, name: string, nowMs: number): void {
  const { rows, tenants } = transitions.table;
  const tenant = tenants.find(name);
  if (tenant === undefined || tenant.counts[RETRYING] === 0) return;
  const retrying = rows.select((slot) => rows.tenant[slot] === tenant.number && rows.state[slot] === RETRYING);
  for (const slot of retrying.sort((a, b) => rows.offset[a]! - rows.offset[b]!))
    if (rows.details.peek(slot)?.availableAtMs === UNTIL_RESUMED) transitions.makeAvailable(slot, nowMs);
}
