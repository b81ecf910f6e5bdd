/** The topics of a Metadata request. An empty list requests only the brokers. */
export interface MetadataRequest {
  readonly topics: readonly string[];
}

export interface RefreshTimes {
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
  readonly metadataMaxAgeMs: number;
}

/** A pseudo-topic for the broker list, which every response includes. No real topic has this name. */
const BROKERS = '';

/** When a topic was last refreshed, and the backoff before its next refresh. */
interface LastRefresh {
  readonly endedMs: number;
  readonly delayMs: number;
}

/**
 * Schedules Metadata requests. It is pure: time is an argument.
 *
 * Concurrent refreshes share a request, and one request is in flight at a time. Each topic has its own backoff, which
 * doubles while the topic keeps being invalidated, so a missing topic does not delay others. After a failed request,
 * all topics wait.
 */
export class RefreshScheduler {
  readonly #watched = new Map<string, number>();
  #requested = new Set<string>();
  /** Topics refreshed within about twice their backoff. Older entries are dropped, which resets the backoff. */
  readonly #lastRefreshes = new Map<string, LastRefresh>();
  /** The topics of the in-flight request, each with its next backoff. */
  #inFlight: ReadonlyMap<string, number> | undefined;
  #freshMs = -Infinity;
  /** After a failed request, nothing is sent before this time. */
  #blockedUntilMs = -Infinity;
  #hasFailed = false;
  /** The number of requests started. A caller that arrives while one is in flight waits for the next. */
  round = 0;

  constructor(private readonly times: RefreshTimes) {}

  isWatched(topic: string): boolean {
    return this.#watched.has(topic);
  }

  watch(topic: string): void {
    this.#watched.set(topic, (this.#watched.get(topic) ?? 0) + 1);
  }

  release(topic: string): void {
    const count = (this.#watched.get(topic) ?? 0) - 1;
    if (count > 0) this.#watched.set(topic, count);
    else this.#watched.delete(topic);
  }

  /** Schedules a refresh of these topics, or of the broker list if empty, as soon as their backoff allows. */
  request(topics: readonly string[]): void {
    if (topics.length === 0) this.#requested.add(BROKERS);
    for (const topic of topics) this.#requested.add(topic);
  }

  /** Clears the backoff of topics, or of the broker list if empty, that are known to have changed. */
  resetBackoff(topics: readonly string[]): void {
    for (const topic of topics.length === 0 ? [BROKERS] : topics) this.#lastRefreshes.delete(topic);
  }

  /** When {@link next} will return a request. The time may be in the past; Infinity means never. */
  dueAtMs(): number {
    if (this.#inFlight !== undefined) return Infinity;
    if (this.#requested.size === 0) {
      if (this.#watched.size === 0 || this.#freshMs === -Infinity) return Infinity;
      return Math.max(this.#freshMs + this.times.metadataMaxAgeMs, this.#blockedUntilMs);
    }
    let dueMs = Infinity;
    for (const name of this.#requested) {
      const last = this.#lastRefreshes.get(name);
      dueMs = Math.min(dueMs, last === undefined ? -Infinity : last.endedMs + last.delayMs);
    }
    return Math.max(dueMs, this.#blockedUntilMs);
  }

  /** Returns the request that is due, if any. The caller must then call `onResponse` or `failed`. */
  next(nowMs: number): MetadataRequest | undefined {
    if (nowMs < this.dueAtMs()) return undefined;
    const delays = new Map([[BROKERS, this.#nextDelayMs(BROKERS, nowMs)]]);
    for (const name of [...this.#requested, ...this.#watched.keys()]) delays.set(name, this.#nextDelayMs(name, nowMs));
    this.#requested = new Set();
    this.#inFlight = delays;
    this.round += 1;
    return { topics: [...delays.keys()].filter((name) => name !== BROKERS) };
  }

  onResponse(nowMs: number): void {
    for (const [name, { endedMs, delayMs }] of this.#lastRefreshes)
      if (nowMs - endedMs >= 2 * delayMs) this.#lastRefreshes.delete(name);
    for (const [name, delayMs] of this.#inFlight ?? []) this.#lastRefreshes.set(name, { endedMs: nowMs, delayMs });
    this.#inFlight = undefined;
    this.#freshMs = nowMs;
    this.#blockedUntilMs = -Infinity;
    this.#hasFailed = false;
  }

  /** Records a failed request. Its topics are retried after the given delay. */
  failed(nowMs: number, topics: readonly string[], delayMs: number): void {
    this.#inFlight = undefined;
    this.#blockedUntilMs = nowMs + delayMs;
    this.#hasFailed = true;
    this.request(topics);
  }

  /** The backoff doubles if the topic is requested again as soon as it ends. A quiet period or a failure resets it. */
  #nextDelayMs(name: string, nowMs: number): number {
    const { retryBackoffMs, retryBackoffMaxMs } = this.times;
    const last = this.#lastRefreshes.get(name);
    if (last === undefined || this.#hasFailed || nowMs - last.endedMs >= 2 * last.delayMs) return retryBackoffMs;
    return this.#requested.has(name) ? Math.min(retryBackoffMaxMs, 2 * last.delayMs) : last.delayMs;
  }
}
