import { type Clock, sleep } from '@trunkline/kernel';

/** Limits copying to an even rate in bytes per second. Each caller waits behind the bytes of earlier callers. */
export class CopyThrottle {
  #freeAtMs = 0;

  constructor(
    private readonly clock: Clock,
    private readonly bytesPerSecond: () => number,
  ) {}

  /** Resolves once the rate allows these bytes and all earlier ones. */
  async take(bytes: number): Promise<void> {
    const nowMs = this.clock.monotonicMs();
    this.#freeAtMs = Math.max(nowMs, this.#freeAtMs) + (bytes * 1000) / Math.max(1, this.bytesPerSecond());
    const waitMs = this.#freeAtMs - nowMs;
    if (waitMs >= 1) await sleep(this.clock, waitMs);
  }
}
