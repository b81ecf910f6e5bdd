import { describe, expect, it } from '@jest/globals';
import { DEFAULT_BUS_LIMITS, resolveLimits } from './limits.js';

const engineOf = (maxMessageBytes: number, runtime = {}) => ({
  name: 'small',
  capabilities: { maxMessageBytes, members: {}, runtime } as never,
});
const engine = engineOf(500_000);

describe('limits', () => {
  it('apply the given values over the defaults', () => {
    expect(resolveLimits({ concurrency: 3 }, engineOf(1 << 24))).toEqual({
      ...DEFAULT_BUS_LIMITS,
      concurrency: 3,
    });
  });

  it("cap the message size at the engine's limit", () => {
    expect(resolveLimits(undefined, engine).maxMessageBytes).toBe(500_000);
    expect(() => resolveLimits({ maxMessageBytes: 600_000 }, engine)).toThrow(
      "limits.maxMessageBytes is 600000, but the small engine accepts at most 500000 bytes; lower it, or raise the engine's limit",
    );
  });

  it.each([
    [128, {}, 8_192, 16],
    [4_096, {}, 100_000, 256],
    [128, { maxMessageBytes: 32 << 20 }, 8_192, 32],
    [128, { maxMessageBytes: 32 << 20, maxPendingSendBytes: 1 << 20 }, 8_192, 1],
  ])('for pending sends follow a heap of %i MiB, with %j', (heapMib, options, sends, sendMib) => {
    expect(resolveLimits(options, engineOf(1 << 30, { heapBytes: heapMib * 2 ** 20 }))).toMatchObject({
      maxPendingSends: sends,
      maxPendingSendBytes: sendMib * 2 ** 20,
    });
  });

  it('report the name, value and range of an invalid limit', () => {
    expect(() => resolveLimits({ maxPendingRequests: 0 }, engine)).toThrow(
      'limits.maxPendingRequests must be an integer from 1 to 1000000, got 0',
    );
    expect(() => resolveLimits({ concurrency: Number.NaN }, engine)).toThrow(
      'limits.concurrency must be an integer from 1 to 10000, got NaN',
    );
    const unknown = { concurency: 1 };
    expect(() => resolveLimits(unknown as object, engine)).toThrow('unknown option limits.concurency');
  });
});
