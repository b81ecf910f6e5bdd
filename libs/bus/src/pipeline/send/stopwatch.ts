import type { Clock, Timer } from '@trunkline/kernel';

/**
 * Counts seconds by the ticks of a timer, so a blocked event loop adds at most one. A response that has arrived during
 * such a block is still unread when health is next checked.
 */
export class Stopwatch {
  seconds = 0;
  #timer: Timer | undefined;

  constructor(private readonly clock: Pick<Clock, 'after'>) {}

  /** Starts the stopwatch unless it is running. Returns the current time, rounded up to a second. */
  start(): number {
    if (this.#timer !== undefined) return this.seconds + 1;
    this.#schedule();
    return this.seconds;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(): void {
    this.#timer = this.clock.after(1_000, () => {
      this.seconds += 1;
      this.#schedule();
    });
  }
}
