import type { Message } from './messages/message.js';
import type { SendOptions } from './options/send-options.js';

/** The kind of a handler. */
export type HandlerKind = 'subscribe' | 'work' | 'respond' | 'respondStream' | 'respondUpload';

/** A decoded and validated message on its way to its handler. */
export interface Exchange {
  readonly kind: HandlerKind;
  /** The contract's name, as `channelNames` maps it. */
  readonly channel: string;
  /** The full name of the handler's group. Absent for a broadcast handler. */
  readonly group?: string | undefined;
  /** @internal The declared kind of the job or event, if it has one. */
  readonly kindName?: string | undefined;
  readonly payload: unknown;
  readonly message: Message;
  /**
   * The run's abort signal. An interceptor that uses it counts as a handler that uses `message.signal`, so the job runs
   * again after an abort. Passing the signal on to `next` is not a use.
   */
  readonly signal: AbortSignal;
}

/** Calls the next interceptor, or finally the handler. The handler of a stream resolves with its iterable. */
export type Next = (exchange: Exchange) => Promise<unknown>;

/** Wraps a handler. It sees only decoded payloads: a message that cannot be decoded never reaches it. */
export type Interceptor = (next: Next) => Next;

/** Wraps `innermost` in the interceptors, the first one outermost. */
export function compose<On>(interceptors: readonly ((next: On) => On)[], innermost: On): On {
  return interceptors.reduceRight<On>((next, wrap) => wrap(next), innermost);
}

/** The bus method that sends the message. */
export type SendKind = 'publish' | 'enqueue' | 'request' | 'requestStream' | 'upload';

/** An outgoing message before it is encoded. */
export interface SendExchange {
  readonly kind: SendKind;
  readonly channel: string;
  /** @internal The declared kind of the job or event, if it has one. */
  readonly kindName?: string | undefined;
  readonly payload: unknown;
  /** An interceptor may add headers, such as `traceparent`. Names that start with `tl-` are reserved. */
  readonly headers: Map<string, Uint8Array>;
  /** The caller's options: `EnqueueOptions` for a job, `RequestOptions` for a request. */
  readonly options: SendOptions;
}

/**
 * Sends the message and resolves as the bus method does, with the reply for `request` and `upload`. An upload cannot be
 * repeated.
 */
export type SendNext = (exchange: SendExchange) => Promise<unknown>;
export type SendInterceptor = (next: SendNext) => SendNext;
