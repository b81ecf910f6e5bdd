import { describe, expect, it } from '@jest/globals';
import { BlockingLimit } from './blocking-limit.js';

function setUp() {
  let nowMs = 0;
  const timers = new Set<{ dueMs: number; run: () => void }>();
  const after = (delayMs: number, run: () => void) => {
    const timer = { dueMs: nowMs + delayMs, run };
    timers.add(timer);
    return { cancel: () => void timers.delete(timer) };
  };
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs, after };
  const limit = new BlockingLimit(clock, { concurrency: 64, running: () => 0, limitChanged: () => {} });
  const wait = (ms: number) => {
    nowMs += ms;
    for (const timer of timers) if (timer.dueMs <= nowMs && timers.delete(timer)) timer.run();
  };
  /**
   * Simulates runs that start together, wait for I/O if `waitMs` is set, and then end in one tick. Each blocks the
   * event loop for its entry of `blockingMs`.
   */
  const run = (blockingMs: number[], waitMs?: number) => {
    const startedMs = nowMs;
    limit.started(startedMs);
    if (waitMs !== undefined) wait(waitMs);
    for (const ms of blockingMs) {
      nowMs += ms;
      limit.finished(startedMs);
    }
    wait(1);
    return limit.slots;
  };
  return { limit, run, wait };
}

describe('the limit of a blocking responder', () => {
  it('falls to the runs that fit, whether they compute before or after waiting', () => {
    expect(setUp().run(Array(20).fill(25))).toBe(5);
    expect(setUp().run(Array(20).fill(25), 500)).toBe(5);
  });

  it('ignores slow I/O, one slow run, and a block by other code', () => {
    expect(setUp().run(Array(20).fill(0), 5_000)).toBe(Infinity);
    expect(setUp().run([5_000])).toBe(Infinity);
    expect(setUp().run([0, 0, 5_000, 0], 500)).toBe(Infinity);
  });

  it('rises with each fast run, and is lifted after a quiet second', () => {
    const { limit, run, wait } = setUp();
    expect([run([200, 200]), run([200]), run([10]), run([10, 10])]).toEqual([1, 1, 2, 4]);
    wait(1_000);
    expect(limit.slots).toBe(Infinity);
  });
});
