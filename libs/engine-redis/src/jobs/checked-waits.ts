import { TrunklineError } from '@trunkline/bus/engine';
import { type Clock, ExponentialBackoff, sleep } from '@trunkline/kernel';
import { RETRY_BACKOFF } from '../connection/client.js';

/** Waits that are checked against Redis in batches, one batch at a time, and again after an outage. */
export class CheckedWaits<Wait extends { reject(reason: unknown): void }> {
  readonly #waits = new Set<Wait>();
  readonly #unchecked = new Set<Wait>();
  readonly #closed = new AbortController();
  #isChecking = false;

  /** `checkBatch` resolves with the waits that need another check. */
  constructor(
    private readonly clock: Clock,
    private readonly batchSize: number,
    private readonly checkBatch: (batch: readonly Wait[]) => Promise<readonly Wait[]>,
  ) {}

  get isIdle(): boolean {
    return this.#waits.size === 0 && !this.#isChecking;
  }

  /** Keeps `wait` until `outcome` settles. The signal and `close` reject the wait. */
  async hold<Result>(wait: Wait, outcome: Promise<Result>, signal: AbortSignal): Promise<Result> {
    signal.throwIfAborted();
    this.#closed.signal.throwIfAborted();
    const abort = (): void => wait.reject(signal.reason);
    signal.addEventListener('abort', abort);
    this.#waits.add(wait);
    this.check([wait]);
    try {
      return await outcome;
    } finally {
      signal.removeEventListener('abort', abort);
      this.#waits.delete(wait);
      this.#unchecked.delete(wait);
    }
  }

  /** Default: all waits. */
  check(waits: Iterable<Wait> = this.#waits): void {
    for (const wait of waits) if (this.#waits.has(wait)) this.#unchecked.add(wait);
    if (this.#isChecking || this.#unchecked.size === 0) return;
    this.#isChecking = true;
    queueMicrotask(() => void this.#checkUnchecked());
  }

  close(): void {
    this.#closed.abort(new TrunklineError('CLOSED', 'the engine is closed'));
    for (const wait of this.#waits) wait.reject(this.#closed.signal.reason);
  }

  async #checkUnchecked(): Promise<void> {
    const backoff = new ExponentialBackoff(RETRY_BACKOFF);
    while (this.#unchecked.size > 0 && !this.#closed.signal.aborted) {
      const batch: Wait[] = [];
      for (const wait of this.#unchecked) {
        this.#unchecked.delete(wait);
        if (batch.push(wait) === this.batchSize) break;
      }
      try {
        this.check(await this.checkBatch(batch));
      } catch (reason) {
        const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
        if (!error.retriable) for (const wait of batch) wait.reject(error);
        await sleep(this.clock, backoff.next(), this.#closed.signal);
        this.check(batch);
      }
    }
    this.#isChecking = false;
  }
}
