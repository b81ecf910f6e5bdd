import type { Clock, Timer } from './clock.js';

const STEP_MS = 1_000;

/** Like `clock.after`, for a deadline on this process's own work. A blocked event loop counts for at most a second. */
export function afterActiveTime(clock: Pick<Clock, 'after'>, delayMs: number, run: () => void): Timer {
  let timer: Timer;
  const wait = (leftMs: number): void => {
    timer = leftMs > STEP_MS ? clock.after(STEP_MS, () => wait(leftMs - STEP_MS)) : clock.after(leftMs, run);
  };
  wait(delayMs);
  return { cancel: () => timer.cancel() };
}
