import { expect, it } from '@jest/globals';
import type { Progress } from '@trunkline/bus/engine';
import { decodeProgress, encodeProgress } from './progress-codec.js';

const NOTHING: Progress = { finished: [], retries: [] };
const PROGRESS: Progress = {
  finished: [
    { from: 101, until: 150 },
    { from: 151, until: 1_000 },
  ],
  retries: [
    { offset: 100, attempt: 2, dueMs: 1_766_600_060_000, failures: { count: 1, firstMs: 1_766_600_000_000 } },
    { offset: 150, attempt: 3, dueMs: 1_766_600_000_005 },
  ],
};

it('round-trips through its text form', () => {
  expect(decodeProgress(100, encodeProgress(100, PROGRESS))).toEqual(PROGRESS);
  expect(decodeProgress(5, encodeProgress(5, NOTHING))).toEqual(NOTHING);
  expect(decodeProgress(5, '')).toEqual(NOTHING);
});

it('is ignored at another position', () => {
  expect(decodeProgress(99, encodeProgress(100, PROGRESS))).toEqual(NOTHING);
});
