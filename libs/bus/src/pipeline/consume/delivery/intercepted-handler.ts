import { isPromise } from '../../../core/contracts/codec.js';
import { type Exchange, type HandlerKind, type Interceptor, type Next, compose } from '../../../core/interceptor.js';
import { type Message, DeliveredMessage, isAborted, isCutShort } from '../../../core/messages/message.js';
import type { HandledBy } from '../../../core/monitoring/observer.js';

/** Any handler, of single messages or batches. Its parameter types are checked where it is registered. */
export type Handler = (payload: never, message: never) => unknown;

/** A handler wrapped in its interceptors. */
export type Handle = (payload: unknown, message: Message) => unknown;

/** Wraps a handler in interceptors, the first one outermost. */
export function withInterceptors(by: HandledBy, interceptors: readonly Interceptor[], handler: Handler): Handle {
  const run = handler as Handle;
  if (interceptors.length === 0) return run;
  const first = compose<Next>(interceptors, async (exchange) => await run(exchange.payload, messageOf(exchange)));
  return (payload, message) => first(new FirstExchange(by, payload, message));
}

/**
 * Like {@link withInterceptors}, but a run whose signal is already aborted does not start. A run that may have noticed
 * an abort fails even if it returns normally, because its work may be half done. The interceptors see that failure too,
 * so they neither commit nor record the run.
 */
export function interruptible(by: HandledBy, interceptors: readonly Interceptor[], handler: Handler): Handle {
  const run = failingIfAborted(handler as Handle);
  return interceptors.length === 0 ? run : failingIfAborted(withInterceptors(by, interceptors, run));
}

function failingIfAborted(handle: Handle): Handle {
  return (payload, message) => {
    // Reading `message.signal` marks the abort as noticed, so the run fails even if an interceptor swallows this error.
    if (isAborted(message)) throw message.signal.reason;
    const earlierAbort = message instanceof DeliveredMessage ? message.noticedInnerAbort : undefined;
    const returned = handle(payload, message);
    if (!isPromise(returned)) return returned;
    return returned.then((result) => {
      if (isCutShort(message)) throw message.signal.reason;
      if (message instanceof DeliveredMessage) checkInnerAbort(message, earlierAbort);
      return result;
    });
  };
}

/**
 * Throws if a framework's interceptors, such as Nest's, aborted the handler's call and the handler may have noticed.
 * `earlier` is an abort from before this call. It is cleared, because an interceptor has retried the call and the retry
 * has succeeded.
 */
function checkInnerAbort(message: DeliveredMessage, earlier: Error | undefined): void {
  const abort = message.noticedInnerAbort;
  if (abort === undefined) return;
  if (abort !== earlier) throw abort.cause instanceof Error ? abort.cause : abort;
  message.signals.innerAbort = undefined;
}

/** The message for the handler, with the signal that the interceptors have chosen. */
function messageOf(exchange: Exchange): Message {
  const { message } = exchange;
  if (exchange instanceof FirstExchange || !(message instanceof DeliveredMessage)) return message;
  return exchange.signal === message.unreadSignal ? message : message.withSignal(exchange.signal);
}

/**
 * Defines `exchange.signal`, which creates the message's signal on first use. It is an own property, so that it
 * survives when an interceptor spreads the exchange.
 */
const LAZY_SIGNAL: PropertyDescriptor = {
  enumerable: true,
  get(this: Exchange): AbortSignal {
    const { message } = this;
    if (!(message instanceof DeliveredMessage)) return message.signal;
    message.signals.wasObtained = true;
    return message.unreadSignal;
  },
};

/** The argument of the outermost interceptor. */
class FirstExchange implements Exchange {
  readonly kind: HandlerKind;
  readonly channel: string;
  readonly group: string | undefined;
  readonly kindName: string | undefined;
  declare readonly signal: AbortSignal;

  constructor(
    by: HandledBy,
    readonly payload: unknown,
    readonly message: Message,
  ) {
    this.kind = by.kind;
    this.channel = by.channel;
    this.group = by.group;
    this.kindName = by.kindName;
    Object.defineProperty(this, 'signal', LAZY_SIGNAL);
  }
}
