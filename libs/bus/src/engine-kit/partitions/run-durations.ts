const RECENT_RUNS = 32;
/** A run of at least this length is slow. */
export const SLOW_RUN_MS = 1_000;

/** Estimates how long an ordinary run of a dispatcher takes. */
export class RunDurations {
  readonly #recent = new Float64Array(RECENT_RUNS);
  #count = 0;
  /** The last slow runs, oldest first, and at most one for each slot. */
  readonly #slow: { readonly durationMs: number; readonly endedMs: number }[] = [];

  constructor(private readonly slots: () => number) {}

  add(durationMs: number, endedMs: number): void {
    this.#recent[this.#count % RECENT_RUNS] = durationMs;
    this.#count += 1;
    if (durationMs < SLOW_RUN_MS) return;
    this.#slow.push({ durationMs, endedMs });
    while (this.#slow.length > this.slots()) this.#slow.shift();
  }

  /**
   * The median of the recent runs, or 0 without any. Under a backlog, even a small share of slow runs fills the slots.
   * Every message then waits for those, so they count as ordinary.
   */
  ordinaryMs(nowMs: number): number {
    const medianMs = quantile(this.#recent.subarray(0, this.#count), 0.5);
    if (this.#slow.length < this.slots()) return medianMs;
    const slowDurations = Float64Array.from(this.#slow, ({ durationMs }) => durationMs);
    const slowMs = quantile(slowDurations, 0.9);
    // One slow run for each slot within twice their length means that they take about half of the slots.
    const fillsSlots = nowMs - this.#slow[0]!.endedMs <= 2 * slowMs;
    return fillsSlots ? Math.max(medianMs, slowMs) : medianMs;
  }
}

function quantile(values: Float64Array, fraction: number): number {
  return values.toSorted()[Math.floor((values.length - 1) * fraction)] ?? 0;
}
