import { expect, it } from '@jest/globals';
import { SimRandom } from '@trunkline/test-support';
import { NONE, Rows } from '../table/rows.js';
import { OffsetIndex } from './offset-index.js';

it.each([0, 5, 100])('finds what a Map finds, with %i % of the offsets out of order', (percent) => {
  const random = new SimRandom(percent + 1);
  const rows = new Rows();
  const index = new OffsetIndex(rows);
  const expected = new Map<number, number>();
  const wrong: number[] = [];
  for (let step = 0; step < 20_000; step++) {
    const offset = random.below(100) < percent ? random.below(10_000) : step >> 1;
    const slot = expected.get(offset) ?? NONE;
    if (index.find(offset) !== slot) wrong.push(offset);
    if (slot === NONE) {
      const added = rows.allocate();
      rows.offset[added] = offset;
      index.add(added);
      expected.set(offset, added);
    } else if (random.below(2) === 0) {
      index.remove(slot);
      rows.free(slot);
      expected.delete(offset);
    }
  }
  for (let offset = 0; offset < 10_000; offset++)
    if (index.find(offset) !== (expected.get(offset) ?? NONE)) wrong.push(offset);
  expect(wrong).toEqual([]);
});
