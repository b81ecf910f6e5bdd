import { Reject, RetryLater } from '@trunkline/bus';
import { Observable, isObservable, lastValueFrom } from 'rxjs';

type Next = () => Promise<unknown>;

/**
 * Runs a handler's interceptors so that its `Reject` or `RetryLater` is preserved. Interceptors written for HTTP often
 * replace every error, or turn it into a response. An interceptor can still throw its own outcome, or call the handler
 * again.
 */
export async function preserveOutcome(intercept: (next: Next) => Promise<unknown>, next: Next): Promise<unknown> {
  let outcome: Reject | RetryLater | undefined;
  const record = (reason: unknown): void => {
    if (isFinal(reason)) outcome = reason;
  };
  const recording: Next = () => {
    outcome = undefined;
    return next().then(
      (result) => (isObservable(result) ? onError(result, record) : result),
      (reason: unknown) => {
        record(reason);
        throw reason;
      },
    );
  };
  let result: unknown;
  try {
    result = await intercept(recording);
    if (isObservable(result)) result = await lastValueFrom(result, { defaultValue: undefined });
  } catch (reason) {
    throw isFinal(reason) ? reason : (outcome ?? reason);
  }
  if (outcome !== undefined) throw outcome;
  return result;
}

/** Does what `tap({ error })` does. rxjs 7.1, which Nest accepts, does not export its operators from the package root. */
function onError(source: Observable<unknown>, listener: (reason: unknown) => void): Observable<unknown> {
  return new Observable((subscriber) =>
    source.subscribe({
      next: (value) => subscriber.next(value),
      error: (reason: unknown) => {
        listener(reason);
        subscriber.error(reason);
      },
      complete: () => subscriber.complete(),
    }),
  );
}

function isFinal(reason: unknown): reason is Reject | RetryLater {
  return reason instanceof Reject || reason instanceof RetryLater;
}
