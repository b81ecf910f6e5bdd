import { expect, it } from '@jest/globals';
import { fromUtf8 } from '@trunkline/kernel';
import { TimeHeader } from './time-header.js';

it.each([
  ['the end of a year', Date.UTC(2027, 0)],
  ['the epoch', 0],
  ['the year 10000', Date.UTC(10_000, 0)],
])('ce_time is the ISO date around %s, also if the clock steps back or has fractions', (_, startMs) => {
  const header = new TimeHeader();
  const times = [-1_000, -1, -0.5, 0, 0, 7, 7.9, 70, 999, 1_000, 61_007, 7, -999].map((ms) => startMs + ms);
  const encoded = times.map((ms) => header.at(ms));
  expect(encoded.map(fromUtf8)).toEqual(times.map((ms) => new Date(ms).toISOString()));
});
