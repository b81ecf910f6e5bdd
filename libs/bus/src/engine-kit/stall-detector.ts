import type { Clock, Timer } from '@trunkline/kernel';

/** A time in which this process ran no timers. Its points are on the monotonic clock. */
export interface Stall {
  readonly durationMs: number;
  /** When it became long enough to count. */
  readonly overdueMs: number;
  readonly endedMs: number;
}

/** Detects that this process was blocked or stopped for long enough to endanger a session of `timeoutMs`. */
export class StallDetector {
  #timer: Timer | undefined;
  #lastTickMs: number;
  #latest: Stall | undefined;

  constructor(
    readonly clock: Clock,
    readonly timeoutMs: number,
  ) {
    this.#lastTickMs = clock.monotonicMs();
    this.#tick();
  }

  /** The latest stall, even if no timer has run since. Handlers that follow each other without yielding are one too. */
  latest(): Stall | undefined {
    const nowMs = this.clock.monotonicMs();
    const overdueMs = this.#lastTickMs + this.timeoutMs / 4;
    if (nowMs >= overdueMs) {
      this.#latest = { durationMs: Math.round(nowMs - this.#lastTickMs), overdueMs, endedMs: nowMs };
      this.#lastTickMs = nowMs;
    }
    return this.#latest;
  }

  /** The duration of the latest stall, if it ended within the last `withinMs`. */
  recentStallMs(withinMs = this.timeoutMs): number | undefined {
    const stall = this.latest();
    return stall !== undefined && this.clock.monotonicMs() - stall.endedMs <= withinMs ? stall.durationMs : undefined;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #tick(): void {
    this.latest();
    this.#lastTickMs = this.clock.monotonicMs();
    this.#timer = this.clock.after(this.timeoutMs / 10, () => this.#tick());
  }
}
