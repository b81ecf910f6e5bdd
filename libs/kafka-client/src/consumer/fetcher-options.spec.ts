import { describe, expect, it } from '@jest/globals';
import { consumerSettings } from './consumer-options.js';
import { FETCHER_DEFAULTS, fetcherSettings } from './fetcher-options.js';

describe('fetcher options', () => {
  it('have defaults, and are frozen', () => {
    expect(fetcherSettings()).toEqual(FETCHER_DEFAULTS);
    expect(Object.isFrozen(fetcherSettings({ maxWaitMs: 5 }))).toBe(true);
  });

  it('are rejected with the name, the value and the allowed range', () => {
    expect(() => fetcherSettings({ maxWaitMs: -1 })).toThrow(
      '[MISUSE] fetcher: invalid maxWaitMs: -1; use an integer from 0 to 600000',
    );
    expect(() => fetcherSettings({ minBytes: 0.5 })).toThrow('invalid minBytes: 0.5');
    expect(() => consumerSettings({ maxPollRecords: 0 })).toThrow('invalid maxPollRecords: 0; use an integer from 1');
  });

  it('reject an unknown enum value', () => {
    const options: { reset: 'earliest' } = JSON.parse('{ "reset": "smallest" }');
    expect(() => fetcherSettings(options)).toThrow('invalid reset: smallest; use earliest or latest or none');
  });
});
