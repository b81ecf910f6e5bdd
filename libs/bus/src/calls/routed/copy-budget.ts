import type { Clock } from '@trunkline/kernel';

/** Unused recording budget accumulates for at most this many seconds, and can then be spent in one burst. */
const BURST_SECONDS = 32;
/**
 * A call with little traffic may overdraw the budget by this many seconds' worth, so that busy calls cannot keep it
 * from being recorded. The busy calls get that much less.
 */
const OVERDRAFT_SECONDS = 1;
const DEMAND_HALF_LIFE_MS = 1_000;

/** A token bucket for the bytes of requests and replies that one process records. */
export class CopyBudget {
  #availableBytes = 0;
  #refilledAtMs = -Infinity;
  /** The bytes that each call has recently wanted to record. */
  readonly #demands = new Map<string, number>();
  #decayedAtMs = -Infinity;

  /**
   * `stepMs` is the minimum time between refills. An exhausted budget then admits one batch of copies per step, instead
   * of many tiny ones.
   */
  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly bytesPerSecond: () => number,
    private readonly stepMs = 0,
  ) {}

  /**
   * Takes budget for one copy of `bytes`, and returns false if there is not enough. A copy may take at most half of
   * what is left, so large copies never crowd out small ones.
   */
  take(call: string, bytes: number): boolean {
    const nowMs = this.clock.monotonicMs();
    const bytesPerSecond = this.bytesPerSecond();
    this.#refill(nowMs, bytesPerSecond);
    this.#decay(nowMs);
    const demand = this.#demands.get(call) ?? 0;
    this.#demands.set(call, demand + bytes);
    // A call is quiet if it wants less than half of an equal share. All quiet calls together then want less than half
    // of the budget, so their overdraft is always repaid.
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
