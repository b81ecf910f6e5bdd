import { describe, expect, it } from '@jest/globals';
import { TIERS, nextTier, slackOf } from './delay-tiers.js';

/** A message's way up to its time: when it is through, and over how many rungs. */
function climb(delayMs: number): { readonly atMs: number; readonly rungs: readonly number[] } {
  const slackMs = slackOf(delayMs);
  const rungs: number[] = [];
  let nowMs = 0;
  while (nowMs < delayMs) {
    const { index, readyAtMs } = nextTier(nowMs, delayMs, slackMs);
    if (!(readyAtMs > nowMs && index >= 0 && index < TIERS)) throw new Error(`rung ${index} until ${readyAtMs}`);
    rungs.push(index);
    nowMs = readyAtMs;
  }
  return { atMs: nowMs, rungs };
}

const DAY_MS = 86_400_000;
const DELAYS_MS = Array.from({ length: 2_000 }, (_, at) => Math.ceil(1.012 ** at)).filter((ms) => ms < 30 * DAY_MS);

describe('the ladder of delays', () => {
  it('lets every delay end exactly', () => {
    expect(DELAYS_MS.filter((delayMs) => climb(delayMs).atMs !== delayMs)).toEqual([]);
  });

  it('takes four rungs on average up to an hour, and each day one more', () => {
    const hops = DELAYS_MS.filter((ms) => ms <= 3_600_000).map((ms) => climb(ms).rungs.length);
    expect(hops.reduce((sum, count) => sum + count, 0) / hops.length).toBeLessThan(4);
    expect(climb(30 * DAY_MS).rungs.length).toBeLessThan(40);
  });

  it('has a place for what fell due a moment ago', () => {
    expect(nextTier(1_000, 900, 0)).toEqual({ index: 0, readyAtMs: 900 });
  });

  it('keeps who waits on a rung in order, but for the slack', () => {
    const ready = new Map<number, number>();
    for (let nowMs = 0; nowMs < 100_000; nowMs += 97) {
      const delayMs = 1 + ((nowMs * 7_919) % 600_000);
      const { index, readyAtMs } = nextTier(nowMs, nowMs + delayMs, slackOf(delayMs));
      const before = ready.get(index) ?? 0;
      // Half a rung at most is cut off the last stop: whoever is behind waits in memory, not behind him.
      expect(readyAtMs).toBeGreaterThanOrEqual(before - 50 * 2 ** index);
      ready.set(index, Math.max(before, readyAtMs));
    }
  });
});
