import { describe, expect, it } from '@jest/globals';
import { TIERS, nextTier, slackOf } from './delay-tiers.js';

/** Follows a message through the tiers, and returns when it leaves the last one and which ones it used. */
function traverse(delayMs: number): { readonly atMs: number; readonly tiers: readonly number[] } {
  const slackMs = slackOf(delayMs);
  const tiers: number[] = [];
  let nowMs = 0;
  while (nowMs < delayMs) {
    const { index, readyAtMs } = nextTier(nowMs, delayMs, slackMs);
    if (!(readyAtMs > nowMs && index >= 0 && index < TIERS)) throw new Error(`tier ${index} until ${readyAtMs}`);
    tiers.push(index);
    nowMs = readyAtMs;
  }
  return { atMs: nowMs, tiers };
}

const DAY_MS = 86_400_000;
const DELAYS_MS = Array.from({ length: 2_000 }, (_, at) => Math.ceil(1.012 ** at)).filter((ms) => ms < 30 * DAY_MS);

describe('delay tiers', () => {
  it('end every delay exactly on time', () => {
    expect(DELAYS_MS.filter((delayMs) => traverse(delayMs).atMs !== delayMs)).toEqual([]);
  });

  it('need fewer than four tiers on average up to an hour, and fewer than 40 for 30 days', () => {
    const hops = DELAYS_MS.filter((ms) => ms <= 3_600_000).map((ms) => traverse(ms).tiers.length);
    expect(hops.reduce((sum, count) => sum + count, 0) / hops.length).toBeLessThan(4);
    expect(traverse(30 * DAY_MS).tiers.length).toBeLessThan(40);
  });

  it('use the first tier for a message that has just become due', () => {
    expect(nextTier(1_000, 900, 0)).toEqual({ index: 0, readyAtMs: 900 });
  });

  it('keep the messages of a tier in order, within the wait of that tier', () => {
    const ready = new Map<number, number>();
    for (let nowMs = 0; nowMs < 100_000; nowMs += 97) {
      const delayMs = 1 + ((nowMs * 7_919) % 600_000);
      const { index, readyAtMs } = nextTier(nowMs, nowMs + delayMs, slackOf(delayMs));
      const before = ready.get(index) ?? 0;
      // A message's last tier may be shortened. The forwarder holds the earlier messages in memory, so they do not
      // block it.
      expect(readyAtMs).toBeGreaterThanOrEqual(before - 50 * 2 ** index);
      ready.set(index, Math.max(before, readyAtMs));
    }
  });
});
