import { AsyncResource } from 'node:async_hooks';
import { setImmediate as nextTick } from 'node:timers/promises';
import { jest } from '@jest/globals';

/** Time also passes while the event loop is busy, so that a loop that polls the clock ends. */
const BUSY_TICKS_PER_MS = 20;

/**
 * Replaces the global timers and clocks, and jumps to the next timer whenever nothing else can run. It suits only code
 * without I/O, which would look idle. Returns a function that restores real time.
 */
export function startVirtualTime(): () => Promise<void> {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate', 'clearImmediate'] });
  keepAsyncContext('setTimeout');
  keepAsyncContext('setInterval');
  const stop = new AbortController();
  const advancing = advance(stop.signal);
  return async () => {
    stop.abort();
    await advancing;
    jest.useRealTimers();
  };
}

async function advance(signal: AbortSignal): Promise<void> {
  for (let busyTicks = 0; !signal.aborted; await nextTick()) {
    if (!process.getActiveResourcesInfo().includes('Immediate')) jest.advanceTimersToNextTimer();
    else if (++busyTicks % BUSY_TICKS_PER_MS === 0) jest.advanceTimersByTime(1);
  }
}

/** A real timer runs in the async context that created it. Without that, the tests of leaked contexts could not fail. */
function keepAsyncContext(name: 'setTimeout' | 'setInterval'): void {
  globalThis[name] = new Proxy(globalThis[name], {
    apply: (fake, _this, [run, delayMs = 1, ...args]) => fake(AsyncResource.bind(run), Math.max(1, delayMs), ...args),
  }) as typeof setTimeout;
}
