import type { Clock, Timer } from '@trunkline/kernel';
import type { EngineQueue } from '../../core/port/job-store.js';
import { waitAtMost } from '../../core/waiting.js';

const VALID_MS = 60_000;
/** During an outage, the caller continues with the last known difference. Its own request reports the failure. */
const WAIT_MS = 2_000;
/** Smaller differences are left alone, so that synchronized clocks give exact times. */
const TOLERANCE_MS = 10;
/** The wall clock has been set if it has moved this far from the monotonic one. */
const STEP_MS = 100;

/** This process's clock, corrected to the time of a queue's server. It sends a request only when `sync` is called. */
export class StoreClock implements Clock {
  /** The server's time less the local one. */
  offsetMs = 0;
  /** The measurement that callers are waiting for. They continue in the order in which they began to wait. */
  syncing: Promise<void> | undefined;
  #isMeasuring = false;
  #measured = { wallMs: 0, monotonicMs: -Infinity };

  constructor(
    private readonly local: Clock,
    private readonly stored: Pick<EngineQueue, 'time'>,
  ) {}

  nowMs(): number {
    return this.local.nowMs() + this.offsetMs;
  }

  monotonicMs(): number {
    return this.local.monotonicMs();
  }

  after(delayMs: number, run: () => void): Timer {
    return this.local.after(delayMs, run);
  }

  /** Returns undefined if the last measurement is recent enough. Never rejects. */
  sync(maxAgeMs = VALID_MS): Promise<void> | undefined {
    if (this.syncing !== undefined || this.#isMeasuring) return this.syncing;
    const ageMs = this.local.monotonicMs() - this.#measured.monotonicMs;
    const hasStepped = Math.abs(this.local.nowMs() - this.#measured.wallMs - ageMs) > STEP_MS;
    if (ageMs < maxAgeMs && !hasStepped) return undefined;
    this.syncing = waitAtMost(this.local, WAIT_MS, this.#measure()).then(() => {});
    // It is the first reaction, so no later call can run between it and those that wait.
    void this.syncing.then(() => (this.syncing = undefined));
    return this.syncing;
  }

  async #measure(): Promise<void> {
    const sentMs = this.local.monotonicMs();
    this.#isMeasuring = true;
    try {
      const serverMs = await this.stored.time();
      this.#measured = { wallMs: this.local.nowMs(), monotonicMs: this.local.monotonicMs() };
      // The server has read its clock at some point during the request, which bounds the offset.
      const leastMs = serverMs - this.#measured.wallMs;
      const mostMs = leastMs + this.#measured.monotonicMs - sentMs;
      const nearestMs = Math.round(Math.min(Math.max(this.offsetMs, leastMs), mostMs));
      if (Math.abs(nearestMs - this.offsetMs) > TOLERANCE_MS) this.offsetMs = nearestMs;
    } finally {
      this.#isMeasuring = false;
    }
  }
}
