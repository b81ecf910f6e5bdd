import type { Delivery } from '../core/engine.js';
import { TrunklineError, abortedError } from '../core/errors/error.js';
import { Expiring, type RequestTimeouts } from './request-timeouts.js';
import type { RequestRoute } from './routed/routed-exchange.js';

/** The owner of the pending requests. */
export interface RequestHost {
  readonly timeouts: RequestTimeouts;
  /** The request has a reply or an error. */
  settled(id: string): void;
  /** Fails a request that timed out or was aborted, and cancels it at the responders. */
  abandon(pending: PendingRequest, error: TrunklineError): void;
}

/** A request that is waiting for its reply. */
export class PendingRequest extends Expiring {
  /** Set once it has been handed to a router. */
  route: RequestRoute | undefined;
  /** Whether it was published in the call's channel, so that any responder may have it. */
  wasPublished = false;
  /** The size of its value. */
  sizeBytes = 0;
  #onAbort: (() => void) | undefined;

  constructor(
    readonly id: string,
    readonly call: string,
    /** On the monotonic clock. */
    startedMs: number,
    timeoutMs: number,
    readonly isBroadcast: boolean,
    readonly signal: AbortSignal | undefined,
    readonly host: RequestHost,
    readonly resolve: (frame: Delivery) => void,
    readonly reject: (error: Error) => void,
  ) {
    super(startedMs, timeoutMs);
  }

  /** Abandons the request after its timeout, or when its signal is aborted. */
  watch(): void {
    this.host.timeouts.add(this);
    if (this.signal === undefined) return;
    this.#onAbort = () => this.host.abandon(this, abortedError(this.call, this.signal));
    this.signal.addEventListener('abort', this.#onAbort, { once: true });
  }

  expire(): void {
    const detail = `${this.call}: no response within ${this.timeoutMs} ms; is a responder running?`;
    this.host.abandon(this, new TrunklineError('TIMED_OUT', detail));
  }

  readonly onReply = (frame: Delivery): void => {
    this.#settle();
    this.resolve(frame);
  };

  /** Receives the result of sending it. */
  readonly onSent = (error?: TrunklineError): void => {
    if (error !== undefined) this.fail(error);
  };

  fail(error: TrunklineError): void {
    this.#settle();
    this.route?.cancel();
    this.reject(this.route?.explain(error) ?? error);
  }

  #settle(): void {
    this.host.timeouts.remove(this);
    if (this.#onAbort !== undefined) this.signal?.removeEventListener('abort', this.#onAbort);
    this.host.settled(this.id);
  }
}
