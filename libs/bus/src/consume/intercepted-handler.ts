import { isPromise } from '../core/codec.js';
import { type Exchange, type Interceptor, type Next, compose } from '../core/interceptor.js';
import { type Message, DeliveredMessage, isAborted } from '../core/message.js';
import type { HandledBy } from '../core/observer.js';

/** Any handler, of single messages or batches. Its parameter types are checked where it is registered. */
export type Handler = (payload: never, message: never) => unknown;

/** A handler wrapped in its interceptors. */
export type Handle = (payload: unknown, message: Message) => unknown;

/** Wraps a handler in interceptors, the first one outermost. */
export function withInterceptors(by: HandledBy, interceptors: readonly Interceptor[], handler: Handler): Handle {
  const run = handler as Handle;
  if (interceptors.length === 0) return run;
  const first = compose<Next>(interceptors, async ({ payload, message, signal }) => {
    const same = !(message instanceof DeliveredMessage) || message.signal === signal;
    return await run(payload, same ? message : message.withSignal(signal));
  });
  return (payload, message) => first(exchangeOf(by, payload, message));
}

/**
 * Like {@link withInterceptors}, but a run whose signal is aborted does not start, and never succeeds: a handler that
 * observes its signal may return with its work half done. The interceptors see that as a failure too, so they neither
 * commit nor record the run.
 */
export function interruptible(by: HandledBy, interceptors: readonly Interceptor[], handler: Handler): Handle {
  const run = failingIfAborted(handler as Handle);
  return interceptors.length === 0 ? run : failingIfAborted(withInterceptors(by, interceptors, run));
}

function failingIfAborted(handle: Handle): Handle {
  return (payload, message) => {
    throwIfAborted(message);
    const returned = handle(payload, message);
    if (!isPromise(returned)) return returned;
    return returned.then((result) => {
      throwIfAborted(message);
      return result;
    });
  };
}

function throwIfAborted(message: Message): void {
  if (isAborted(message)) throw message.signal.reason;
}

/** The argument of the interceptors. Its signal is created lazily. */
function exchangeOf({ kind, channel, group }: HandledBy, payload: unknown, message: Message): Exchange {
  return {
    kind,
    channel,
    group,
    payload,
    message,
    get signal() {
      return message.signal;
    },
  };
}
