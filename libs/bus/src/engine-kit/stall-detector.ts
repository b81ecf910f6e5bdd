import type { Clock, Timer } from '@trunkline/kernel';

/** A time in which this process ran no timers. Its points are on the monotonic clock. */
export interface Stall {
  readonly durationMs: number;
  /** When it became long enough to count. */
  readonly overdueMs: number;
  readonly endedMs: number;
}

/** Detects that this process was blocked or stopped for long enough to endanger a deadline of `timeoutMs`. */
export class StallDetector {
  #timer: Timer | undefined;
  #lastTickMs: number;
  #stalledMs = 0;
  #latest: Stall | undefined;
  /** Of the latest series of stalls, in which each began within `timeoutMs` of the previous one's end. */
  #longestMs = 0;

  constructor(
    readonly clock: Clock,
    readonly timeoutMs: number,
  ) {
    this.#lastTickMs = clock.monotonicMs();
    this.#tick();
  }

  /** The latest stall, even if no timer has run since. Handlers that follow each other without yielding are one too. */
  latest(nowMs = this.clock.monotonicMs()): Stall | undefined {
    const overdueMs = this.#lastTickMs + this.timeoutMs / 4;
    if (nowMs >= overdueMs) {
      const durationMs = Math.round(nowMs - this.#lastTickMs);
      const isInSeries = this.#latest !== undefined && this.#lastTickMs - this.#latest.endedMs <= this.timeoutMs;
      this.#longestMs = isInSeries ? Math.max(this.#longestMs, durationMs) : durationMs;
      this.#latest = { durationMs, overdueMs, endedMs: nowMs };
      this.#stalledMs += nowMs - overdueMs;
      this.#lastTickMs = nowMs;
    }
    return this.#latest;
  }

  /**
   * The longest duration in a series of stalls that ended within the last `withinMs`. A short stall can follow the one
   * that cost a lease before the process learns of the loss.
   */
  recentStallMs(withinMs = this.timeoutMs): number | undefined {
    const stall = this.latest();
    return stall !== undefined && this.clock.monotonicMs() - stall.endedMs <= withinMs ? this.#longestMs : undefined;
  }

  /** A monotonic time in which each stall takes only a quarter of `timeoutMs`. */
  activeMs(): number {
    const nowMs = this.clock.monotonicMs();
    this.latest(nowMs);
    return nowMs - this.#stalledMs;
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
