import type { JobTable } from './table/job-table.js';
import { NONE } from './table/rows.js';

const HANDLE_FIELDS = ['result', 'stack'] as const;

/** `held` are the handles that only watchers still need. */
export function handlesBefore({ rows, outputs }: JobTable, limit: number, held: readonly number[]): number[] {
  const payloads = rows.select((slot) => rows.payloadOf(slot) !== NONE && rows.payloadOf(slot) < limit);
  const handles = payloads.map((slot) => rows.payloadOf(slot)).concat(held.filter((handle) => handle < limit));
  for (const { result, stack } of rows.details.values()) {
    if (typeof result === 'number' && result < limit) handles.push(result);
    if (typeof stack === 'number' && stack < limit) handles.push(stack);
  }
  for (const offset of outputs.offsets()) {
    for (const { value } of outputs.of(offset)) if (typeof value === 'number' && value < limit) handles.push(value);
  }
  return handles.sort((a, b) => a - b);
}

export function relocate({ rows, outputs, changes }: JobTable, moves: ReadonlyMap<number, number>): void {
  let [min, max] = [Infinity, -Infinity];
  for (const handle of moves.keys()) [min, max] = [Math.min(min, handle), Math.max(max, handle)];
  for (const slot of rows.select((each) => rows.payloadOf(each) >= min && rows.payloadOf(each) <= max)) {
    if (!moves.has(rows.payloadOf(slot))) continue;
    rows.setPayload(slot, moves.get(rows.payloadOf(slot))!);
    changes.changed(slot);
  }
  for (const slot of rows.details.keys()) {
    const details = rows.detailsOf(slot);
    for (const field of HANDLE_FIELDS) {
      const handle = details[field];
      if (typeof handle !== 'number' || !moves.has(handle)) continue;
      details[field] = moves.get(handle);
      changes.changed(slot);
    }
  }
  for (const offset of outputs.offsets()) {
    for (const [position, item] of outputs.of(offset).entries()) {
      const value = typeof item.value === 'number' ? moves.get(item.value) : undefined;
      if (value !== undefined) outputs.set(offset, position, { ...item, value });
    }
  }
}
