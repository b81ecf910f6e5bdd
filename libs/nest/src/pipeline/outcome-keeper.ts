import type { CallHandler, ExecutionContext, NestInterceptor } from '@nestjs/common';
import { Observable } from 'rxjs';
import { tapped } from './observables.js';
import { isPreserved } from './outcome-interceptors.js';

const INTERCEPTORS_METADATA = '__interceptors__';

/** Keeps interceptors from replacing a method's `Reject` or `RetryLater` in the pipeline that lacks Nest's private fields. */
export class OutcomeKeeper implements NestInterceptor {
  /** The error of the method's latest call, by message. */
  readonly #errors = new WeakMap<object, unknown>();

  /** Runs `create`, which must be synchronous, while this is the innermost interceptor of `method`. */
  whileAttached<T>(method: object, create: () => T): T {
    const declared: unknown[] | undefined = Reflect.getMetadata(INTERCEPTORS_METADATA, method);
    Reflect.defineMetadata(INTERCEPTORS_METADATA, [...(declared ?? []), this], method);
    try {
      return create();
    } finally {
      Reflect.defineMetadata(INTERCEPTORS_METADATA, declared, method);
    }
  }

  intercept(context: ExecutionContext, next: CallHandler): Observable<unknown> {
    const message: object = context.getArgByIndex(1);
    const results = next.handle();
    return new Observable((subscriber) => {
      let isEmpty = true;
      this.#errors.delete(message);
      return tapped(results, {
        next: () => (isEmpty = false),
        error: (reason: unknown) => this.#errors.set(message, reason),
        complete: () => isEmpty && subscriber.next(undefined), // Nest would fail the run of an empty observable.
      }).subscribe(subscriber);
    });
  }

  async result(running: Promise<unknown>, message: object): Promise<unknown> {
    const [settled] = await Promise.allSettled([running]);
    const own = this.#errors.get(message);
    this.#errors.delete(message);
    const failure: unknown = settled.status === 'rejected' ? settled.reason : undefined;
    if (isPreserved(own) && !isPreserved(failure)) throw own;
    return running;
  }
}
