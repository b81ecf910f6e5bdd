import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import { CopyThrottle } from './copy-throttle.js';

describe('the throttle of copies between directories', () => {
  it('shares the current rate between all callers', async () => {
    const clock = new ManualClock();
    let rate = 1000;
    const pace = new CopyThrottle(clock, () => rate);
    const passed: string[] = [];
    const take = (name: string, bytes: number): void => {
      void pace.take(bytes).then(() => passed.push(name));
    };
    const after = async (ms: number): Promise<string> => {
      clock.advance(ms);
      await new Promise(setImmediate);
      return passed.splice(0).join(' ');
    };
    take('a', 500);
    take('b', 1000);
    expect([await after(499), await after(1), await after(999), await after(1)]).toEqual(['', 'a', '', 'b']);
    rate = Infinity;
    take('c', 1e12);
    expect(await after(0)).toBe('c');
  });
});
