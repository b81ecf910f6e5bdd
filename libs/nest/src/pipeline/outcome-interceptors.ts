import { Reject, RetryLater } from '@trunkline/bus';
import { continueAfterResponse } from '@trunkline/bus/engine';
import { isObservable, lastValueFrom } from 'rxjs';
import type { InterceptedRun } from './intercepted-run.js';

/**
 * Returns the result of a handler's interceptors once its method has ended. The caller of a `request` does not wait for that.
 *
 * The method's `Reject` or `RetryLater` is preserved, because interceptors written for HTTP often replace every error, or
 * turn it into a response. An interceptor can still throw its own outcome, or call the handler again.
 */
export async function interceptedResult(
  run: InterceptedRun,
  intercepted: Promise<unknown>,
  request: unknown,
): Promise<unknown> {
  let result: unknown;
  let failure: { readonly reason: unknown } | undefined;
  try {
    result = await intercepted;
    if (isObservable(result)) result = await lastValueFrom(result, { defaultValue: undefined });
  } catch (reason) {
    failure = { reason };
  }
  const earlier = run.outcome;
  if (failure === undefined) run.succeeded();
  else run.failed(failure.reason);
  if (run.isRunning) {
    if (request === undefined) await run.ended();
    else continueAfterResponse(request, run.ended());
  }
  // As with `timeoutMs`, it does not matter what a method does after its signal was aborted.
  const outcome = failure === undefined ? run.outcome : earlier;
  if (outcome?.isFailure === true && isRejectOrRetryLater(outcome.reason) && !isRejectOrRetryLater(failure?.reason))
    throw outcome.reason;
  if (failure !== undefined) throw failure.reason;
  return result;
}

export function isRejectOrRetryLater(reason: unknown): reason is Reject | RetryLater {
  return reason instanceof Reject || reason instanceof RetryLater;
}
