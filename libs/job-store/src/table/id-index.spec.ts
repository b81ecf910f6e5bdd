import { expect, it } from '@jest/globals';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { IdIndex } from './id-index.js';
import { NONE, Rows } from './rows.js';

it('finds and compares the ids of different pages while they are replaced', () => {
  const rows = new Rows();
  while (rows.end < 300_000) rows.allocate();
  const ids = new IdIndex(rows, 1, () => {});
  const slots = [299_999, 0, 131_071, 131_072, 262_143, 262_144];
  const idOf = (slot: number, round: number) => `${String(slot).padStart(6, '0')}-${round}`.padEnd(200, 'x');
  const kept = [1, 131_073, 262_145];
  for (const slot of kept) ids.set(slot, utf8(idOf(slot, 0)));
  const last = 1_500;
  for (let round = 0; round <= last; round++) {
    for (const slot of slots) {
      ids.delete(slot);
      ids.set(slot, utf8(idOf(slot, round)));
    }
  }
  expect(slots.map((slot) => ids.find(utf8(idOf(slot, last))))).toEqual(slots);
  expect(ids.find(utf8(idOf(0, last - 1)))).toBe(NONE);
  expect(kept.map((slot) => fromUtf8(ids.get(slot)!))).toEqual(kept.map((slot) => idOf(slot, 0)));
  expect(slots.toSorted((a, b) => ids.compare(a, b))).toEqual(slots.toSorted((a, b) => a - b));
  expect(new Set(kept.map((slot) => ids.get(slot)!.buffer)).size).toBe(kept.length);
});
