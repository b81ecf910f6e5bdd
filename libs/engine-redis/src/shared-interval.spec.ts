import { describe, expect, it } from '@jest/globals';
import { alignedClock } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { SharedInterval } from './shared-interval.js';

describe('an aligned clock', () => {
  it('runs timers that started at different times on one timer, and none of them late', () => {
    const clock = new ManualClock();
    const startMs = clock.monotonicMs();
    const times: number[] = [];
    for (const delayMs of [2_000, 1_000, 500]) {
      clock.advance(550);
      alignedClock(clock).after(delayMs, () => times.push(clock.monotonicMs() - startMs));
    }
    expect(clock.pending).toBe(1);
    clock.advance(1_000);
    expect(times).toEqual([2_000, 2_000, 2_000]);
  });

  it('cancels a timer without the others that are due with it', () => {
    const clock = new ManualClock();
    const fired: string[] = [];
    alignedClock(clock).after(100, () => {
      fired.push('first');
      second.cancel();
    });
    const second = alignedClock(clock).after(100, () => fired.push('second'));
    const third = alignedClock(clock).after(100, () => fired.push('third'));
    alignedClock(clock).after(100, () => fired.push('fourth'));
    third.cancel();
    clock.advance(100);
    expect(fired).toEqual(['first', 'fourth']);
  });

  it('keeps its period after the clock was set back, as by fake timers', () => {
    let clock = new ManualClock();
    const aligned = alignedClock({
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs, run) => clock.after(delayMs, run),
    });
    let fired = 0;
    clock.advance(60_000);
    aligned.after(100, () => (fired += 1));
    clock.advance(100);
    clock = new ManualClock();
    aligned.after(100, () => (fired += 1));
    clock.advance(100);
    expect(fired).toBe(2);
  });

  it('does not repeat a tick that fired just before its time', () => {
    const clock = new ManualClock();
    const early = {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs: number, run: () => void) => clock.after(Math.max(1, delayMs - 1), run),
    };
    const startMs = clock.monotonicMs();
    const times: number[] = [];
    const stop = new SharedInterval(early, 100).onTick((nowMs) => times.push(nowMs - startMs));
    clock.advance(300);
    stop();
    expect({ times, pending: clock.pending }).toEqual({ times: [99, 199, 299], pending: 0 });
  });
});
