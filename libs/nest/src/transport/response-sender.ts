import type { RequestWatch } from '@trunkline/bus/engine';
import { Observable, Subject } from 'rxjs';

/** One response to a request, in the shape that Nest's transports pass to their serializers. */
export interface RpcResponse {
  readonly response?: unknown;
  readonly err?: unknown;
  /** True for the last response. */
  isDisposed?: boolean;
}

/** The most responses that may wait for the engine. A source that emits more is stopped. */
export const MAX_QUEUED_RESPONSES = 10_000;

/**
 * Sends the values of a source in order. If the source completes together with its last value, as a promise does, that
 * response is marked as the last. Otherwise a response without a value ends the sequence.
 */
export class ResponseSender {
  readonly #queue: RpcResponse[] = [];
  readonly #stopped = new Subject<void>();
  #isSending = false;
  #isLast = false;
  #hasResponded = false;
  readonly #done = Promise.withResolvers<void>();

  /**
   * `send` must not reject: it resolves with the error if a response was not sent. `isHandlerFailure` decides whether
   * an error of the source fails the handler instead of being sent to the caller. It applies only until the first
   * response.
   */
  constructor(
    readonly send: (packet: RpcResponse) => Promise<Error | void>,
    readonly isHandlerFailure: (error: unknown) => boolean,
  ) {}

  /** Resolves when every response has been sent. Rejects with a handler failure, or if the request must run again. */
  async sendAll(values: Observable<unknown>, request: RequestWatch): Promise<void> {
    if (request.reason !== undefined) throw asError(request.reason);
    request.onAbort(() => this.#aborted(request));
    const unlessLost = (respond: () => void): void => {
      if (this.#isLast) return;
      if (request.isLost) this.#fail(request.reason);
      else respond();
    };
    takeUntil(values, this.#stopped).subscribe({
      next: (response) => unlessLost(() => this.#next(response)),
      error: (err: unknown) => unlessLost(() => this.#error(err, request)),
      complete: () => unlessLost(() => this.#complete()),
    });
    await this.#done.promise;
  }

  #error(err: unknown, { isPastDrain }: RequestWatch): void {
    // Late in a shutdown, a hook may have closed what the handler needs.
    if (!this.#hasResponded && (isPastDrain || this.isHandlerFailure(err))) this.#fail(err);
    else this.#add({ err, isDisposed: true });
  }

  /** A shutdown ends an open stream with an error, because another server would repeat its first values. */
  #aborted({ isPastDrain, isLost, reason }: RequestWatch): void {
    if (isPastDrain && this.#hasResponded && !this.#isLast) {
      const err = { status: 'error', message: 'the server is shutting down', code: 'CLOSED', retriable: true };
      this.#add({ err, isDisposed: true });
      this.#stopped.next();
    } else if (isLost) this.#fail(reason);
  }

  #next(response: unknown): void {
    if (this.#queue.length < MAX_QUEUED_RESPONSES) return this.#add({ response });
    const message = `more than ${MAX_QUEUED_RESPONSES} responses are waiting to be sent; the handler emits them faster than the engine accepts them`;
    this.#add({ err: { status: 'error', message }, isDisposed: true });
    this.#stopped.next();
  }

  #complete(): void {
    const last = this.#queue.at(-1);
    if (last === undefined) this.#add({ isDisposed: true });
    else last.isDisposed = true;
    this.#isLast = true;
  }

  #fail(reason: unknown): void {
    this.#isLast = true;
    this.#done.reject(asError(reason));
    this.#stopped.next();
  }

  #add(packet: RpcResponse): void {
    this.#hasResponded = true;
    this.#isLast = packet.isDisposed === true;
    this.#queue.push(packet);
    if (this.#isSending) return;
    this.#isSending = true;
    // A promise's value and its completion arrive in the same tick, and are sent as one response.
    process.nextTick(() => void this.#flush());
  }

  async #flush(): Promise<void> {
    while (this.#queue.length > 0) {
      const batch = this.#queue.splice(0);
      // The last response waits for the others, so that a sequence with a gap never ends as a success.
      const last = batch.at(-1)?.isDisposed === true ? batch.pop() : undefined;
      let failure: Error | void = (await Promise.all(batch.map(this.send))).find((result) => result !== undefined);
      if (failure === undefined && last !== undefined) failure = await this.send(last);
      if (failure !== undefined) return await this.#endWithError(failure);
      if (last !== undefined) this.#done.resolve();
    }
    this.#isSending = false;
  }

  /** Stops the source and tells the caller. The handler has done its work, so it does not fail. */
  async #endWithError(failure: Error): Promise<void> {
    this.#isLast = true;
    this.#stopped.next();
    const message = `a response could not be sent: ${failure.message}`;
    await this.send({ err: { status: 'error', message }, isDisposed: true });
    this.#done.resolve();
  }
}

/** rxjs 7.1, which Nest accepts, does not export its operators from the package root. */
function takeUntil(values: Observable<unknown>, stopped: Observable<void>): Observable<unknown> {
  return new Observable((subscriber) => {
    subscriber.add(stopped.subscribe(() => subscriber.complete()));
    return values.subscribe(subscriber);
  });
}

/** Converts whatever a source emits as an error to an `Error`. Nest's filters turn exceptions into plain objects. */
export function asError(reason: unknown): Error {
  if (reason instanceof Error) return reason;
  const message: unknown = typeof reason === 'object' && reason !== null ? Reflect.get(reason, 'message') : reason;
  const text = typeof message === 'string' ? message : JSON.stringify(reason);
  return new Error(text, { cause: reason });
}
