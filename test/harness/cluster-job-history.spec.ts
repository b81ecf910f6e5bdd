import { describe, expect, it } from '@jest/globals';
import { type Attempt, JobHistory, repeatedJobs, findJobAnomalies, unfinished } from '../e2e/cluster/job-history.js';
import { type BlindPeriod, type LeasedRun, findLeaseAnomalies } from '../e2e/cluster/lease-history.js';

function history(jobs: Readonly<Record<number, 'accepted' | 'unknown' | 'failing'>>): JobHistory {
  const recorded = new JobHistory(3);
  for (const [value, state] of Object.entries(jobs)) {
    recorded.jobs.push({ value: Number(value), alwaysFails: state === 'failing', isAccepted: state !== 'unknown' });
  }
  return recorded;
}

const attempt = (value: number, more: Partial<Attempt> = {}): Attempt => {
  return { value, worker: 'a', number: 1, concurrentWorker: undefined, outcome: 'done', ...more };
};
const kinds = (recorded: JobHistory): string[] =>
  findJobAnomalies(recorded).map(({ kind, text }) => `${kind}: ${text}`);

describe('the job history checker', () => {
  it('accepts a completed job, an unacknowledged one, and a dead-lettered one that always fails', () => {
    const recorded = history({ 1: 'accepted', 2: 'unknown', 3: 'failing' });
    recorded.attempts.push(attempt(1), ...[1, 2, 3].map((number) => attempt(3, { number, outcome: 'failed' })));
    recorded.deadLettered.push(3);
    expect(kinds(recorded)).toEqual([]);
  });

  it('accepts and counts a job that was completed twice', () => {
    const recorded = history({ 1: 'accepted' });
    recorded.attempts.push(attempt(1), attempt(1, { worker: 'b' }), attempt(1, { worker: 'b', outcome: 'failed' }));
    expect([kinds(recorded), repeatedJobs(recorded)]).toEqual([[], 1]);
  });

  it('finds an accepted job that was never started, finished or dead-lettered', () => {
    const recorded = history({ 1: 'accepted', 2: 'accepted', 3: 'failing' });
    recorded.attempts.push(attempt(2, { outcome: 'running' }), attempt(3, { outcome: 'failed' }));
    expect(unfinished(recorded)).toHaveLength(3);
    expect(kinds(recorded)).toEqual([
      'lost-job: job 1 was accepted but not completed',
      'lost-job: job 2 was accepted but not completed',
      'lost-job: job 3 was accepted but not dead-lettered',
    ]);
  });

  it('finds a job that two workers held, and too many attempts', () => {
    const recorded = history({ 1: 'accepted', 2: 'failing' });
    recorded.attempts.push(
      attempt(1, { worker: 'b', concurrentWorker: 'a' }),
      attempt(2, { number: 4, outcome: 'failed' }),
    );
    recorded.deadLettered.push(2);
    expect(kinds(recorded)).toEqual([
      'held-twice: job 1 was held by a and b',
      'tried-too-often: a started attempt 4 of job 2',
    ]);
  });

  it('finds unexpected dead letters and jobs', () => {
    const recorded = history({ 1: 'accepted' });
    recorded.attempts.push(attempt(1), attempt(7));
    recorded.deadLettered.push(1, 8);
    expect(kinds(recorded)).toEqual([
      'invented-job: a received job 7, which was never enqueued',
      'wrongly-dead-lettered: job 1 never failed but was dead-lettered',
      'invented-job: job 8 was dead-lettered but never enqueued',
    ]);
  });
});

describe('the lease history checker', () => {
  /** A completed run of a job whose value is its offset. */
  const run = (worker: string, value: number, startMs: number, endMs: number, more = {}): LeasedRun => {
    return { worker, value, offset: value, key: 'k', startMs, endMs, finishedMs: endMs, ...more };
  };
  const lost = { finishedMs: Infinity };
  const frozen: BlindPeriod = { worker: 'a', fromMs: 5, toMs: 20, mayStart: false };
  const disconnected = { ...frozen, mayStart: true };

  it.each<[string, LeasedRun[], BlindPeriod[], string[]]>([
    ['consecutive jobs', [run('a', 1, 0, 5), run('b', 2, 5, 9)], [], []],
    ['jobs without a key', [run('a', 2, 0, 9, { key: null }), run('b', 1, 1, 9, { key: null })], [], []],
    ['a repeated sequence', [run('a', 1, 0, 1), run('a', 2, 1, 2), run('b', 1, 5, 6), run('b', 2, 6, 7)], [], []],
    ['a job on two workers', [run('a', 1, 0, 9), run('b', 1, 8, 12)], [], ['two-leases']],
    ['a takeover from a frozen worker', [run('a', 1, 0, 20), run('b', 1, 10, 30)], [frozen], []],
    ['a thawed worker that continues', [run('a', 1, 0, 25), run('b', 1, 10, 30)], [frozen], ['two-leases']],
    ['a thawed worker that starts a job', [run('b', 1, 10, 30), run('a', 1, 20, 20)], [frozen], ['two-leases']],
    ['a disconnected worker that starts a job', [run('b', 1, 10, 30), run('a', 1, 20, 20)], [disconnected], []],
    ['two jobs of a key at once', [run('a', 1, 0, 1), run('b', 1, 2, 9), run('a', 2, 3, 4)], [], ['key-overlap']],
    ['a job after an interrupted one', [run('a', 1, 0, 1, lost), run('a', 2, 2, 3)], [], ['key-order']],
    ['reversed jobs', [run('a', 2, 0, 1), run('a', 1, 2, 3)], [], ['key-order']],
    ['a finished job that returns', [run('a', 1, 0, 1), run('b', 2, 2, 3), run('b', 1, 4, 5)], [], ['revived-job']],
  ])('judges %s', (_name, runs, blindPeriods, expected) => {
    expect(findLeaseAnomalies({ runs, blindPeriods }).map(({ kind }) => kind)).toEqual(expected);
  });
});
