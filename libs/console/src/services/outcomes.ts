import type { AnnouncedOutcomes } from '@trunkline/bus/engine';

/** The number of distinct error types in a sum. Further ones are counted as `_OTHER`. */
const ERROR_TYPES_MAX = 32;

export interface OutcomeCounts {
  readonly total: number;
  /** By error type. */
  readonly failed: ReadonlyMap<string, number>;
}

/** The outcomes of sends or attempts during some period. Counts are fractional where a period was divided. */
export class OutcomeSum {
  succeeded = 0;
  readonly failed = new Map<string, number>();
  /** The bucket bounds of the sum, taken from whichever added histogram has the most buckets. */
  boundsMs: readonly number[] = [];
  counts: number[] = [];
  sumMs = 0;

  /** The increase between two readings of a process's counters. If they were reset, it is the later reading. */
  static between(earlier: AnnouncedOutcomes | undefined, later: AnnouncedOutcomes): OutcomeSum {
    const before = earlier !== undefined && isContinuation(earlier, later) ? earlier : undefined;
    const failedBefore = new Map(Object.entries(before?.failed ?? {}));
    const increase = new OutcomeSum();
    increase.succeeded = later.succeeded - (before?.succeeded ?? 0);
    for (const [type, count] of Object.entries(later.failed)) {
      increase.#addFailures(type, count - (failedBefore.get(type) ?? 0));
    }
    increase.boundsMs = later.boundsMs;
    increase.counts = later.counts.map((count, index) => count - (before?.counts[index] ?? 0));
    increase.sumMs = Math.max(0, later.sumMs - (before?.sumMs ?? 0));
    return increase;
  }

  get failures(): number {
    return this.failed.values().reduce((total, count) => total + count, 0);
  }

  get total(): number {
    return this.succeeded + this.failures;
  }

  /** Adds `share` of `other`. */
  add(other: OutcomeSum, share = 1): this {
    if (other.counts.length > this.counts.length) {
      const own = { boundsMs: this.boundsMs, counts: this.counts };
      this.boundsMs = other.boundsMs;
      this.counts = other.counts.map(() => 0);
      this.#addBuckets(own, 1);
    }
    this.succeeded += other.succeeded * share;
    this.sumMs += other.sumMs * share;
    for (const [type, count] of other.failed) this.#addFailures(type, count * share);
    this.#addBuckets(other, share);
    return this;
  }

  /** Interpolates within a bucket. A quantile above the last bound is that bound. Undefined without durations. */
  quantileMs(quantile: number): number | undefined {
    let rank = quantile * this.counts.reduce((sum, count) => sum + count, 0);
    if (rank === 0) return undefined;
    for (const [index, upperMs] of this.boundsMs.entries()) {
      const count = this.counts[index] ?? 0;
      const lowerMs = this.boundsMs[index - 1] ?? 0;
      if (rank <= count) return lowerMs + ((upperMs - lowerMs) * rank) / count;
      rank -= count;
    }
    return this.boundsMs.at(-1);
  }

  /**
   * Adds a histogram whose bounds may differ from this one's. Each of its buckets is added to the bucket here that
   * contains its upper bound. Its last bucket has no upper bound, and goes into the first bucket above its lower bound.
   * Otherwise, "over 10 s" from a histogram that ends there would be shown as over an hour.
   */
  #addBuckets({ boundsMs, counts }: Pick<OutcomeSum, 'boundsMs' | 'counts'>, share: number): void {
    let at = 0;
    counts.forEach((count, index) => {
      const upperMs = boundsMs[index];
      const isBelow = (boundMs: number): boolean =>
        upperMs === undefined ? boundMs <= (boundsMs.at(-1) ?? 0) : boundMs < upperMs;
      while (isBelow(this.boundsMs[at] ?? Infinity)) at++;
      this.counts[at]! += count * share;
    });
  }

  #addFailures(type: string, count: number): void {
    if (count <= 0) return;
    const key = this.failed.has(type) || this.failed.size < ERROR_TYPES_MAX ? type : '_OTHER';
    this.failed.set(key, (this.failed.get(key) ?? 0) + count);
  }
}

/**
 * Whether `later` continues the counters of `earlier`, so the process has not restarted. `later` may have more buckets,
 * because a process adds some when it first measures a long duration.
 */
function isContinuation(earlier: AnnouncedOutcomes, later: AnnouncedOutcomes): boolean {
  return (
    later.succeeded >= earlier.succeeded &&
    later.counts.length >= earlier.counts.length &&
    later.counts.every((count, index) => count >= (earlier.counts[index] ?? 0))
  );
}
