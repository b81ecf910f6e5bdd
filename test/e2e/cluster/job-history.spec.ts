import { describe, expect, it } from '@jest/globals';
import { type Attempt, JobHistory, repeatedJobs, findJobAnomalies, unfinished } from './job-history.js';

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
