import { expect, it } from '@jest/globals';
import { isFirstTime, isFirstWithin } from './log-once.js';

it('allows one line for each owner and key', () => {
  const [owner, other] = [{}, {}];
  const allowed = [isFirstTime(owner), isFirstTime(owner), isFirstTime(owner, 'orders'), isFirstTime(other)];
  expect(allowed).toEqual([true, false, true, true]);
});

it('allows a limited number of keys', () => {
  const owner = {};
  const allowed = Array.from({ length: 5_000 }, (_, key) => isFirstTime(owner, String(key)));
  expect(allowed.filter(Boolean)).toHaveLength(1_000);
});

it('allows one line in each interval, however often it is asked', () => {
  const owner = {};
  const timesMs = [0, 600, 999, 1_000, 1_999, 2_500];
  expect(timesMs.filter((ms) => isFirstWithin(owner, { monotonicMs: () => ms }, 1_000))).toEqual([0, 1_000, 2_500]);
});
