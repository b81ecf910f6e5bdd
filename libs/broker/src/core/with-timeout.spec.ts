import { describe, expect, it } from '@jest/globals';
import { ApiError } from '@trunkline/kernel';
import { errorName } from '@trunkline/kafka-protocol';
import { ManualClock } from '@trunkline/test-support';
import { adminError } from '../handlers/admin-error.js';
import { withTimeout } from './with-timeout.js';

describe('an admin request', () => {
  it('settles with the result of its work', async () => {
    const clock = new ManualClock();
    await expect(withTimeout(clock, 1000, Promise.resolve('done'))).resolves.toBe('done');
    await expect(withTimeout(clock, 1000, Promise.reject(new Error('broken')))).rejects.toThrow('broken');
    expect(clock.pending).toBe(0);
  });

  it.each([
    [1000, 1000],
    [0, 30_000],
    [-1, 30_000],
  ])('with a timeout of %i ms times out after %i ms', async (timeoutMs, limitMs) => {
    const clock = new ManualClock();
    const response = withTimeout(clock, timeoutMs, new Promise(() => {}));
    clock.advance(limitMs - 1);
    expect(clock.pending).toBe(1);
    clock.advance(1);
    await expect(response).rejects.toThrow(`REQUEST_TIMED_OUT: not completed after ${limitMs} ms`);
  });

  it('reports throttling with an error code that its version knows', () => {
    const throttled = new ApiError('THROTTLING_QUOTA_EXCEEDED', 'later');
    expect(errorName(adminError(throttled, 5, 6).errorCode)).toBe('REQUEST_TIMED_OUT');
    expect(errorName(adminError(throttled, 6, 6).errorCode)).toBe('THROTTLING_QUOTA_EXCEEDED');
    expect(adminError(undefined)).toEqual({ errorCode: 0, errorMessage: null });
  });
});
