const SAMPLES = 32;
const MARGIN_MS_MAX = 200;

/** Estimates from a call's latest runs whether a waiting request can still finish. Quantiles keep rare slow runs out of it. */
export class RunTimes {
  readonly #samples: number[] = [];
  #next = 0;
  #quantiles: { readonly medianMs: number; readonly highMs: number } | undefined;

  add(runMs: number): void {
    this.#samples[this.#next] = runMs;
    this.#next = (this.#next + 1) % SAMPLES;
    this.#quantiles = undefined;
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
    const waitMs = (ahead / slots) * this.#current().medianMs;
    return waitMs + this.neededMs(timeoutMs) + marginMs(timeoutMs) <= timeoutMs;
  }

  #current(): { readonly medianMs: number; readonly highMs: number } {
    if (this.#quantiles !== undefined) return this.#quantiles;
    const sorted = Float64Array.from(this.#samples).sort();
    const at = (share: number): number => sorted[Math.floor((sorted.length - 1) * share)] ?? 0;
    return (this.#quantiles = { medianMs: at(0.5), highMs: at(0.9) });
  }
}

/** Covers the way to the responder and back, and the router's tick. */
function marginMs(timeoutMs: number): number {
  return Math.min(MARGIN_MS_MAX, timeoutMs / 10);
}
