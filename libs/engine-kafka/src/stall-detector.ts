import type { Clock, Timer } from '@trunkline/kernel';

/**
 * Detects whether a session expired because this process could not send heartbeats, rather than because of an outage.
 */
export class StallDetector {
  #timer: Timer | undefined;
  #lastTickMs: number;
  #stall = { durationMs: 0, endedMs: -Infinity };

  constructor(
    private readonly clock: Clock,
    private readonly sessionTimeoutMs: number,
  ) {
    this.#lastTickMs = clock.monotonicMs();
    this.#tick();
  }

  /** For how long the event loop was blocked, if that was recent and long enough to cost a session. */
  recentStallMs(): number | undefined {
    this.#measure();
    const { durationMs, endedMs } = this.#stall;
    return this.clock.monotonicMs() - endedMs <= this.sessionTimeoutMs ? Math.round(durationMs) : undefined;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #tick(): void {
    this.#measure();
    this.#timer = this.clock.after(this.sessionTimeoutMs / 10, () => this.#tick());
  }

  #measure(): void {
    const nowMs = this.clock.monotonicMs();
    const durationMs = nowMs - this.#lastTickMs;
    // Heartbeats are up to a third of the session apart, so a stall need not last a whole session to end one.
    if (durationMs >= this.sessionTimeoutMs / 2) this.#stall = { durationMs, endedMs: nowMs };
    this.#lastTickMs = nowMs;
  }
}
