import { HEADER, type Message, TrunklineError } from '@trunkline/bus';
import { type RequestWatch, watchRequest } from '@trunkline/bus/engine';
import { StreamedReply } from '@trunkline/bus/internal';
import { clearImmediate, setImmediate } from 'node:timers';
import { Observable, Subscription, isObservable, of } from 'rxjs';
import { MAX_QUEUED_RESPONSES, asError } from '../response-sender.js';
import { isMasked, toCallFailure } from './call-errors.js';

/** `last` is for `bus.request`, `stream` for `bus.requestStream`, and `either` for a `ClientProxy`. */
type ReplyForm = 'last' | 'stream' | 'either';

/** Converts a handler's result to the reply of a call, or to a promise of it. `onEnd` is called after its last value. */
export function replyOf(result: unknown, message: Message, onEnd?: () => void): unknown {
  const { headers } = message;
  const form = headers.has(HEADER.credit) ? 'stream' : headers.has(HEADER.silenceMs) ? 'either' : 'last';
  if (isObservable(result) || form === 'stream')
    return new ObservedReply(form, watchRequest(message), onEnd).read(isObservable(result) ? result : of(result));
  onEnd?.();
  return result;
}

/** Reads an observable. One that completes in the event-loop tick of its only value gives a plain reply. */
class ObservedReply implements AsyncIterableIterator<unknown> {
  readonly #subscription: Subscription;
  #values: unknown[] = [];
  #end: { readonly error?: Error } | undefined;
  #changed: () => void = () => {};

  constructor(
    private readonly form: ReplyForm,
    private readonly request: RequestWatch,
    onEnd: (() => void) | undefined,
  ) {
    this.#subscription = new Subscription(onEnd);
  }

  async read(source: Observable<unknown>): Promise<unknown> {
    const { request } = this;
    const endIfLost = (): void => void (request.isLost && this.#finish(asError(request.reason)));
    request.onAbort(endIfLost);
    endIfLost();
    if (this.#end === undefined) this.#subscribe(source);
    while (this.#end === undefined && (this.form === 'last' || this.#values.length === 0)) await this.#change();
    if (this.#end === undefined) {
      const tick = setImmediate(() => this.#changed());
      await this.#change();
      clearImmediate(tick);
    }
    const error = this.#end?.error;
    if (error !== undefined && (this.form === 'last' || this.#values.length === 0)) throw error;
    const isSingle = this.#end !== undefined && error === undefined && this.#values.length <= 1;
    return isSingle && this.form !== 'stream' ? this.#values[0] : new StreamedReply(this);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<unknown>> {
    if (this.#end === undefined && this.#values.length === 0) await this.#change();
    if (this.#values.length > 0) return { done: false, value: this.#values.shift() };
    if (this.#end?.error !== undefined) throw this.#end.error;
    return { done: true, value: undefined };
  }

  async return(): Promise<IteratorResult<unknown>> {
    this.#finish();
    return { done: true, value: undefined };
  }

  #subscribe(source: Observable<unknown>): void {
    // The subscriber is registered first, so that a synchronous source can be stopped too.
    new Observable((subscriber) => {
      this.#subscription.add(subscriber);
      return source.subscribe(subscriber);
    }).subscribe({
      next: (value) => this.#add(value),
      error: (error: unknown) => this.#finish(this.#failureOf(error)),
      complete: () => this.#finish(),
    });
  }

  #add(value: unknown): void {
    if (this.form === 'last') this.#values = [value];
    else if (this.#values.length < MAX_QUEUED_RESPONSES) this.#values.push(value);
    else {
      const detail = `more than ${MAX_QUEUED_RESPONSES} responses are waiting to be sent; emit them more slowly`;
      this.#finish(new TrunklineError('STREAM_BROKEN', detail));
    }
    this.#changed();
  }

  /** Late in a shutdown, the bus passes a request on to another instance, unless its error is deliberate. */
  #failureOf(error: unknown): Error {
    try {
      return this.request.isPastDrain && isMasked(error) ? asError(error) : toCallFailure(error);
    } catch (reason) {
      return TrunklineError.from(reason, 'ENCODE_FAILED');
    }
  }

  #finish(error?: Error): void {
    this.#end ??= error === undefined ? {} : { error };
    this.#changed();
    this.#subscription.unsubscribe();
  }

  #change(): Promise<void> {
    return new Promise((resolve) => (this.#changed = resolve));
  }
}
