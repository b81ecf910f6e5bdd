import { expect, it } from '@jest/globals';
import type { AnnouncedHandler } from '@trunkline/bus/engine';
import { announcedHandler } from '../../test/announcements.js';
import { waitReasons } from './wait-reasons.js';

const busy = { inFlight: 2, settings: { concurrency: 2 } };

it.each<[string, number, Partial<AnnouncedHandler>[], string]>([
  ['a dead worker is still announced', 0, [busy], 'no-workers'],
  ['a second worker does not announce itself', 2, [{ jobKinds: ['csv'] }], 'unknown'],
  ['a worker of an earlier release names no kinds', 2, [{ jobKinds: ['csv'] }, {}], 'unknown'],
  ['only the worker of another kind is idle', 2, [{ jobKinds: ['csv'] }, busy], 'workers-busy'],
  ['one of two breakers is open', 2, [{ state: 'failed', breaker: 'open' }, {}], 'unknown'],
  ['the only breaker is open', 1, [{ state: 'failed', breaker: 'open' }], 'workers-stopped'],
  ['the global concurrency is used up', 2, [busy, { settings: { globalConcurrency: 2 } }], 'global-concurrency'],
  ['the worker has a rate limit', 1, [{ settings: { rateCount: 1, ratePerMs: 1_000 } }], 'rate'],
])('explains a waiting job if %s', (_, workers, announced, code) => {
  const handlers = announced.map((changes) => announcedHandler('exports', { kind: 'work', ...changes }));
  const facts = { stats: { isPaused: false, workers }, handlers, nowMs: 0 };
  expect(waitReasons(facts, { state: 'waiting', kind: 'pdf' })).toMatchObject([{ code }]);
});

it.each<[Partial<AnnouncedHandler>[], string]>([
  [[{ limitName: 'model' }], 'Its workers share the limit model.'],
  [[{ limitName: 'model', heldUntilMs: 1_000 }], 'Its workers share the limit model.'],
  [
    [{ limitName: 'model' }, { limitName: 'model', heldUntilMs: 31_000 }],
    'A SlowDown holds the limit model for 30 seconds.',
  ],
  [[{ state: 'paused', heldUntilMs: 31_000 }], 'A SlowDown holds its workers for 30 seconds.'],
  [[{ heldUntilMs: 31_000 }], 'A SlowDown holds its workers for 30 seconds.'],
  [[{ heldUntilMs: 31_000 }, busy], 'Its workers are fully occupied with 2 jobs.'],
])('names the limit or the hold of the workers %j', (announced, text) => {
  const handlers = announced.map((changes) => announcedHandler('exports', { kind: 'work', ...changes }));
  const facts = { stats: { isPaused: false, workers: handlers.length }, handlers, nowMs: 1_000 };
  expect(waitReasons(facts, { state: 'waiting' })).toMatchObject([{ text }]);
});
