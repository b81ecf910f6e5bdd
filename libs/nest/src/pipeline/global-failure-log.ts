import { type CanActivate, Logger, type NestInterceptor } from '@nestjs/common';
import { isPromise } from '@trunkline/bus/engine';
import { resultOf } from './fast-path.js';

/**
 * Logs the first message that each global guard denies, and the first on which each global interceptor crashes. One that
 * was written for HTTP fails on every message, and its error names neither the enhancer nor the remedy.
 */
export class GlobalFailureLog {
  /** Class names, because a request-scoped enhancer has a new instance for each message. */
  readonly #logged = new Set<string>();

  /** `remedy` says which option keeps an enhancer away from handlers. */
  constructor(private readonly remedy: (kind: 'guard' | 'interceptor') => string) {}

  guard(guard: CanActivate): CanActivate {
    if (typeof guard?.canActivate !== 'function') return guard;
    return {
      canActivate: (context) => {
        const log = (what: string): void =>
          this.#log('guard', guard, `${what} for ${context.getClass().name}.${context.getHandler().name}`);
        const check = (isAllowed: unknown): boolean => {
          if (!isAllowed) log('denied a message');
          return Boolean(isAllowed);
        };
        const result = watched(
          () => resultOf(guard.canActivate(context)),
          (reason) => log(`threw "${String(reason)}" on a message`),
        );
        return isPromise(result) ? Promise.resolve(result).then(check) : check(result);
      },
    };
  }

  /** Only a `TypeError` of `intercept` itself counts. The errors of its observable may be the handler's. */
  interceptor(interceptor: NestInterceptor): NestInterceptor {
    if (typeof interceptor?.intercept !== 'function') return interceptor;
    const onError = (reason: unknown): void => {
      if (reason instanceof TypeError) this.#log('interceptor', interceptor, `threw "${String(reason)}" on a message`);
    };
    return { intercept: (context, next) => watched(() => interceptor.intercept(context, next), onError) };
  }

  #log(kind: 'guard' | 'interceptor', enhancer: object, what: string): void {
    const subject = `The global ${kind} ${enhancer.constructor?.name}`;
    if (this.#logged.has(subject)) return;
    this.#logged.add(subject);
    new Logger('Trunkline').warn(
      `${subject} ${what}. If it was written for HTTP, skip it when context.getType() is 'trunkline', or ${this.remedy(kind)}`,
    );
  }
}

/** Returns the result of `run`, and reports its error whether it throws or rejects. */
function watched<T>(run: () => T, onError: (reason: unknown) => void): T {
  try {
    const result = run();
    if (isPromise(result)) void result.then(undefined, onError);
    return result;
  } catch (reason) {
    onError(reason);
    throw reason;
  }
}
