import { expect, it } from '@jest/globals';
import { type Entry, findAnomalies } from '../e2e/power-cut/journal.js';

/** Each step is a type and the number of a job. Its time is its position. */
const journalOf = (steps: string) =>
  steps.split(', ').map((step, atMs) => ({ type: step.split(' ')[0], id: `job-a-${step.at(-1)}`, atMs }) as Entry);

it.each([
  ['acknowledged 1, ran 1, ran 1, finished 1, ran 2, stored 1, stored 2', []],
  ['acknowledged 1, ran 1', ['lost: job-a-1']],
  ['acknowledged 1, stored 1', ['skipped: job-a-1']],
  ['ran 1, stored 1, stored 1', ['stored twice: job-a-1']],
  ['ran 1, finished 1, ran 1, stored 1', ['ran after its result: job-a-1']],
  ['acknowledged 1, acknowledged 2, ran 2, ran 1, stored 1, stored 2', ['out of order: job-a-2']],
  ['misdirected 1', ["got another call's reply: job-a-1"]],
])('checks the journal "%s"', (steps, anomalies) => {
  expect(findAnomalies(journalOf(steps), () => false)).toEqual(anomalies);
});

it('excuses only what the server was allowed to lose', () => {
  const journal = journalOf('acknowledged 1, finished 2, acknowledged 3, ran 2, stored 2');
  expect(findAnomalies(journal, (atMs) => atMs < 2)).toEqual(['lost: job-a-3']);
});
