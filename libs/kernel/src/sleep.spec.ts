import { getEventListeners } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import { sleep } from './sleep.js';

function manualClock() {
  const timers = new Map<() => void, number>();
  const after = (delayMs: number, run: () => void) => {
    timers.set(run, delayMs);
    return { cancel: () => void timers.delete(run) };
  };
  return { timers, after };
}

describe('sleep', () => {
  it('resolves when the timer fires, and removes its listener', async () => {
    const clock = manualClock();
    const { signal } = new AbortController();
    const sleeping = sleep(clock, 50, signal);
    expect(await Promise.race([sleeping, Promise.resolve('pending')])).toBe('pending');
    expect([...clock.timers.values()]).toEqual([50]);
    for (const run of clock.timers.keys()) run();
    await sleeping;
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  it('resolves when any signal is aborted, and cancels its timer', async () => {
    const clock = manualClock();
    const [first, second] = [new AbortController(), new AbortController()];
    const sleeping = sleep(clock, 50, first.signal, undefined, second.signal);
    second.abort();
    await sleeping;
    expect(clock.timers.size).toBe(0);
    expect(getEventListeners(first.signal, 'abort')).toEqual([]);
  });

  it('sets no timer if a signal is already aborted', async () => {
    const clock = manualClock();
    const sleeping = sleep(clock, 50, AbortSignal.abort());
    expect(clock.timers.size).toBe(0);
    await sleeping;
  });
});
