import type { CallHandler, ExecutionContext, NestInterceptor } from '@nestjs/common';
import { TrunklineError } from '@trunkline/bus';
import { IdleWaiter, InnerSignal, isPromise } from '@trunkline/bus/engine';
import { Observable, isObservable } from 'rxjs';
import { tapped } from './observables.js';

/** Runs the pipes and the method of a handler. */
export type Next = () => Promise<unknown>;

export type Outcome = { readonly isFailure: false } | { readonly isFailure: true; readonly reason: unknown };
export const SUCCESS: Outcome = { isFailure: false };

/** By the array of a run's arguments, which Nest passes on to its interceptors. */
const runs = new WeakMap<object, InterceptedRun>();

/**
 * Follows one message through a handler's interceptors. They can end before the method does, as `timeout()` does, because
 * unsubscribing does not stop a promise.
 */
export class InterceptedRun {
  /** Nest must run these instead of the handler's own. */
  readonly interceptors: readonly NestInterceptor[];
  /** That of the method's latest call. Undefined while it runs, or if its observable was unsubscribed from. */
  outcome: Outcome | undefined;
  readonly #method: Next;
  readonly #idle = new IdleWaiter(() => !this.isRunning);
  /** The method's calls, and the interceptors and subscriptions that may still call it. */
  #pending = 0;
  #calls = 0;
  #runningCalls = 0;
  readonly #callsEnded = new IdleWaiter(() => this.#runningCalls === 0);
  /** The subscriptions that an interceptor has given up. */
  #unsubscribed = 0;
  #failure: { readonly reason: unknown } | undefined;
  /** Set once a failed run has ended. */
  #hasEnded = false;
  /** Empty once they are released. */
  readonly #signals: InnerSignal[];
  readonly #isCall: boolean;

  /** `message` is an array for a batch. Call `failed`, `succeeded` or `releaseWhenEnded` afterwards. */
  constructor(
    interceptors: readonly unknown[],
    args: readonly unknown[],
    method: Next,
    { message, isCall }: { readonly message: unknown; readonly isCall: boolean },
  ) {
    this.#signals = InnerSignal.acquire(message);
    this.#isCall = isCall;
    this.interceptors = interceptors.map((each) => this.#counted(each as NestInterceptor));
    this.#method = method;
    runs.set(args, this);
  }

  static of(context: ExecutionContext): InterceptedRun | undefined {
    return runs.get(context.getArgs());
  }

  get isRunning(): boolean {
    return this.#pending > 0;
  }

  ended(): Promise<void> {
    return this.#idle.wait();
  }

  /**
   * Call when the whole chain of interceptors has failed. It aborts the signal of the method, even one that starts later. An
   * interceptor may still call it from a promise, such as that of a transaction. Once the run has ended, that call is
   * rejected, because it would overlap the next attempt.
   */
  failed(reason: unknown): void {
    this.#failure = { reason };
    this.#abortIfFailed();
    void this.ended().then(() => (this.#hasEnded = true));
    this.releaseWhenEnded();
  }

  /** Call when the interceptors have succeeded. A method that they gave up continues, and shows in health. */
  succeeded(): void {
    if (this.#unsubscribed > 0 && this.#runningCalls > 0) this.#reportOverdue();
    this.releaseWhenEnded();
  }

  /** Call when nothing waits for the interceptors any more. */
  releaseWhenEnded(): void {
    const release = (): void => this.#signals.splice(0).forEach((signal) => signal.release());
    if (this.isRunning) void this.ended().then(release);
    else release();
  }

  #abortIfFailed(): void {
    if (this.#failure === undefined || this.#runningCalls === 0) return;
    for (const signal of this.#signals.splice(0)) signal.fail(this.#failure.reason, this.#callsEnded.wait());
  }

  #reportOverdue(): void {
    for (const signal of this.#signals) signal.reportOverdue(this.#callsEnded.wait());
  }

  /** Nest must call this instead of the method. */
  readonly next: Next = () =>
    this.#unsubscribed > 0 && this.#runningCalls > 0 && !this.#isCall ? this.#afterEarlierCalls() : this.#call();

  /**
   * With `timeout()` and `retry()`, the earlier try is still running. A job or event must not run twice at once. A request
   * may, as on Nest's own transports, because its caller is waiting.
   */
  async #afterEarlierCalls(): Promise<unknown> {
    const unsubscribed = this.#unsubscribed;
    const end = this.#begin();
    try {
      while (this.#runningCalls > 0) {
        this.#reportOverdue();
        await this.#callsEnded.wait();
        if (this.#unsubscribed > unsubscribed)
          throw new TrunklineError('ABORTED', 'the handler was not started, because its interceptors stopped waiting');
      }
      return this.#call();
    } finally {
      end();
    }
  }

  async #call(): Promise<unknown> {
    if (this.#hasEnded)
      throw new TrunklineError('ABORTED', 'the handler was not started, because its interceptors had already failed');
    const end = this.#begin();
    const call = ++this.#calls;
    const record = (outcome: Outcome): void => {
      if (call === this.#calls) this.outcome = outcome;
    };
    const error = (reason: unknown): void => record({ isFailure: true, reason });
    this.outcome = undefined;
    this.#runningCalls += 1;
    this.#abortIfFailed();
    try {
      const result = await this.#method();
      if (isObservable(result)) return tapped(result, { error, complete: () => record(SUCCESS) });
      record(SUCCESS);
      return result;
    } catch (reason) {
      error(reason);
      throw reason;
    } finally {
      this.#runningCalls -= 1;
      this.#callsEnded.changed();
      end();
    }
  }

  #counted(interceptor: NestInterceptor): NestInterceptor {
    return {
      intercept: (context, next) => {
        const results = interceptor.intercept(context, { handle: () => this.#handle(next) });
        if (isPromise(results)) {
          const end = this.#begin();
          void results.then(end, end);
        }
        return results;
      },
    };
  }

  #handle(next: CallHandler): Observable<unknown> {
    const results = next.handle(); // Nest captures the async context here.
    return new Observable((subscriber) => {
      const end = this.#begin();
      let hasSettled = false;
      const settle = (): void => {
        hasSettled = true;
        end();
      };
      subscriber.add(() => {
        if (!hasSettled) this.#unsubscribed += 1;
        end();
      });
      return tapped(results, { error: settle, complete: settle }).subscribe(subscriber);
    });
  }

  /** The result ends the step, and may be called more than once. */
  #begin(): () => void {
    let hasEnded = false;
    this.#pending += 1;
    return () => {
      if (hasEnded) return;
      hasEnded = true;
      this.#pending -= 1;
      this.#idle.changed();
    };
  }
}
