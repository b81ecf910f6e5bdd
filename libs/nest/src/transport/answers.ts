import { Observable, Subject } from 'rxjs';

/** One answer to a request, in the shape that Nest's transports give to their serializers. */
export interface Answer {
  readonly response?: unknown;
  readonly err?: unknown;
  /** The last one. */
  isDisposed?: boolean;
}

/** Answers that wait for the engine. A source that makes more of them meanwhile is stopped. */
const WAITING_MAX = 10_000;

/**
 * Sends what a source emits, in order. The last value says that it is the last when the source completes with it, as a
 * promise does; otherwise an answer without a value ends them.
 */
export class Answers {
  readonly #waiting: Answer[] = [];
  readonly #stopped = new Subject<void>();
  #isSending = false;
  #isLast = false;
  #hasAnswered = false;
  #sent: () => void = () => {};
  #failed: (reason: Error) => void = () => {};
  readonly #done = new Promise<void>((resolve, reject) => {
    this.#sent = resolve;
    this.#failed = reject;
  });

  /**
   * `send` must not reject. `isThrown`: whether an error of the source is no answer but the handler's failure; it counts
   * only as long as nothing was answered.
   */
  constructor(
    readonly send: (answer: Answer) => Promise<void>,
    readonly isThrown: (error: unknown) => boolean,
  ) {}

  /** Resolves when all is sent. Rejects with a failure of the handler, and when `signal` is aborted. */
  async of(values: Observable<unknown>, signal: AbortSignal): Promise<void> {
    const abort = (): void => this.#fail(signal.reason);
    signal.addEventListener('abort', abort, { once: true });
    if (signal.aborted) abort();
    else {
      takeUntil(values, this.#stopped).subscribe({
        next: (response) => this.#next(response),
        error: (err: unknown) => {
          if (!this.#hasAnswered && this.isThrown(err)) this.#fail(err);
          else this.#add({ err, isDisposed: true });
        },
        complete: () => this.#complete(),
      });
    }
    try {
      await this.#done;
    } finally {
      signal.removeEventListener('abort', abort);
    }
  }

  #next(response: unknown): void {
    if (this.#waiting.length < WAITING_MAX) return this.#add({ response });
    const message = `over ${WAITING_MAX} answers wait to be sent; the handler makes them faster than they leave`;
    this.#add({ err: { status: 'error', message }, isDisposed: true });
    this.#stopped.next();
  }

  #complete(): void {
    if (this.#isLast) return;
    const last = this.#waiting.at(-1);
    if (last === undefined) this.#add({ isDisposed: true });
    else last.isDisposed = true;
    this.#isLast = true;
  }

  #fail(reason: unknown): void {
    this.#isLast = true;
    this.#failed(asError(reason));
    this.#stopped.next();
  }

  #add(answer: Answer): void {
    this.#hasAnswered = true;
    this.#isLast = answer.isDisposed === true;
    this.#waiting.push(answer);
    if (this.#isSending) return;
    this.#isSending = true;
    // A promise's value and its completion come in one turn, and leave as one answer.
    process.nextTick(() => void this.#flush());
  }

  async #flush(): Promise<void> {
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0);
      await Promise.all(batch.map(this.send));
      if (batch.at(-1)?.isDisposed === true) this.#sent();
    }
    this.#isSending = false;
  }
}

/** rxjs 7.1, which Nest accepts, does not export its operators from the package root. */
function takeUntil(values: Observable<unknown>, stopped: Observable<void>): Observable<unknown> {
  return new Observable((subscriber) => {
    subscriber.add(stopped.subscribe(() => subscriber.complete()));
    return values.subscribe(subscriber);
  });
}

/** An error for what a source may emit as one; filters of Nest make plain objects of exceptions. */
export function asError(reason: unknown): Error {
  if (reason instanceof Error) return reason;
  const message: unknown = typeof reason === 'object' && reason !== null ? Reflect.get(reason, 'message') : reason;
  const said = typeof message === 'string' ? message : JSON.stringify(reason);
  return new Error(said, { cause: reason });
}
