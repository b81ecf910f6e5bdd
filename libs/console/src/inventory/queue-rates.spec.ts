import { expect, it } from '@jest/globals';
import { QueueRates } from './queue-rates.js';

it.each([
  [5, { addedPerSecond: 3, finishedPerSecond: 5, drainMs: 40_000 }],
  [undefined, { drainMs: 40_000 }],
])('derives the rates of a queue without a count of added jobs from its workers: %s', (finishedPerSecond, expected) => {
  const rates = new QueueRates();
  expect(rates.record('mail', { atMs: 0, unfinished: 100, finishedPerSecond })).toEqual({});
  expect(rates.record('mail', { atMs: 10_000, unfinished: 80, finishedPerSecond })).toEqual(expected);
});
