import type { Clock, Timer } from '@trunkline/kernel';
import type { Delivery } from '../core/engine.js';
import { TrunklineError, abortedError } from '../core/error.js';

/** Who keeps the requests that wait. */
export interface RequestHost {
  /** It has an answer, or an error: it waits no more. */
  settled(id: string): void;
  /** Nobody waits for the answer any more: fails it, and tells the responders. */
  abandon(pending: PendingRequest, error: TrunklineError): void;
}

/** A request without an answer. */
export class PendingRequest {
  /** Whether it was handed to the engine: a responder may know of it. */
  wasSent = false;
  #timer: Timer | undefined;

  constructor(
    readonly id: string,
    readonly call: string,
    /** Monotonic ms. */
    readonly startedMs: number,
    readonly isBroadcast: boolean,
    readonly signal: AbortSignal | undefined,
    readonly host: RequestHost,
    readonly resolve: (frame: Delivery) => void,
    readonly reject: (error: Error) => void,
  ) {}

  /** From now on it is given up after `timeoutMs`, or when its signal is aborted. */
  startTimer(clock: Clock, timeoutMs: number): void {
    this.signal?.addEventListener('abort', this.#onAbort, { once: true });
    this.#timer = clock.after(timeoutMs, () => {
      const detail = `${this.call}: no answer within ${timeoutMs} ms; is a responder running?`;
      this.host.abandon(this, new TrunklineError('TIMED_OUT', detail));
    });
  }

  readonly onReply = (frame: Delivery): void => {
    this.#settle();
    this.resolve(frame);
  };

  /** What became of its sending. */
  readonly onSent = (error?: TrunklineError): void => {
    if (error !== undefined) this.fail(error);
  };

  fail(error: Error): void {
    this.#settle();
    this.reject(error);
  }

  readonly #onAbort = (): void => this.host.abandon(this, abortedError(this.call, this.signal));

  #settle(): void {
    this.#timer?.cancel();
    this.signal?.removeEventListener('abort', this.#onAbort);
    this.host.settled(this.id);
  }
}
