import { createRequire } from 'node:module';
import { setImmediate as nextTick } from 'node:timers/promises';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { yieldsToEventLoop } from './time-slice.js';

/** Starts messages until it is told to yield, and records its name for each slice that it gets. */
function backlog(name: string, slices: number, order: string[]): Promise<void> {
  return new Promise((resolve) => {
    const resume = (): void => {
      if (order.push(name) && --slices === 0) return resolve();
      while (!yieldsToEventLoop(resume));
    };
    while (!yieldsToEventLoop(resume));
  });
}

describe('the time slice', () => {
  afterEach(async () => {
    jest.useRealTimers();
    jest.restoreAllMocks();
    await nextTick();
  });

  it('goes to the waiting backlogs round-robin', async () => {
    const order: string[] = [];
    await Promise.all(['a', 'b', 'c'].map((name) => backlog(name, 3, order)));
    expect(order.join('')).toBe('abcabcabc');
  });

  it('lets every backlog continue in one tick if other work has used the time', async () => {
    let nowMs = 0;
    jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
    const resumed: string[] = [];
    yieldsToEventLoop(() => {});
    nowMs += 25;
    const yields = ['a', 'b', 'c'].map((name) => yieldsToEventLoop(() => void resumed.push(name)));
    await nextTick();
    expect({ yields, resumed }).toEqual({ yields: [true, true, true], resumed: ['a', 'b', 'c'] });
  });

  it('does not charge a backlog for the work that follows its resumption', async () => {
    let nowMs = 0;
    jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
    yieldsToEventLoop(() => {});
    nowMs += 25;
    yieldsToEventLoop(() => {});
    await nextTick();
    nowMs += 25;
    expect(yieldsToEventLoop(() => {})).toBe(false);
  });

  it('ends under fake timers, also if they replace those of node:timers', async () => {
    jest.useFakeTimers({ doNotFake: ['performance'] });
    const timers = createRequire(import.meta.url)('node:timers') as { setImmediate(): unknown };
    jest.spyOn(timers, 'setImmediate').mockReturnValue(undefined);
    const order: string[] = [];
    await backlog('a', 2, order);
    expect(order).toEqual(['a', 'a']);
  });
});
