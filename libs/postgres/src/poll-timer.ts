import type { Clock, Timer } from '@trunkline/kernel';

/** The wait between two polls of a relay. */
export class PollTimer {
  #timer: Timer | undefined;
  #endSleep: (() => void) | undefined;
  /** The poll in flight may have missed the commit that `wake` was called for. */
  #isWoken = false;
  #isPaused = false;
  #isStopped = false;
  #onSleep: (() => void)[] = [];

  constructor(private readonly clock: Clock) {}

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Call it before each poll. */
  reset(): void {
    this.#isWoken = false;
  }

  /** Waits `delayMs`, or until `wake` is called. */
  async sleep(delayMs: number): Promise<void> {
    if (this.#isWoken) return;
    for (const resolve of this.#onSleep.splice(0)) resolve();
    this.#timer = this.clock.after(delayMs, () => {
      if (!this.#isPaused && !this.#isStopped) this.wake();
    });
    await new Promise<void>((resolve) => (this.#endSleep = resolve));
  }

  /** Resolves when no poll is in flight. */
  async sleeping(): Promise<void> {
    if (this.#endSleep === undefined) await new Promise<void>((resolve) => this.#onSleep.push(resolve));
  }

  wake(): void {
    this.#isWoken = true;
    this.#timer?.cancel();
    this.#endSleep?.();
    this.#endSleep = undefined;
  }

  /** While it is paused, only `wake` ends a sleep. */
  setPaused(isPaused: boolean): void {
    if (this.#isPaused && !isPaused) this.wake();
    this.#isPaused = isPaused;
  }

  /** Pauses it permanently. */
  stop(): void {
    this.#isStopped = true;
  }
}
