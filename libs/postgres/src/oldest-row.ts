import type { Clock } from '@trunkline/kernel';

/** A poll or batch that takes less does not count, so that the age is 0 while the table is empty. */
const SLOW_MS = 1_000;

/**
 * How long a relay has seen the same row as the oldest waiting one. The column `written_at` cannot tell that: it is the
 * start of the row's transaction, and an old backlog that is shrinking is not stalled.
 */
export class OldestRow {
  #position: number | undefined;
  #firstSeenMs = 0;
  #lastSeenMs = 0;
  #busySinceMs: number | undefined;

  constructor(private readonly clock: Clock) {}

  /**
   * It does not grow between two polls, because another process may have sent the row. It grows while the relay is blocked
   * or failing, even if the table was empty, because new rows would be waiting unseen.
   */
  get ageMs(): number {
    const busyMs = this.#busySinceMs === undefined ? 0 : this.clock.monotonicMs() - this.#busySinceMs;
    return this.#lastSeenMs - this.#firstSeenMs + (busyMs < SLOW_MS ? 0 : busyMs);
  }

  batchStarted(): void {
    this.#busySinceMs ??= this.clock.monotonicMs();
  }

  batchSucceeded(): void {
    this.#busySinceMs = undefined;
  }

  /** Records the result of a poll. The position is undefined if no row is waiting. */
  saw(position: number | undefined): void {
    this.#lastSeenMs = this.clock.monotonicMs();
    if (position === undefined || position !== this.#position) this.#firstSeenMs = this.#lastSeenMs;
    if (this.#busySinceMs !== undefined) this.#busySinceMs = this.#lastSeenMs;
    this.#position = position;
  }
}
