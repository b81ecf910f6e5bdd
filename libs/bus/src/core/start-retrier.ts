import { sleep } from '@trunkline/kernel';
import { CodecUnavailable } from './contracts/codec.js';
import type { BusContext } from './context.js';
import { type ErrorCode, TrunklineError } from './errors/error.js';
import { exponential, retryDelayMs } from './options/retry.js';

const BACKOFF = exponential(250, 5_000);
/** While start-up keeps failing, at most one warning is logged in this interval. */
const LOG_INTERVAL_MS = 60_000;
/** Errors of the environment. A rejected login or a missing permission can be fixed on the broker, like an outage. */
const RETRIED: ReadonlySet<ErrorCode> = new Set(['ENGINE_UNAVAILABLE', 'ENGINE_REFUSED', 'TIMED_OUT', 'OVERLOADED']);

export type RetrierDependencies = Pick<BusContext, 'clock' | 'random' | 'logger' | 'engine'>;

/** Retries the steps of a background start until they succeed or the bus closes. */
export class StartRetrier {
  /** The error of the latest failed attempt. */
  lastError: TrunklineError | undefined;
  readonly #waiting = new Set<() => void>();
  #loggedMs = -Infinity;
  readonly #stopping = new AbortController();

  constructor(private readonly deps: RetrierDependencies) {}

  /**
   * Calls `step` until it resolves. Rejects with an error that no retry can fix, or with `CLOSED` as soon as the retrier is
   * stopped or `signal` is aborted; an attempt in flight is not waited for then.
   */
  async run(step: () => Promise<void>, signal?: AbortSignal): Promise<void> {
    const { clock, random } = this.deps;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#unlessStopped(step, signal);
      } catch (reason) {
        const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
        if (!RETRIED.has(error.code) && !(error instanceof CodecUnavailable)) throw error;
        this.#report(error, attempt);
      }
      await sleep(clock, retryDelayMs(BACKOFF, attempt, random), this.#stopping.signal, signal);
    }
  }

  stop(): void {
    this.#stopping.abort();
    for (const cancel of this.#waiting) cancel();
  }

  async #unlessStopped(begin: () => Promise<void>, signal: AbortSignal | undefined): Promise<void> {
    if (this.#stopping.signal.aborted || signal?.aborted === true) throw closedError();
    let cancel = (): void => {};
    const cancelled = new Promise<never>((_, reject) => (cancel = () => reject(closedError())));
    this.#waiting.add(cancel);
    signal?.addEventListener('abort', cancel);
    try {
      await Promise.race([begin(), cancelled]);
    } finally {
      this.#waiting.delete(cancel);
      signal?.removeEventListener('abort', cancel);
    }
  }

  #report(error: TrunklineError, attempt: number): void {
    const { clock, logger, engine } = this.deps;
    this.lastError = error;
    if (clock.monotonicMs() - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#loggedMs = clock.monotonicMs();
    const subject = error instanceof CodecUnavailable ? "A codec's service" : `The ${engine.name} engine`;
    logger.warn(`${subject} is not available, retrying in the background: ${error.message}`, {
      attempt,
    });
  }
}

function closedError(): TrunklineError {
  return new TrunklineError('CLOSED', 'closed before start-up finished');
}
