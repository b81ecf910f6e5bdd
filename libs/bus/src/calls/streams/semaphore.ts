/** A counting semaphore with a FIFO wait queue. The handlers' concurrency bounds the length of that queue. */
export class Semaphore {
  #inUse = 0;
  readonly #waiting = new Set<() => void>();
  readonly #listeners = new Set<() => void>();

  constructor(readonly max: number) {}

  get inUse(): number {
    return this.#inUse;
  }

  get available(): number {
    return this.max - this.#inUse;
  }

  /** Calls `listener` after each release. Returns a function that removes it. */
  onRelease(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Resolves with a function that releases the permit, or with undefined if `signal` is aborted first. */
  async acquire(signal: AbortSignal): Promise<(() => void) | undefined> {
    while (this.#inUse >= this.max) {
      if (signal.aborted) return undefined;
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          this.#waiting.delete(wake);
          signal.removeEventListener('abort', wake);
          resolve();
        };
        this.#waiting.add(wake);
        signal.addEventListener('abort', wake, { once: true });
      });
    }
    if (signal.aborted) {
      this.#wakeNext(); // Pass the permit on to the next waiter.
      return undefined;
    }
    this.#inUse += 1;
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#inUse -= 1;
      this.#wakeNext();
      for (const listener of this.#listeners) listener();
    };
  }

  #wakeNext(): void {
    const [wake] = this.#waiting;
    wake?.();
  }
}
