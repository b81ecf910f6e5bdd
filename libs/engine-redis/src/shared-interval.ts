import { type Clock, type Timer, alignedClock } from '@trunkline/kernel';

/** One periodic timer for many listeners. They run in the same event-loop tick, so their commands can form a batch. */
export class SharedInterval {
  readonly #clock: Clock;
  readonly #listeners = new Set<(nowMs: number) => void>();
  #timer: Timer | undefined;

  constructor(
    clock: Clock,
    private readonly intervalMs: number,
  ) {
    this.#clock = alignedClock(clock);
  }

  /** Calls `listener` periodically, with the time on the monotonic clock. Returns a function that removes it. */
  onTick(listener: (nowMs: number) => void): () => void {
    this.#listeners.add(listener);
    if (this.#timer === undefined) this.#schedule();
    return () => {
      if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  #schedule(): void {
    this.#timer = this.#clock.after(this.intervalMs, () => {
      this.#schedule();
      const nowMs = this.#clock.monotonicMs();
      for (const listener of this.#listeners) listener(nowMs);
    });
  }
}
