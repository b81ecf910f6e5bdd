import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import { type Exchange, type Interceptor, compose, timeout } from './interceptor.js';
import type { Message } from './messages/message.js';

const exchange: Exchange = {
  kind: 'work',
  channel: 'q',
  payload: 1,
  message: {} as Message,
  signal: new AbortController().signal,
};

describe('interceptors', () => {
  it('wrap the handler, the first one outermost', async () => {
    const seen: string[] = [];
    const recording =
      (name: string): Interceptor =>
      (next) =>
      async (given) => {
        seen.push(`${name} in`);
        const result = await next({ ...given, payload: Number(given.payload) + 1 });
        seen.push(`${name} out`);
        return result;
      };
    const run = compose([recording('a'), recording('b')], async ({ payload }) => payload);
    expect(await run(exchange)).toBe(3);
    expect(seen).toEqual(['a in', 'b in', 'b out', 'a out']);
  });
});

describe('the timeout interceptor', () => {
  it('fails the attempt and aborts its signal', async () => {
    const clock = new ManualClock();
    let reason: unknown;
    const run = timeout(
      100,
      clock,
    )(async ({ signal }) => {
      signal.addEventListener('abort', () => (reason = signal.reason));
      await new Promise(() => {});
    });
    const result = run(exchange);
    clock.advance(100);
    await expect(result).rejects.toMatchObject({
      code: 'TIMED_OUT',
      message: expect.stringContaining('q: the handler timed out after 100 ms'),
    });
    expect(reason).toMatchObject({ code: 'TIMED_OUT' });
  });

  it('returns the result of a fast handler and cancels its timer', async () => {
    const clock = new ManualClock();
    expect(await timeout(100, clock)(async () => 5)(exchange)).toBe(5);
    expect(clock.pending).toBe(0);
  });
});
