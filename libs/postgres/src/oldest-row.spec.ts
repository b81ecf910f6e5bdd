import { expect, it } from '@jest/globals';
import { OldestRow } from './oldest-row.js';

it('restarts the age with each new oldest row, in a table that is never empty', () => {
  let nowMs = 0;
  const oldest = new OldestRow({ monotonicMs: () => nowMs } as never);
  const ages = [1, 2, 2, 2, 3].map((position) => {
    nowMs += 100_000;
    oldest.saw(position);
    return oldest.ageMs;
  });
  expect(ages).toEqual([0, 0, 100_000, 200_000, 0]);
});
