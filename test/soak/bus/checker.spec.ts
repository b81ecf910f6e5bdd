import { describe, expect, it } from '@jest/globals';
import { JobHistory, findJobAnomalies } from '../../e2e/cluster/job-history.js';
import { type LogEntry, checkEvents, addJobEvents } from './checker.js';

const event = (source: string, type: string, more: Partial<LogEntry> = {}): LogEntry => ({
  at: 0,
  source,
  type,
  ...more,
});

describe('the event log checks of the bus soak', () => {
  const job = (...events: LogEntry[]): string[] => {
    const history = new JobHistory(3);
    const enqueued = [event('front', 'enqueued', { value: 7 }), event('front', 'accepted', { value: 7 })];
    addJobEvents([...enqueued, ...events], history);
    return findJobAnomalies(history).map(({ kind }) => kind);
  };
  const at = (source: string, type: string, ownsPartition = true, attempt = 1): LogEntry =>
    event(source, type, { value: 7, attempt, ownsPartition });

  it('accept a completed or retried job, and report an unfinished one as lost', () => {
    expect(job(at('a', 'started'), at('a', 'done'))).toEqual([]);
    expect(job(at('a', 'started'), at('b', 'started'), at('b', 'done'))).toEqual([]);
    expect(job(at('a', 'started'))).toEqual(['lost-job']);
  });

  it('report too many attempts, not counting those that crashed their process', () => {
    const tried = (source: string, ...attempts: number[]): LogEntry[] =>
      attempts.flatMap((attempt) => [at(source, 'started', true, attempt), at(source, 'failed', true, attempt)]);
    const done = [at('z', 'started'), at('z', 'done')];
    expect(job(...tried('a', 1, 2, 3), ...done)).toEqual([]);
    expect(job(...tried('a', 1, 2, 3, 4), ...done)).toEqual(['tried-too-often']);
    expect(job(at('a', 'started'), ...tried('b', 2, 3, 4), ...done)).toEqual([]);
    expect(job(at('a', 'started'), ...tried('b', 2, 3, 4, 5), ...done)).toEqual(['tried-too-often']);
    expect(job(...tried('a', 1, 2), ...tried('a', 1, 2, 3), ...done)).toEqual([]);
  });

  it('report a job that two workers held at the same time', () => {
    expect(job(at('a', 'started'), at('b', 'started'), at('a', 'done'), at('b', 'done'))).toEqual(['held-twice']);
    expect(job(at('a', 'started'), at('b', 'started'), at('a', 'done', false), at('b', 'done'))).toEqual([]);
  });

  it('count events that were reordered, lost or redelivered', () => {
    const countsFor = (...received: number[]) => {
      const published = [0, 1, 2].map((number) => event('front', 'published', { key: 1, number }));
      return checkEvents([...published, ...received.map((number) => event('a', 'received', { key: 1, number }))]);
    };
    expect(countsFor(0, 1, 2)).toEqual({ received: 3, redelivered: 0, lost: 0 });
    expect(countsFor(0, 1, 0, 1, 2)).toEqual({ received: 5, redelivered: 2, lost: 0 });
    expect(countsFor(0, 2)).toEqual({ received: 2, redelivered: 0, lost: 1 });
    expect(countsFor(0, 1)).toEqual({ received: 2, redelivered: 0, lost: 1 });
    expect(countsFor(0, 2, 1)).toEqual({ received: 3, redelivered: 0, lost: 1 });
    expect(countsFor(0, 3, 1, 2, 3)).toEqual({ received: 5, redelivered: 1, lost: 2 }); // Publishing 3 failed, but it was delivered anyway.
  });
});
