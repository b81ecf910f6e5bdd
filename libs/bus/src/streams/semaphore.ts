/** A bounded number of places; who finds none waits in line. Who waits is bounded by the concurrency of the lanes. */
export class Semaphore {
  #inUse = 0;
  readonly #waiting: (() => void)[] = [];

  constructor(readonly max: number) {}

  get inUse(): number {
    return this.#inUse;
  }

  /** Resolves with how to give the place back, or with undefined when `signal` is aborted first. */
  async acquire(signal: AbortSignal): Promise<(() => void) | undefined> {
    while (this.#inUse >= this.max) {
      if (signal.aborted) return undefined;
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          signal.removeEventListener('abort', wake);
          resolve();
        };
        this.#waiting.push(wake);
        signal.addEventListener('abort', wake, { once: true });
      });
    }
    if (signal.aborted) {
      this.#waiting.shift()?.(); // The place that woke this one is for the next.
      return undefined;
    }
    this.#inUse += 1;
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#inUse -= 1;
      this.#waiting.shift()?.();
    };
  }
}
