import { expect, it } from '@jest/globals';
import { DayHistory } from './day-history.js';

const MINUTE_MS = 60_000;
const at = (minutes: number) => Date.UTC(2026, 0, 1) + minutes * MINUTE_MS;
const queue = (name: string) => ({ kind: 'queue', name }) as const;
const outcomes = (succeeded: number, failures = 0, sumMs = 0) => ({ succeeded, failures, sumMs });

it('divides a report among its minutes, and leaves a gap where nothing was measured', () => {
  const history = new DayHistory();
  history.addOutcomes(queue('mail'), outcomes(40, 4), at(0.75), at(1.75));
  history.addOutcomes(queue('mail'), outcomes(0), at(3.1), at(3.2));
  for (const waitMs of [500, 9_000, 0]) history.addWait('mail', waitMs, at(1.5));
  expect(history.read(queue('mail'), at(3.5))).toMatchObject({
    fromMs: at(0),
    succeeded: [10, 30, null, 0],
    failed: [1, 3, null, 0],
    waitMs: [null, 9_000, null, null],
  });
});

it('keeps exactly the last day of three, and does not show it again a day later', () => {
  const history = new DayHistory();
  for (let minute = 0; minute < 4_320; minute++)
    history.addOutcomes(queue('mail'), outcomes(minute), at(minute), at(minute + 0.5));
  expect(history.read(queue('mail'), at(4_319.9)).succeeded).toEqual(
    Array.from({ length: 1_440 }, (_, step) => 2_880 + step),
  );
  expect(history.read(queue('mail'), at(4_320 + 1_440)).succeeded).toEqual([]);
});

it('adds up queues without calls, and gives a call its mean duration', () => {
  const history = new DayHistory();
  const call = { kind: 'call', name: 'price' } as const;
  for (const subject of [queue('a'), queue('b'), call])
    history.addOutcomes(subject, outcomes(3, 1, 200), at(0), at(0.5));
  expect(history.read(undefined, at(0.5))).toMatchObject({ succeeded: [6], failed: [2] });
  expect(history.read(call, at(0.5))).toMatchObject({ succeeded: [3], waitMs: [50] });
});

it('evicts only an idle series when it is full', () => {
  const history = new DayHistory(2);
  const kept = () => ['a', 'b', 'c'].filter((name) => history.read(queue(name), at(5)).waitMs.length > 0);
  for (const name of ['a', 'b', 'c']) history.addWait(name, 1, at(0));
  expect(kept()).toEqual(['a', 'b']);
  for (const name of ['a', 'c']) history.addWait(name, 1, at(5));
  expect(kept()).toEqual(['a', 'c']);
});
