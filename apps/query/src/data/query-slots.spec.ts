import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import type { QueryError } from './query-error.js';
import { QuerySlots } from './query-slots.js';

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

/** Starts queries with these durations together, and collects their outcomes in the order in which they occur. */
function start(slots: QuerySlots, durationsMs: number[]): string[] {
  const outcomes: string[] = [];
  for (const [index, durationMs] of durationsMs.entries()) {
    slots.acquire().then(
      (release) => {
        outcomes.push(`${index} started`);
        return setTimeout(release, durationMs);
      },
      ({ code }: QueryError) => outcomes.push(`${index} ${code}`),
    );
  }
  return outcomes;
}

it('runs a long burst of quick queries in order, beside a slow one', async () => {
  const durationsMs = [60_000, ...Array.from({ length: 20 }, () => 500)];
  const outcomes = start(new QuerySlots(2), durationsMs);
  await jest.advanceTimersByTimeAsync(400);
  expect(outcomes).toHaveLength(2);
  await jest.advanceTimersByTimeAsync(10_000);
  expect(outcomes).toEqual(durationsMs.map((_, index) => `${index} started`));
});

it('rejects the waiting queries while slow ones hold every slot, and admits queries again afterwards', async () => {
  const slots = new QuerySlots(2);
  const outcomes = start(slots, [5_000, 100, 5_000, 1, 1]);
  await jest.advanceTimersByTimeAsync(1_100);
  expect(outcomes).toEqual(['0 started', '1 started', '2 started', '3 OVERLOADED', '4 OVERLOADED']);
  const next = start(slots, [1]);
  await jest.advanceTimersByTimeAsync(1);
  expect(next).toEqual(['0 OVERLOADED']);
  await jest.advanceTimersByTimeAsync(4_000);
  const later = start(slots, [5_000, 5_000, 1]);
  await jest.advanceTimersByTimeAsync(1_000);
  expect(later).toEqual(['0 started', '1 started', '2 OVERLOADED']);
});
