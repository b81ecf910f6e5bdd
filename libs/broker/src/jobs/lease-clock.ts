import type { Clock } from '@trunkline/kernel';

/** A monotonic clock that can leave out the time in which no worker could have renewed a lease. */
export class LeaseClock {
  #skippedMs = 0;
  #lastMs: number;

  constructor(private readonly clock: Clock) {
    this.#lastMs = clock.monotonicMs();
  }

  /** Time beyond `limitMs` is left out permanently. */
  read(limitMs: number): number {
    const elapsedMs = this.clock.monotonicMs() - this.#skippedMs;
    this.#lastMs = Math.max(this.#lastMs, Math.min(elapsedMs, limitMs));
    this.#skippedMs += elapsedMs - this.#lastMs;
    return this.#lastMs;
  }
}
