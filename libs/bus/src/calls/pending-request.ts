import type { Clock, Timer } from '@trunkline/kernel';
import type { Delivery } from '../core/engine.js';
import { TrunklineError, abortedError } from '../core/error.js';

/** The owner of the pending requests. */
export interface RequestHost {
  /** The request has a reply or an error. */
  settled(id: string): void;
  /** Fails a request that timed out or was aborted, and cancels it at the responders. */
  abandon(pending: PendingRequest, error: TrunklineError): void;
}

/** A request that is waiting for its reply. */
export class PendingRequest {
  /** Whether it was handed to the engine, so that a responder may have it. */
  wasSent = false;
  #timer: Timer | undefined;

  constructor(
    readonly id: string,
    readonly call: string,
    /** On the monotonic clock. */
    readonly startedMs: number,
    readonly isBroadcast: boolean,
    readonly signal: AbortSignal | undefined,
    readonly host: RequestHost,
    readonly resolve: (frame: Delivery) => void,
    readonly reject: (error: Error) => void,
  ) {}

  /** Abandons the request after `timeoutMs`, or when its signal is aborted. */
  startTimer(clock: Clock, timeoutMs: number): void {
    this.signal?.addEventListener('abort', this.#onAbort, { once: true });
    this.#timer = clock.after(timeoutMs, () => {
      const detail = `${this.call}: no response within ${timeoutMs} ms; is a responder running?`;
      this.host.abandon(this, new TrunklineError('TIMED_OUT', detail));
    });
  }

  readonly onReply = (frame: Delivery): void => {
    this.#settle();
    this.resolve(frame);
  };

  /** Receives the result of sending it. */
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
