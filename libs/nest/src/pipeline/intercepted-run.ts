import type { CallHandler, ExecutionContext, NestInterceptor } from '@nestjs/common';
import { TrunklineError } from '@trunkline/bus';
import { IdleWaiter, isPromise } from '@trunkline/bus/engine';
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
  #hasFailed = false;

  constructor(interceptors: readonly unknown[], args: readonly unknown[], method: Next) {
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
   * Call when the interceptors have failed. One of them may still call the method from a promise, such as that of a
   * transaction. Once the run has ended, that call is rejected, because it would overlap the next attempt.
   */
  failed(): void {
    void this.ended().then(() => (this.#hasFailed = true));
  }

  /** Nest must call this instead of the method. */
  readonly next: Next = async () => {
    if (this.#hasFailed)
      throw new TrunklineError('ABORTED', 'the handler was not started, because its interceptors had already failed');
    const end = this.#begin();
    const call = ++this.#calls;
    const record = (outcome: Outcome): void => {
      if (call === this.#calls) this.outcome = outcome;
    };
    const error = (reason: unknown): void => record({ isFailure: true, reason });
    this.outcome = undefined;
    try {
      const result = await this.#method();
      if (isObservable(result)) return tapped(result, { error, complete: () => record(SUCCESS) });
      record(SUCCESS);
      return result;
    } catch (reason) {
      error(reason);
      throw reason;
    } finally {
      end();
    }
  };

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
      subscriber.add(end);
      return tapped(results, { error: end, complete: end }).subscribe(subscriber);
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
