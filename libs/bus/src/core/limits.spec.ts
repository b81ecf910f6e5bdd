import { describe, expect, it } from '@jest/globals';
import { DEFAULT_BUS_LIMITS, resolveLimits } from './limits.js';

const engine = { name: 'small', messageBytesMax: 500_000 };

describe('limits', () => {
  it('are the defaults, and what was given over them', () => {
    expect(resolveLimits({ concurrency: 3 }, { ...engine, messageBytesMax: 1 << 24 })).toEqual({
      ...DEFAULT_BUS_LIMITS,
      concurrency: 3,
    });
  });

  it('let a message be no larger than its engine takes', () => {
    expect(resolveLimits(undefined, engine).maxMessageBytes).toBe(500_000);
    expect(() => resolveLimits({ maxMessageBytes: 600_000 }, engine)).toThrow(
      "limits.maxMessageBytes is 600000, but the small engine accepts at most 500000 bytes; lower it, or raise the engine's limit",
    );
  });

  it('name the limit, the value and what is allowed', () => {
    expect(() => resolveLimits({ maxPendingRequests: 0 }, engine)).toThrow(
      'limits.maxPendingRequests must be an integer from 1 to 1000000, got 0',
    );
    expect(() => resolveLimits({ concurrency: Number.NaN }, engine)).toThrow('limits.concurrency is NaN');
    const unknown = { concurency: 1 };
    expect(() => resolveLimits(unknown as object, engine)).toThrow('limits.concurency ');
  });
});
