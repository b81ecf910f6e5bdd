import { expect, it } from '@jest/globals';
import { QueueRates } from './queue-rates.js';

it.each([
  ['a burst that is worked off', [0, 1_000, 900, 800, 700], 70_000],
  ['a growing backlog with brief falls', [0, 1_000, 900, 1_100, 1_000, 900], undefined],
  ['a backlog that stands', [0, 1_000, 1_000, 1_000, 1_000], undefined],
])('estimates the time to drain %s', (_, backlogs, expected) => {
  const rates = new QueueRates();
  const results = backlogs.map((unfinished, at) => rates.record('mail', { atMs: at * 10_000, unfinished }));
  expect(results.at(-1)!.drainMs).toBe(expected);
});

it.each([
  [5, { addedPerSecond: 3, finishedPerSecond: 5, drainMs: 40_000 }],
  [undefined, { drainMs: 40_000 }],
])('derives the rates of a queue without a count of added jobs from its workers: %s', (finishedPerSecond, expected) => {
  const rates = new QueueRates();
  expect(rates.record('mail', { atMs: 0, unfinished: 100, finishedPerSecond })).toEqual({});
  expect(rates.record('mail', { atMs: 10_000, unfinished: 80, finishedPerSecond })).toEqual(expected);
});
