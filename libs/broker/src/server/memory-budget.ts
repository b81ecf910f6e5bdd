/**
 * A limit on the bytes that all connections hold together: either of requests that are partly received, queued or being
 * handled (KIP-72), or of responses that clients have not read.
 *
 * Like Kafka's memory pool, it grants any size while something is left. One request may therefore exceed the limit, and
 * none is rejected for being large.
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

  /** The bytes that are left; 0 if the budget is spent or overdrawn. */
  get leftBytes(): number {
    return Math.max(0, this.bytesMax - this.#takenBytes);
  }

  take(bytes: number): void {
    this.#takenBytes += bytes;
  }

  /** Releases bytes, and wakes waiters oldest first until the budget is spent again. */
  give(bytes: number): void {
    this.#takenBytes -= bytes;
    if (this.#waking || this.#waiting.size === 0) return;
    this.#waking = true;
    try {
      // One pass over the current waiters. A waiter that still cannot proceed goes to the end.
      for (const run of Array.from(this.#waiting)) {
        if (this.isSpent) return;
        if (this.#waiting.delete(run)) run();
      }
    } finally {
      this.#waking = false;
    }
  }

  /** Calls `run` once when bytes are available again. The same function is queued only once. */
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
