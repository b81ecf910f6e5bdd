import type { Clock, Timer } from './clock.js';

/** A timer that is this late shows that the process was blocked. Pending input then gets as long to be read. */
const STALL_MS = 100;
/** A process whose timers are always late must still notice a silent peer. */
const POSTPONEMENTS_MAX = 3;

/**
 * Like `clock.after`, for a timeout on a peer. After a blocked event loop, timers run before sockets are read, so a plain
 * timer would blame the peer for a response that has long arrived.
 */
export function afterPendingIo(clock: Pick<Clock, 'after' | 'monotonicMs'>, delayMs: number, run: () => void): Timer {
  let timer: Timer;
  const wait = (waitMs: number, postponements: number): void => {
    const lateMs = clock.monotonicMs() + waitMs + STALL_MS;
    timer = clock.after(waitMs, () => {
      if (postponements < POSTPONEMENTS_MAX && clock.monotonicMs() > lateMs) wait(STALL_MS, postponements + 1);
      else run();
    });
  };
  wait(delayMs, 0);
  return { cancel: () => timer.cancel() };
}
