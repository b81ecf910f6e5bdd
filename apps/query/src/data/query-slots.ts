import { QueryError } from './query-error.js';

/** Waiting queries are rejected if every slot is taken, and no query has started for this long. */
const STALL_MS = 1_000;

/**
 * Limits the queries that run concurrently. A burst of quick queries waits in order. If slow queries hold every slot,
 * the others are rejected, because they would wait for most of their timeout.
 */
export class QuerySlots {
  readonly #waiting = new Set<(error?: QueryError) => void>();
  #running = 0;
  #lastStartMs = 0;
  #stallTimer: NodeJS.Timeout | undefined;

  constructor(private readonly size: number) {}

  /** Resolves with the function that releases the slot, or rejects with `OVERLOADED`. */
  async acquire(): Promise<() => void> {
    if (this.#running < this.size) this.#running += 1;
    else {
      const remainingMs = Math.max(0, this.#lastStartMs + STALL_MS - performance.now());
      this.#stallTimer ??= setTimeout(() => this.#rejectWaiting(), remainingMs);
      const error = await new Promise<QueryError | undefined>((resolve) => this.#waiting.add(resolve));
      if (error !== undefined) throw error;
    }
    this.#lastStartMs = performance.now();
    return () => this.#release();
  }

  #release(): void {
    const [next] = this.#waiting;
    if (next === undefined) this.#running -= 1;
    else {
      this.#waiting.delete(next);
      next();
    }
    clearTimeout(this.#stallTimer);
    this.#stallTimer = this.#waiting.size === 0 ? undefined : setTimeout(() => this.#rejectWaiting(), STALL_MS);
  }

  #rejectWaiting(): void {
    const message = `${this.size} slow queries are running: retry later, or start a job with POST /queries`;
    for (const settle of this.#waiting) settle(new QueryError('OVERLOADED', message));
    this.#waiting.clear();
    this.#stallTimer = undefined;
  }
}
