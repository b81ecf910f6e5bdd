import { utf8 } from '@trunkline/kernel';
import { isInternalId } from './admission.js';
import { JOB_LIMITS } from './limits.js';
import { checkpointOf, isSameCheckpoint } from './table/checkpoints.js';
import type { JobTable } from './table/job-table.js';
import type { NewOutput } from './table/output-range.js';
import { NONE, RUNNING, isFinished } from './table/rows.js';
import type { Transitions } from './transitions.js';
import type { OutputAdmission } from './watch-types.js';

// What the holder of a lease can store with its job. The lease's token fences each write.

export interface Emission {
  readonly admission: OutputAdmission;
  /** The machine keeps this many of the items, which are the last ones. */
  readonly keptCount: number;
}

export function saveProgress({ table, observers }: Transitions, token: number, json: string): void {
  const slot = leasedSlot(table, token);
  if (slot === NONE || table.rows.state[slot] !== RUNNING || table.rows.idAt[slot] === 0) return;
  if (json.length > JOB_LIMITS.progressLengthMax) return;
  const details = table.rows.detailsOf(slot);
  details.progress = json;
  table.charge(details);
  table.changes.changed(slot);
  observers.updated(table, slot, json);
}

export function saveCheckpoint(table: JobTable, token: number, json: string): boolean {
  const slot = leasedSlot(table, token);
  const bytes = utf8(json);
  if (slot === NONE || bytes.length > JOB_LIMITS.checkpointBytesMax) return false;
  const offset = table.rows.offset[slot]!;
  const details = table.rows.detailsOf(slot);
  // A job that advances between crashes is not a poison message.
  if (details.crashes > 0 && !isSameCheckpoint(table.checkpoints.get(offset), bytes)) {
    details.crashes = 0;
    table.changes.changed(slot);
  }
  table.checkpoints.set(offset, checkpointOf(bytes));
  return true;
}

/** What {@link emitOutput} would do with items of these sizes. */
export function planOutput(
  table: JobTable,
  token: number,
  index: number,
  items: readonly Pick<NewOutput, 'bytes'>[],
): Emission {
  const { rows, outputs } = table;
  const slot = leasedSlot(table, token);
  if (slot === NONE) return { admission: 'lost', keptCount: 0 };
  if (rows.idAt[slot] === 0) return { admission: 'untracked', keptCount: 0 };
  const offset = rows.offset[slot]!;
  const last = outputs.of(offset).at(-1);
  const added = items.slice(Math.max(0, last?.token === token ? last.indexInLease + last.count - index : 0));
  return outputs.fits(offset, added)
    ? { admission: 'stored', keptCount: added.length }
    : { admission: 'full', keptCount: 0 };
}

export function emitOutput(
  { table, observers }: Transitions,
  token: number,
  index: number,
  items: readonly NewOutput[],
): Emission {
  const plan = planOutput(table, token, index, items);
  if (plan.admission !== 'stored') return plan;
  const { rows, outputs } = table;
  const slot = leasedSlot(table, token);
  const offset = rows.offset[slot]!;
  const added = items.slice(items.length - plan.keptCount);
  const first = index + items.length - added.length;
  const attempt = rows.detailsOf(slot).starts;
  for (const [at, { value, bytes }] of added.entries()) {
    outputs.append(offset, { value, bytes, attempt, token, indexInLease: first + at });
  }
  observers.emitted(table, slot);
  return plan;
}

export function adoptId(transitions: Transitions, token: number, id: string): boolean {
  const { table, observers } = transitions;
  const { rows, ids } = table;
  const slot = leasedSlot(table, token);
  const bytes = utf8(id);
  if (slot === NONE || rows.state[slot] !== RUNNING) return false;
  if (id === '' || bytes.length > JOB_LIMITS.idBytesMax || isInternalId(bytes)) return false;
  const existing = ids.find(bytes);
  if (rows.idAt[slot] !== 0) return existing === slot;
  if (existing !== NONE && !isFinished(rows.state[existing]!)) return false;
  if (existing !== NONE) transitions.forget(existing);
  ids.set(slot, bytes);
  table.changes.changed(slot);
  observers.updated(table, slot);
  return true;
}

/** `NONE` if the lease has ended or is revoked. */
function leasedSlot({ leases, rows }: JobTable, token: number): number {
  const slot = leases.get(token)?.slot;
  return slot === undefined || isFinished(rows.state[slot]!) ? NONE : slot;
}
