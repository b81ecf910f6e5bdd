import { describe, expect, it } from '@jest/globals';
import { backoffDelayMs, ExponentialBackoff } from './backoff.js';
import { ZERO_UUID } from './ids.js';

/** A random source that returns `pick(limit)` and records the limit of each draw. */
function randomSource(pick: (limit: number) => number) {
  const limits: number[] = [];
  return { limits, uuid: () => ZERO_UUID, below: (limit: number) => (limits.push(limit), pick(limit)) };
}

describe('backoffDelayMs', () => {
  it('doubles up to the maximum', () => {
    const delays = [0, 1, 2, 3, 4, 5, 5_000].map((n) => backoffDelayMs({ initialMs: 100, maxMs: 1_000 }, n));
    expect(delays).toEqual([0, 100, 200, 400, 800, 1_000, 1_000]);
  });

  it('uses the given factor', () => {
    expect(backoffDelayMs({ initialMs: 10, maxMs: 1_000, factor: 3 }, 3)).toBe(90);
  });

  it('keeps an initial delay of 0 after any number of failures', () => {
    expect(backoffDelayMs({ initialMs: 0, maxMs: 1_000 }, 5_000)).toBe(0);
  });

  it.each([
    ['proportional', 82, 124, 41],
    ['proportional-ceil', 83, 124, 41],
    ['equal', 51, 103, 53],
  ] as const)('applies %s jitter after the maximum, with one draw', (jitter, lowest, highest, limit) => {
    const policy = { initialMs: 100, maxMs: 103, jitter };
    const low = randomSource(() => 0);
    const high = randomSource((below) => below - 1);
    expect([0, 2].map((failures) => backoffDelayMs(policy, failures, low))).toEqual([0, lowest]);
    expect(backoffDelayMs(policy, 2, high)).toBe(highest);
    expect(low.limits).toEqual([limit]);
  });

  it('throws if a policy with jitter has no random source', () => {
    expect(() => backoffDelayMs({ initialMs: 1, maxMs: 2, jitter: 'equal' }, 1)).toThrow('random source');
  });
});

describe('ExponentialBackoff', () => {
  it('counts failures and starts again after a reset', () => {
    const policy = { initialMs: 20, maxMs: 100, jitter: 'equal' } as const;
    const backoff = new ExponentialBackoff(
      policy,
      randomSource(() => 0),
    );
    expect([backoff.next(), backoff.next(), backoff.next()]).toEqual([10, 20, 40]);
    backoff.reset();
    expect(backoff.next()).toBe(10);
  });
});
