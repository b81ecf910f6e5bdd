/** No client retries a batch for this long (`delivery.timeout.ms` is 2 to 5 minutes by default). */
const STALE_AFTER_MS = 15 * 60_000;
/** A tenth is evicted at a time, so that a full budget does not cost a pass over all logs for each new producer. */
const RETAINED_SHARE = 0.9;

/** The producer state of one log, as the budget sees it. */
export interface EvictableProducers {
  readonly size: number;
  /** Removes the producers that have been silent for `expirationMs`. */
  expire(nowMs: number, expirationMs: number): void;
  /** Removes `count` producers, starting with those least likely to retry a batch. */
  evict(count: number): void;
}

/**
 * Bounds the producer state of all logs of a broker. One entry is one producer in one log.
 *
 * Over the limit, stale producers are removed first. If that is not enough, the logs with the most producers give up
 * entries, so a flood of producer ids in some partitions leaves the other partitions alone. An evicted producer can
 * still write; only a retry of a batch from before the eviction is no longer recognized as a duplicate.
 */
export class ProducerBudget {
  readonly #states = new Set<EvictableProducers>();
  #entries = 0;
  #latestMs = 0;

  /** @param onEvicted Called with the number of recently active producers that had to be evicted. */
  constructor(
    readonly entriesMax: number,
    private readonly onEvicted: (count: number) => void = () => {},
  ) {}

  get entries(): number {
    return this.#entries;
  }

  /** Counts an entry that `state` is about to add, and evicts others first if the budget is full. */
  add(state: EvictableProducers, seenAtMs: number): void {
    this.#latestMs = Math.max(this.#latestMs, seenAtMs);
    if (this.#entries >= this.entriesMax) this.#shrink();
    this.#entries += 1;
    this.#states.add(state);
  }

  /** Counts entries that `state` has removed. */
  removed(state: EvictableProducers, count: number): void {
    this.#entries -= count;
    if (state.size === 0) this.#states.delete(state);
  }

  #shrink(): void {
    const target = Math.floor(this.entriesMax * RETAINED_SHARE);
    for (const state of this.#states) state.expire(this.#latestMs, STALE_AFTER_MS);
    const before = this.#entries;
    if (before <= target) return;
    // Smallest first: a log keeps at most an equal share of what the smaller logs have left over.
    const states = [...this.#states].toSorted((left, right) => left.size - right.size);
    let available = target;
    for (const [index, state] of states.entries()) {
      const share = Math.floor(available / (states.length - index));
      if (state.size > share) state.evict(state.size - share);
      available -= state.size;
    }
    this.onEvicted(before - this.#entries);
  }
}
