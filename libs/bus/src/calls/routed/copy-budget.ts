import type { Clock } from '@trunkline/kernel';

/** After a quiet time, the copies may use the budget of this many seconds in one burst. */
const BURST_SECONDS = 32;
/** Quiet calls may borrow the budget of this many seconds, which the busy ones then go without. */
const OVERDRAFT_SECONDS = 1;
const DEMAND_HALF_LIFE_MS = 1_000;

/** A token bucket for the bytes of requests and replies that one process records. */
export class CopyBudget {
  #availableBytes = 0;
  #refilledAtMs = -Infinity;
  /** The bytes that each call has recently wanted to record. */
  readonly #demands = new Map<string, number>();
  #decayedAtMs = -Infinity;

  /** With `stepMs`, an exhausted budget admits one batch in that time, instead of many tiny ones. */
  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly bytesPerSecond: () => number,
    private readonly stepMs = 0,
  ) {}

  /** A copy may take half of what is left, so large ones never crowd out small ones. */
  take(call: string, bytes: number): boolean {
    const nowMs = this.clock.monotonicMs();
    const bytesPerSecond = this.bytesPerSecond();
    this.#refill(nowMs, bytesPerSecond);
    this.#decay(nowMs);
    const demand = this.#demands.get(call) ?? 0;
    this.#demands.set(call, demand + bytes);
    // Together, the quiet calls want less than half of the budget, so the overdraft is always repaid.
    const isQuiet = 2 * demand * this.#demands.size < bytesPerSecond;
    const overdraftBytes = isQuiet ? OVERDRAFT_SECONDS * bytesPerSecond : 0;
    if (2 * bytes > this.#availableBytes + overdraftBytes) return false;
    this.#availableBytes -= bytes;
    return true;
  }

  refund(bytes: number): void {
    this.#availableBytes += bytes;
  }

  #refill(nowMs: number, bytesPerSecond: number): void {
    if (nowMs < this.#refilledAtMs + this.stepMs) return;
    const earnedBytes = ((nowMs - this.#refilledAtMs) / 1_000) * bytesPerSecond;
    this.#availableBytes = Math.min(BURST_SECONDS * bytesPerSecond, this.#availableBytes + earnedBytes);
    this.#refilledAtMs = nowMs;
  }

  #decay(nowMs: number): void {
    if (nowMs < this.#decayedAtMs + DEMAND_HALF_LIFE_MS) return;
    const factor = 0.5 ** ((nowMs - this.#decayedAtMs) / DEMAND_HALF_LIFE_MS);
    this.#decayedAtMs = nowMs;
    for (const [call, demand] of this.#demands) {
      if (demand * factor < 1) this.#demands.delete(call);
      else this.#demands.set(call, demand * factor);
    }
  }
}
