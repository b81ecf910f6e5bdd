import type { Clock } from '@trunkline/kernel';

/** Waits at most `deadlineMs` for `settled` to resolve or reject. Resolves with whether it did so in time. */
export function waitAtMost(clock: Clock, deadlineMs: number, settled: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.after(deadlineMs, () => resolve(false));
    const inTime = (): void => {
      timer.cancel();
      resolve(true);
    };
    settled.then(inTime, inTime);
  });
}

/** Lets callers wait until a condition, `isEmpty`, holds. */
export class IdleWaiter {
  #waiting: (() => void)[] = [];

  constructor(readonly isEmpty: () => boolean) {}

  /** Resolves when `isEmpty` is true, immediately if it already is. */
  async wait(): Promise<void> {
    if (!this.isEmpty()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  /** Call it whenever `isEmpty` may have become true. */
  changed(): void {
    if (this.#waiting.length === 0 || !this.isEmpty()) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }
}
