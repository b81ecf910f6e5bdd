import type { Clock } from '@trunkline/kernel';
import { isPromise } from '../core/contracts/codec.js';
import { TrunklineError, abortedError } from '../core/errors/error.js';

const NOT_SENT_ADVICE = 'check the connection, the send interceptors and the codec';
const NOT_DECODED_ADVICE = 'check the codec, and its schema registry or the claim store';

/** The one deadline of a call. Connecting, interceptors, validation, encoding, the wait for a reply and its decoding share it. */
export class CallDeadline {
  /** On the monotonic clock. */
  readonly startedMs: number;
  /** In milliseconds since the epoch, for the responder. */
  readonly atMs: number;
  /** Set until the bus can send the request. That wait has its own limits, and its error names the cause. */
  connecting: Promise<void> | undefined;
  #isSent = false;
  #failure: TrunklineError | undefined;
  #stopWatching: (() => void) | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly call: string,
    readonly timeoutMs: number,
    readonly signal: AbortSignal | undefined,
  ) {
    this.startedMs = clock.monotonicMs();
    this.atMs = Math.ceil(clock.nowMs() + timeoutMs);
  }

  /** On the monotonic clock. */
  get endMs(): number {
    return this.startedMs + this.timeoutMs;
  }

  get remainingMs(): number {
    return Math.max(0, Math.ceil(this.timeoutMs - (this.clock.monotonicMs() - this.startedMs)));
  }

  notSentError(advice = NOT_SENT_ADVICE): TrunklineError {
    const detail = `${this.call}: the request could not be sent within ${this.timeoutMs} ms; ${advice}`;
    return new TrunklineError('TIMED_OUT', detail);
  }

  /** Keeps the request from being sent until `connecting` has resolved. */
  sendAfter(connecting: Promise<void> | undefined): this {
    this.connecting = connecting;
    // The call reports a rejection, unless it has failed earlier.
    connecting?.then(() => (this.connecting = undefined)).catch(() => {});
    return this;
  }

  /** Settles like `step`, unless the call times out or is aborted before {@link sending}. */
  watch<T>(step: Promise<T>, advice?: string): Promise<T> {
    if (this.#isSent) return step;
    if (this.connecting !== undefined) return Promise.race([step, this.connecting.then(() => this.watch(step))]);
    return new Promise((resolve, reject) => {
      const fail = (error: TrunklineError): void => reject((this.#failure = error));
      this.#stopWatching = this.#startWatching(() => this.notSentError(advice), fail);
      step.finally(this.#stopWatching).then(resolve, reject);
    });
  }

  /** Settles like the decoding of a reply or stream item, unless the call times out or is aborted first. */
  decoding<T>(payload: T | Promise<T>): T | Promise<T> {
    if (!isPromise(payload)) return payload;
    const detail = `${this.call}: a response arrived, but could not be decoded within ${this.timeoutMs} ms; ${NOT_DECODED_ADVICE}`;
    return new Promise((resolve, reject) => {
      const stop = this.#startWatching(() => new TrunklineError('TIMED_OUT', detail), reject);
      payload.finally(stop).then(resolve, reject);
    });
  }

  /** The same timeout and signal, counted from now. */
  restarted(): CallDeadline {
    return new CallDeadline(this.clock, this.call, this.timeoutMs, this.signal);
  }

  /**
   * Call it when the exchange takes over the timeout and the signal. Returns the exchange's deadline, which is a new one
   * if an interceptor repeats the request. Throws if the call has already failed.
   */
  sending(): CallDeadline {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isSent) return this.restarted();
    this.#isSent = true;
    this.#stopWatching?.();
    return this;
  }

  /** Calls `fail` at the deadline or when the signal is aborted. Returns a function that stops watching. */
  #startWatching(timeoutError: () => TrunklineError, fail: (error: TrunklineError) => void): () => void {
    const { clock, call, signal } = this;
    const end = (error: TrunklineError): void => {
      stop();
      fail(error);
    };
    const onAbort = (): void => end(abortedError(call, signal));
    const timer = clock.after(this.remainingMs, () => end(timeoutError()));
    const stop = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', onAbort);
    };
    signal?.addEventListener('abort', onAbort);
    if (signal?.aborted === true) onAbort();
    return stop;
  }
}
