/**
 * Bytes that all connections together may hold: of requests, received in part, waiting, or in work (KIP-72), or of
 * answers that clients have not taken.
 *
 * As Kafka's pool it gives as long as anything is left, so a single request may go beyond the limit, and none is
 * refused for being large.
 */
export class MemoryBudget {
  readonly bytesMax: number;
  #takenBytes = 0;
  readonly #waiting = new Set<() => void>();
  #waking = false;
  #overdraftHolder: (() => void) | undefined;

  /** `bytesMax`: Infinity for no limit. */
  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  get takenBytes(): number {
    return this.#takenBytes;
  }

  get isSpent(): boolean {
    return this.#takenBytes >= this.bytesMax;
  }

  /** 0 when it is spent, or more than that. */
  get leftBytes(): number {
    return Math.max(0, this.bytesMax - this.#takenBytes);
  }

  take(bytes: number): void {
    this.#takenBytes += bytes;
  }

  /** Gives bytes back, and wakes who waits, the longest wait first, until the budget is spent again. */
  give(bytes: number): void {
    this.#takenBytes -= bytes;
    if (this.#waking || this.#waiting.size === 0) return;
    this.#waking = true;
    try {
      // One round over those who wait now: who is still not served waits again, behind the others.
      for (const run of Array.from(this.#waiting)) {
        if (this.isSpent) return;
        if (this.#waiting.delete(run)) run();
      }
    } finally {
      this.#waking = false;
    }
  }

  /** Calls `run` once when something is left again. The same function waits once. */
  whenFree(run: () => void): void {
    this.#waiting.add(run);
  }

  /**
   * Whether the caller, identified by its `whenFree` callback, may go on taking bytes although the budget is spent. One
   * caller at a time may, or partly received requests could fill the budget and wait for each other indefinitely.
   */
  mayOverdraw(run: () => void): boolean {
    this.#overdraftHolder ??= run;
    return this.#overdraftHolder === run;
  }

  /** Ends the caller's overdraft, if it has one, and offers it to those that wait. */
  endOverdraft(run: () => void): void {
    if (this.#overdraftHolder !== run) return;
    this.#overdraftHolder = undefined;
    for (const waiting of Array.from(this.#waiting)) {
      if (this.#overdraftHolder !== undefined) return;
      if (this.#waiting.delete(waiting)) waiting();
    }
  }

  forget(run: () => void): void {
    this.#waiting.delete(run);
  }
}
