import { isDeepStrictEqual } from 'node:util';
import { type CallHandler, Logger, type NestInterceptor } from '@nestjs/common';
import { isPromise } from '@trunkline/bus/engine';
import { type Observable, isObservable } from 'rxjs';
import { tapped } from './observables.js';

/** Finding a change that was made in place takes a copy of the result, so only the first results are copied. */
const COPIED_RESULTS = 20;

/**
 * Warns once for each global interceptor that changes what one handler returns. Its callers would otherwise receive a
 * value that does not have the contract's type, such as the envelope of an HTTP response.
 */
export class ChangedResultLog {
  /** Class names, because a request-scoped interceptor has a new instance for each message. */
  readonly #logged = new Set<string>();
  #copies = 0;

  /** `remedy` says which option keeps an interceptor away from handlers. */
  constructor(
    private readonly handlerLabel: string,
    private readonly remedy: () => string,
  ) {}

  watch(name: string, interceptor: NestInterceptor): NestInterceptor {
    if (typeof interceptor?.intercept !== 'function') return interceptor;
    return {
      intercept: (context, next) => {
        if (this.#logged.has(name)) return interceptor.intercept(context, next);
        return this.#compare(name, next, (watched) => interceptor.intercept(context, watched));
      },
    };
  }

  #compare(
    name: string,
    next: CallHandler,
    intercept: (next: CallHandler) => ReturnType<NestInterceptor['intercept']>,
  ): ReturnType<NestInterceptor['intercept']> {
    let before: unknown;
    let after: unknown;
    const record = (value: unknown): void => {
      before = this.#copies++ < COPIED_RESULTS ? asJson(value) : value;
    };
    const complete = (): void => {
      if (before !== after && !isDeepStrictEqual(asJson(before), asJson(after))) this.#warn(name);
    };
    const watch = (results: Observable<unknown>): Observable<unknown> =>
      isObservable(results) ? tapped(results, { next: (value) => (after = value), complete }) : results;
    const results = intercept({ handle: () => tapped(next.handle(), { next: record }) });
    return isPromise(results) ? results.then(watch) : watch(results);
  }

  #warn(name: string): void {
    if (this.#logged.has(name)) return;
    this.#logged.add(name);
    new Logger('Trunkline').warn(
      `The global interceptor ${name} changed the result of ${this.handlerLabel}, and callers receive the changed value. ` +
        `If it was written for HTTP, skip it when context.getType() is 'trunkline', or ${this.remedy()}`,
    );
  }
}

/** An instance and its plain copy are the same result. Bytes, and values that JSON cannot hold, stay as they are. */
function asJson(value: unknown): unknown {
  if (typeof value !== 'object' || ArrayBuffer.isView(value)) return value;
  try {
    return JSON.parse(JSON.stringify(value));
  } catch {
    return value;
  }
}
