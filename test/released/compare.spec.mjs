import { expect, it } from '@jest/globals';
import { compare } from './compare.mjs';

const difference = { test: 'cleans jobs', error: /still open/ };
const failure = { name: 'a queue cleans jobs', status: 'failed', error: 'a letter is still open' };

it('accepts a failure only if both its test and its error are listed', () => {
  const unlisted = [
    { ...failure, error: 'timed out' },
    { ...failure, name: 'a queue retries jobs' },
  ];
  expect(compare([failure, ...unlisted], [difference])).toEqual({ listed: [failure], unlisted, stale: [] });
});

it('reports an entry whose test passes or does not exist, but not one whose test was skipped', () => {
  expect(compare([{ ...failure, status: 'passed' }], [difference]).stale).toEqual([difference]);
  expect(compare([], [difference]).stale).toEqual([difference]);
  expect(compare([{ ...failure, status: 'skipped' }], [difference]).stale).toEqual([]);
});
