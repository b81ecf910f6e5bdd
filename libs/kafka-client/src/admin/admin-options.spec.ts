import { describe, expect, it } from '@jest/globals';
import { ADMIN_DEFAULTS, type AdminOptions, adminSettings } from './admin-options.js';

describe('admin options', () => {
  it('have defaults', () => {
    expect(adminSettings()).toEqual(ADMIN_DEFAULTS);
  });

  it('override the defaults unless they are undefined', () => {
    const settings = adminSettings({ timeoutMs: 7, retryBackoffMs: undefined } as unknown as AdminOptions);
    expect(settings).toEqual({ ...ADMIN_DEFAULTS, timeoutMs: 7 });
  });

  it('are frozen', () => {
    expect(Object.isFrozen(adminSettings({ timeoutMs: 7 }))).toBe(true);
  });

  it('are rejected with the allowed range', () => {
    expect(() => adminSettings({ timeoutMs: 0 })).toThrow(
      '[MISUSE] admin option timeoutMs must be an integer from 1 to 2147483647, got 0',
    );
    expect(() => adminSettings({ maxItemsPerRequest: 1.5 })).toThrow(
      '[MISUSE] admin option maxItemsPerRequest must be an integer from 1 to 100000, got 1.5',
    );
  });

  it('are rejected if the name is unknown', () => {
    expect(() => adminSettings({ retires: 3 } as AdminOptions)).toThrow('[MISUSE] unknown admin option retires');
  });
});
