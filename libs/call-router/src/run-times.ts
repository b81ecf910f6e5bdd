import { CALL_LIMITS } from './limits.js';

const SAMPLES = 32;
const MARGIN_MS_MAX = 200;

/**
 * Estimates from a call's latest run times whether a queued request can still finish before its timeout. The estimate
 * uses quantiles, so that rare slow runs do not affect it.
 */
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

  /**
   * Call this before a request joins an empty queue. Run times from before an idle period predict later ones poorly.
   */
  backlogStarted(nowMs: number): void {
    if (nowMs - this.#sampledAtMs > CALL_LIMITS.recentRunsMs) this.#recentRuns = 0;
  }

  /** The time that a request must have left to be started after a wait. */
  neededMs(timeoutMs: number): number {
    const { medianMs, highMs } = this.#current();
    // The slow runs may belong to callers with longer timeouts, so they count for at most half of this request's
    // timeout.
    return Math.max(medianMs, Math.min(highMs, timeoutMs / 2)) + marginMs(timeoutMs);
  }

  /**
   * Whether a new request can finish in time if `ahead` others must first start in `slots` slots. The margin is
   * required twice, so that under a steady overload a request is rejected on arrival, not at the end of its wait.
   */
  admits(timeoutMs: number, ahead: number, slots: number): boolean {
    const waitMs = this.#recentRuns < CALL_LIMITS.recentRunsMin ? 0 : (ahead / slots) * this.#current().medianMs;
    return waitMs + this.neededMs(timeoutMs) + marginMs(timeoutMs) <= timeoutMs;
  }

  #current(): { readonly medianMs: number; readonly highMs: number } {
    if (this.#quantiles !== undefined) return this.#quantiles;
    // A handler's first run is often slow because it loads something, so a single sample is ignored. With two or more,
    // neither quantile is the slowest sample.
    const sorted = Float64Array.from(this.#samples.length < 2 ? [] : this.#samples).sort();
    const at = (share: number): number => sorted[Math.floor((sorted.length - 1) * share)] ?? 0;
    return (this.#quantiles = { medianMs: at(0.5), highMs: at(0.9) });
  }
}

/** The time to allow for the network round trip to the responder, and for the router's tick interval. */
function marginMs(timeoutMs: number): number {
  return Math.min(MARGIN_MS_MAX, timeoutMs / 10);
}
