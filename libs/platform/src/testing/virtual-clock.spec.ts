import { describe, expect, it } from '@jest/globals';
import { VirtualClock } from './virtual-clock.js';

describe('a virtual clock', () => {
  it('runs due timers by time, then by creation order, and skips cancelled ones', () => {
    const clock = new VirtualClock();
    const ran: string[] = [];
    const beganMs = clock.monotonicMs();
    const note = (name: string) => () => void ran.push(`${name} ${clock.monotonicMs() - beganMs}`);
    clock.after(20, note('c'));
    clock.after(10, note('a'));
    clock.after(10, note('b'));
    clock.after(5, note('never')).cancel();
    clock.after(21, note('later'));
    clock.advance(20);
    expect(ran).toEqual(['a 10', 'b 10', 'c 20']);
    expect([clock.pending, clock.untilNextMs]).toEqual([1, 1]);
  });

  it('waits at each timer until the work that it started has settled', async () => {
    const clock = new VirtualClock(0);
    const ran: number[] = [];
    const again = async (): Promise<void> => {
      await Promise.resolve();
      ran.push(clock.nowMs());
      clock.after(1_000, () => void again());
    };
    clock.after(1_000, () => void again());
    await clock.pass(3_500);
    expect(ran).toEqual([1_000, 2_000, 3_000]);
    expect(clock.nowMs()).toBe(3_500);
  });
});
