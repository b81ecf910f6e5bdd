import { expect, it } from '@jest/globals';
import { NONE } from './rows.js';
import { SlotIndex } from './slot-index.js';

it('finds the slots from before and after it was split into shards', () => {
  const index = new SlotIndex((slot) => slot >>> 1);
  const slots = Array.from({ length: 70_000 }, (_, slot) => slot);
  for (const slot of slots) index.add(slot);
  for (const slot of slots) if (slot % 3 === 0) index.remove(slot);
  const find = (slot: number) => index.find(slot >>> 1, slot, (found, wanted) => found === wanted);
  expect(slots.filter((slot) => find(slot) !== (slot % 3 === 0 ? NONE : slot))).toEqual([]);
});
