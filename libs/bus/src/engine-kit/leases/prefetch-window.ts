/** Bounds on how much work, in time, a member fetches ahead. Between them it follows the store's round trip. */
const HORIZON_MIN_MS = 20;
const HORIZON_MAX_MS = 100;
const HORIZON_ROUND_TRIPS = 4;
/** A message that has waited this many horizons is behind a long job. */
const STALE_HORIZONS = 5;
/** The weight of a new sample in the moving averages. */
const WEIGHT = 1 / 16;

/**
 * Decides how many messages to lease beyond the free slots: as many as the member finishes within a short horizon. It
 * starts at 0 and grows by at most one for each finished job, so long jobs are not hoarded before their length is known.
 */
export class PrefetchWindow {
  #durationMs = 0;
  #roundTripMs = 0;
  #finishedJobs = 0;

  constructor(
    public concurrency: number,
    private readonly sizeMax: number,
  ) {}

  get size(): number {
    return Math.min(this.#perSlot() * this.concurrency, this.#finishedJobs, this.sizeMax);
  }

  /** How long a prefetched message may wait before it is given back. */
  get staleMs(): number {
    return this.#horizonMs() * STALE_HORIZONS;
  }

  /** The longest run. If the store has more messages than fit, runs stay short enough to give every slot a key. */
  runMax(hasBacklog: boolean): number {
    const { size } = this;
    return 1 + Math.min(this.#perSlot(), hasBacklog ? Math.floor(size / this.concurrency) : size);
  }

  finished(durationMs: number): void {
    this.#finishedJobs += 1;
    this.#durationMs += (durationMs - this.#durationMs) * Math.max(WEIGHT, 1 / this.#finishedJobs);
  }

  roundTrip(durationMs: number): void {
    this.#roundTripMs += (durationMs - this.#roundTripMs) * WEIGHT;
  }

  /** Starts again from no prefetch. */
  reset(): void {
    this.#finishedJobs = 0;
  }

  #horizonMs(): number {
    return Math.min(HORIZON_MAX_MS, Math.max(HORIZON_MIN_MS, this.#roundTripMs * HORIZON_ROUND_TRIPS));
  }

  #perSlot(): number {
    return Math.floor(this.#horizonMs() / this.#durationMs);
  }
}
