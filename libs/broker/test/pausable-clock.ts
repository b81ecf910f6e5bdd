import type { Clock, Timer } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';

/** The real clock, except that no monotonic time passes and no timer fires while it is paused. */
export class PausableClock implements Clock {
  #pausedAtMs: number | undefined;
  #skippedMs = 0;
  readonly #held: (() => void)[] = [];

  nowMs(): number {
    return nodeClock.nowMs();
  }

  monotonicMs(): number {
    return (this.#pausedAtMs ?? nodeClock.monotonicMs()) - this.#skippedMs;
  }

  after(delayMs: number, run: () => void): Timer {
    const dueMs = this.monotonicMs() + delayMs;
    let isCancelled = false;
    const check = (): void => {
      if (isCancelled) return;
      const leftMs = dueMs - this.monotonicMs();
      if (this.#pausedAtMs !== undefined) this.#held.push(check);
      else if (leftMs > 0) timer = nodeClock.after(leftMs, check);
      else run();
    };
    let timer = nodeClock.after(delayMs, check);
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  pause(): void {
    this.#pausedAtMs ??= nodeClock.monotonicMs();
  }

  resume(): void {
    if (this.#pausedAtMs === undefined) return;
    this.#skippedMs += nodeClock.monotonicMs() - this.#pausedAtMs;
    this.#pausedAtMs = undefined;
    for (const check of this.#held.splice(0)) check();
  }
}
