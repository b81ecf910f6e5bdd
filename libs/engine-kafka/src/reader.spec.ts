import { expect, it } from '@jest/globals';
import { resumeOffset } from './reader.js';
import { StableOffsetWatch } from './stable-offset-watch.js';

it.each([
  ['lost its start resumes at the new start', 500, 400, 380, 500],
  ['was truncated resumes at the first unfinished message', 350, 400, 300, 300],
  ['was truncated below the position resumes at the truncation point', 250, 400, 300, 250],
  ['was re-created resumes at offset 0', 0, 400, 300, 0],
])('a log that %s', (_, found, nextOffset, position, expected) => {
  expect(resumeOffset(found, nextOffset, position)).toBe(expected);
});

it('reports a partition whose last stable offset stays behind its end for longer than any transaction', () => {
  const watch = new StableOffsetWatch();
  const check = (lastStableOffset: number, highWatermark: number, minutes: number) =>
    watch.check('orders/0', { lastStableOffset, highWatermark }, minutes * 60_000);
  expect([check(5, 5, 0), check(5, 5, 60), check(5, 9, 61), check(7, 9, 70), check(7, 9, 80)]).toEqual(
    Array(5).fill(undefined),
  );
  expect(check(7, 20, 86)).toContain('orders/0 is blocked at offset 7');
  expect(check(20, 20, 87)).toBeUndefined();
});
