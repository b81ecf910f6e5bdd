import { describe, expect, it } from '@jest/globals';
import { type Exchange, type Interceptor, compose } from './interceptor.js';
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
