import { CALL_LIMITS } from './limits.js';

const SAMPLES = 32;
const MARGIN_MS_MAX = 200;

/** Estimates from a call's latest runs whether a waiting request can still finish. Quantiles keep rare slow runs out of it. */
export class RunTimes {
  readonly #samples: number[] = [];
  #next = 0;
  #recentRuns = 0;
  #sampledAtMs = -Infinity;
  #quantiles: { readonly medianMs: number; readonly highMs: number } | undefined;

  add(runMs: number, nowMs: number): void {
    this.#recentRuns += 1;
    this.#sampledAtMs = nowMs;
    this.#samples[this.#next] = runMs;
    this.#next = (this.#next + 1) % SAMPLES;
    this.#quantiles = undefined;
  }

  /** Call it before a request joins an empty queue. The runs before a quiet time say little about those after it. */
  backlogStarted(nowMs: number): void {
    if (nowMs - this.#sampledAtMs > CALL_LIMITS.recentRunsMs) this.#recentRuns = 0;
  }

  /** The time that a request must have left to be started after a wait. */
  neededMs(timeoutMs: number): number {
    const { medianMs, highMs } = this.#current();
    // The slow runs may belong to callers with longer timeouts, so they count for at most half of this one.
    return Math.max(medianMs, Math.min(highMs, timeoutMs / 2)) + marginMs(timeoutMs);
  }

  /**
   * Whether a new request can finish after `ahead` others have started in `slots` slots. It demands a second margin, so
   * that a steady overload is rejected here and not at the end of the wait.
   */
  admits(timeoutMs: number, ahead: number, slots: number): boolean {
    const waitMs = this.#recentRuns < CALL_LIMITS.recentRunsMin ? 0 : (ahead / slots) * this.#current().medianMs;
    return waitMs + this.neededMs(timeoutMs) + marginMs(timeoutMs) <= timeoutMs;
  }

  #current(): { readonly medianMs: number; readonly highMs: number } {
    if (this.#quantiles !== undefined) return this.#quantiles;
    // A first run often loads something. From two samples on, neither quantile is the slowest one.
    const sorted = Float64Array.from(this.#samples.length < 2 ? [] : this.#samples).sort();
    const at = (share: number): number => sorted[Math.floor((sorted.length - 1) * share)] ?? 0;
    return (this.#quantiles = { medianMs: at(0.5), highMs: at(0.9) });
  }
}

/** Covers the way to the responder and back, and the router's tick. */
function marginMs(timeoutMs: number): number {
  return Math.min(MARGIN_MS_MAX, timeoutMs / 10);
}
