import type { Clock } from '@trunkline/kernel';

/** After a quiet time, the copies may use the budget of this many seconds in one burst. */
const BURST_SECONDS = 32;

/** A token bucket for the bytes of requests and replies that one process records. */
export class CopyBudget {
  #availableBytes = 0;
  #refilledAtMs = -Infinity;

  /** With `stepMs`, an exhausted budget admits one batch in that time, instead of many tiny ones. */
  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly stepMs = 0,
  ) {}

  refill(bytesPerSecond: number): void {
    const nowMs = this.clock.monotonicMs();
    if (nowMs < this.#refilledAtMs + this.stepMs) return;
    const earnedBytes = ((nowMs - this.#refilledAtMs) / 1_000) * bytesPerSecond;
    this.#availableBytes = Math.min(BURST_SECONDS * bytesPerSecond, this.#availableBytes + earnedBytes);
    this.#refilledAtMs = nowMs;
  }

  /** A copy may take half of what is left, so large ones never crowd out small ones. */
  take(bytes: number): boolean {
    if (2 * bytes > this.#availableBytes) return false;
    this.#availableBytes -= bytes;
    return true;
  }
}
