import {
  type CallHandler,
  type ExceptionFilter,
  type ExecutionContext,
  Logger,
  type NestInterceptor,
} from '@nestjs/common';
import { isPromise } from '@trunkline/bus/engine';
import { Observable, isObservable } from 'rxjs';
import { isFirstTime } from '@trunkline/kernel';
import { InterceptedRun, type Outcome, SUCCESS } from './intercepted-run.js';
import { withOverrides } from './nest-internals.js';
import { tapped } from './observables.js';

type Results = ReturnType<NestInterceptor['intercept']>;

/** By the second argument of a handler: the warning to log if the global filter that is running handles the error. */
const filterWarnings = new WeakMap<object, () => void>();

/** Call when a filter has handled an error. `message` is the handler's second argument. */
export function reportHandledError(message: object): void {
  filterWarnings.get(message)?.();
}

/** Warns the first time that each global interceptor or filter turns a failure into a success, or the reverse. */
export class ReversedOutcomeLog {
  /** `isRejectOrRetryLater` selects the errors that reach the bus whatever an interceptor does. */
  constructor(
    private readonly contextType: string,
    private readonly isRejectOrRetryLater: (reason: unknown) => boolean,
  ) {}

  interceptor(name: string, interceptor: NestInterceptor, label: string): NestInterceptor {
    if (typeof interceptor?.intercept !== 'function') return interceptor;
    const compare = (before: Outcome | undefined, after: Outcome): void => {
      if (before === undefined || before.isFailure === after.isFailure) return;
      if (!before.isFailure || !this.isRejectOrRetryLater(before.reason)) this.#warn('interceptor', name, label, after);
    };
    return { intercept: (context, next) => compared(interceptor, context, next, compare) };
  }

  filter(name: string, filter: ExceptionFilter, label: string): ExceptionFilter {
    if (typeof filter?.catch !== 'function') return filter;
    const handle = filter.catch.bind(filter);
    const watched: ExceptionFilter['catch'] = (reason, host) => {
      filterWarnings.set(host.getArgByIndex(1), () => this.#warn('filter', name, label, SUCCESS));
      return handle(reason, host);
    };
    return withOverrides(filter, { catch: watched }); // Nest reads `@Catch` through its constructor.
  }

  #warn(kind: 'interceptor' | 'filter', name: string, label: string, { isFailure }: Outcome): void {
    // The key has the class's name, because a request-scoped enhancer has a new instance for each message.
    if (!isFirstTime(this, `${kind} ${name} ${isFailure}`)) return;
    const change = isFailure
      ? `a success of ${label} into a failure, so its work may be repeated`
      : `a failure of ${label} into a success, so the message counts as handled`;
    const remedy = kind === 'filter' ? 'rethrow the error when host' : 'skip it when context';
    new Logger('Trunkline').warn(
      `The global ${kind} ${name} turned ${change}. If it was written for HTTP, ${remedy}.getType() is ` +
        `'${this.contextType}'. If this is intended, set globalEnhancers: { ${kind}s: true }. ` +
        'See node_modules/trunkline/docs/existing-app.md',
    );
  }
}

/** Runs an interceptor, and passes the outcomes that it received and produced to `compare`. */
function compared(
  interceptor: NestInterceptor,
  context: ExecutionContext,
  next: CallHandler,
  compare: (before: Outcome | undefined, after: Outcome) => void,
): Results {
  let before: Outcome | undefined;
  const conclude = (after: Outcome): void => {
    const run = InterceptedRun.of(context);
    if (before !== undefined || run === undefined) compare(before, after);
    else void run.ended().then(() => compare(before ?? run.outcome, after)); // It has not waited for the method.
  };
  const watch = (results: Observable<unknown>): Observable<unknown> => {
    if (!isObservable(results)) return results;
    return new Observable((subscriber) => {
      let after: Outcome | undefined;
      subscriber.add(() => after && conclude(after));
      return followed(results, (outcome) => (after = outcome)).subscribe(subscriber);
    });
  };
  const results = interceptor.intercept(context, {
    handle: () => followed(next.handle(), (outcome) => (before = outcome)),
  });
  if (!isPromise(results)) return watch(results);
  return results.then(watch, (reason: unknown) => {
    conclude({ isFailure: true, reason });
    throw reason;
  });
}

/** Reports the outcome of the latest subscription. A value counts as a success, because a subscriber may take only that. */
function followed(source: Observable<unknown>, report: (outcome: Outcome | undefined) => void): Observable<unknown> {
  const succeed = (): void => report(SUCCESS);
  const error = (reason: unknown): void => report({ isFailure: true, reason });
  return new Observable((subscriber) => {
    report(undefined);
    return tapped(source, { next: succeed, complete: succeed, error }).subscribe(subscriber);
  });
}
