import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { ByteRate } from './byte-rate.js';

const WINDOWS = { windowMs: 1000, count: 11 };

describe('a rate over windows', () => {
  it('allows one window’s worth immediately, and then the rate', () => {
    const rate = new ByteRate(WINDOWS);
    expect(rate.leftBytes(100, 0)).toBe(100);
    rate.record(100, 0);
    expect([rate.leftBytes(100, 0), rate.leftBytes(100, 1000), rate.leftBytes(100, 1500)]).toEqual([0, 0, 50]);
  });

  it('computes the delay', () => {
    const rate = new ByteRate(WINDOWS);
    rate.record(300, 0);
    expect([rate.restMs(100, 0), rate.restMs(100, 1000), rate.restMs(100, 3000)]).toEqual([3000, 2000, 0]);
  });

  it('accumulates unused allowance over its windows, and no longer', () => {
    const rate = new ByteRate(WINDOWS);
    rate.record(1, 0);
    expect(rate.leftBytes(100, 10_000)).toBe(999);
    expect(rate.leftBytes(100, 11_000)).toBe(100);
  });

  it('ends a delay when the window that caused it expires', () => {
    const rate = new ByteRate(WINDOWS);
    rate.record(5000, 0);
    rate.record(100, 2000);
    expect(rate.restMs(100, 2000)).toBe(9000);
    expect(rate.restMs(100, 10_999)).toBe(1);
    expect(rate.restMs(100, 11_000)).toBe(0);
  });

  it('lets a rate of zero pass a little once per span of windows, as Kafka does', () => {
    const rate = new ByteRate(WINDOWS);
    expect(rate.restMs(0, 0)).toBe(0);
    rate.record(1, 0);
    expect(rate.restMs(0, 1)).toBe(10_999);
  });

  it('holds for a caller that obeys the delay, which is no longer than needed', async () => {
    const moves = fc.array(fc.integer({ min: 1, max: 3000 }), { minLength: 20, maxLength: 200 });
    await fc.assert(
      fc.property(moves, fc.integer({ min: 500, max: 5000 }), (sizes, perSecond) => {
        const rate = new ByteRate(WINDOWS);
        let [nowMs, total] = [0, 0];
        for (const size of sizes) {
          const restMs = rate.restMs(perSecond, nowMs);
          if (restMs > 1) expect(rate.leftBytes(perSecond, nowMs + restMs - 1)).toBeLessThan(0);
          nowMs += Math.ceil(restMs);
          expect(rate.leftBytes(perSecond, nowMs)).toBeGreaterThanOrEqual(-1e-6);
          rate.record(size, nowMs);
          total += size;
        }
        // Allows for the first window's worth and the last transfer.
        expect(total).toBeLessThanOrEqual((perSecond * (nowMs + 2 * WINDOWS.windowMs)) / 1000 + 3000);
      }),
    );
  });
});
