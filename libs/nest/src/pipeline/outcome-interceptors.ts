import { Reject, RetryLater } from '@trunkline/bus';
import { isObservable, lastValueFrom } from 'rxjs';
import { tapped } from './observables.js';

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
      (result) => (isObservable(result) ? tapped(result, { error: record }) : result),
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

function isFinal(reason: unknown): reason is Reject | RetryLater {
  return reason instanceof Reject || reason instanceof RetryLater;
}
