import type { Clock } from './clock.js';

/** A monotonic clock that can leave out time that a peer is not to blame for, such as a blocked event loop. */
export class PausableClock {
  #skippedMs = 0;
  #lastMs: number;

  constructor(private readonly clock: Clock) {
    this.#lastMs = clock.monotonicMs();
  }

  /** The result of the latest `read`. */
  get lastMs(): number {
    return this.#lastMs;
  }

  /** Time beyond `limitMs` is left out permanently. */
  read(limitMs: number): number {
    const elapsedMs = this.clock.monotonicMs() - this.#skippedMs;
    this.#lastMs = Math.max(this.#lastMs, Math.min(elapsedMs, limitMs));
    this.#skippedMs += elapsedMs - this.#lastMs;
    return this.#lastMs;
  }
}
