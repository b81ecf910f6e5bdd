/** The time windows over which a rate is measured. */
export interface RateWindows {
  /** replication.quota.window.size.seconds, in milliseconds */
  readonly windowMs: number;
  /** replication.quota.window.num */
  readonly count: number;
}

interface Window {
  readonly startMs: number;
  bytes: number;
}

/**
 * Measures bytes per second as Kafka's quotas do (SimpleRate): the bytes of all retained windows, divided by the time
 * since the oldest started, or by one window at least. After an idle period one window's worth may be sent immediately,
 * and a burst never exceeds the worth of all windows.
 *
 * Each call passes the time, which must not decrease.
 */
export class ByteRate {
  readonly #retained: Window[] = [];
  #bytes = 0;

  constructor(private readonly windows: RateWindows) {}

  record(bytes: number, nowMs: number): void {
    this.#forget(nowMs);
    let latest = this.#retained.at(-1);
    if (latest === undefined || nowMs - latest.startMs >= this.windows.windowMs) {
      latest = { startMs: nowMs, bytes: 0 };
      this.#retained.push(latest);
    }
    latest.bytes += bytes;
    this.#bytes += bytes;
  }

  /** The bytes that may be sent now without exceeding `perSecond`; negative if it is exceeded. */
  leftBytes(perSecond: number, nowMs: number): number {
    this.#forget(nowMs);
    const sinceMs = nowMs - (this.#retained[0]?.startMs ?? nowMs);
    return (perSecond * Math.max(this.windows.windowMs, sinceMs)) / 1000 - this.#bytes;
  }

  /** The milliseconds, rounded up, until the rate falls to `perSecond` if nothing more is sent; 0 if it has. */
  restMs(perSecond: number, nowMs: number): number {
    if (this.leftBytes(perSecond, nowMs) >= 0) return 0;
    let [bytes, atMs] = [this.#bytes, nowMs];
    for (const { startMs, bytes: own } of this.#retained) {
      const forgottenMs = startMs + this.#spanMs;
      // Rounded as timers are, because a moment later the window may have expired and the rate risen again.
      const downMs = Math.ceil(startMs + (bytes * 1000) / perSecond);
      if (downMs < forgottenMs) return Math.max(atMs, downMs) - nowMs;
      bytes -= own;
      atMs = forgottenMs;
    }
    return atMs - nowMs;
  }

  get #spanMs(): number {
    return this.windows.windowMs * this.windows.count;
  }

  #forget(nowMs: number): void {
    let oldest = this.#retained[0];
    while (oldest !== undefined && nowMs - oldest.startMs >= this.#spanMs) {
      this.#bytes -= oldest.bytes;
      this.#retained.shift();
      oldest = this.#retained[0];
    }
  }
}
