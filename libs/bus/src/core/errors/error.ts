import { shownNumber } from '@trunkline/kernel';
import { shareAcrossCopies } from './shared-class.js';
import { errorMessage } from './thrown-value.js';

/** Every code that a {@link TrunklineError} can have, and whether a retry of the same operation may succeed. */
export const ERROR_CODES = {
  /** The call has no running responder. The request has not run, and never will. */
  NO_RESPONDER: { retriable: true },
  /** The responder or the router was lost during a request, which was not sent again. It may have run. */
  RESPONDER_LOST: { retriable: true },
  /** A deadline passed before the reply arrived or the handler finished. */
  TIMED_OUT: { retriable: true },
  /** The caller's signal was aborted. */
  ABORTED: { retriable: false },
  /** A handler threw. */
  HANDLER_FAILED: { retriable: false },
  /** A handler threw {@link Reject}. */
  REJECTED: { retriable: false },
  /** The other side of a call failed; see {@link RemoteError}. */
  REMOTE: { retriable: false },
  /** The bytes do not match the content type or cannot be parsed by the codec. */
  DECODE_FAILED: { retriable: false },
  /** The payload was parsed but does not satisfy its schema. `details` lists the problems. */
  INVALID_PAYLOAD: { retriable: false },
  /** The codec cannot encode the value. */
  ENCODE_FAILED: { retriable: false },
  /** The value, key or headers exceed a size limit. */
  MESSAGE_TOO_LARGE: { retriable: false },
  /** The payload in the claim store is missing or damaged. */
  PAYLOAD_LOST: { retriable: false },
  /** The payload was deliberately removed from the claim store after it was used. */
  PAYLOAD_REMOVED: { retriable: false },
  /**
   * The claim store, deduplication store or schema registry is unreachable, timed out or rejected the login. Or a message
   * has a newer version than the contract.
   */
  STORE_UNAVAILABLE: { retriable: true },
  /** The latest value of a table's key cannot be decoded. The key can be read again once a valid value has arrived. */
  TABLE_VALUE_INVALID: { retriable: true },
  /** No tracked job has this id, or the job finished and is no longer kept. */
  JOB_NOT_FOUND: { retriable: false },
  /** A tracked job was dead-lettered or expired. `details` holds its error. */
  JOB_FAILED: { retriable: false },
  /** A tracked job was cancelled. It is also the reason of the signal of a cancelled or replaced job, and the error of an erased job's send for its tenant. */
  JOB_CANCELLED: { retriable: false },
  /** The queue has `maxWaiting` waiting jobs, or its maximum of schedules, seals or tenants with settings. */
  QUEUE_FULL: { retriable: true },
  /**
   * A limit of this process was reached: pending requests, open streams or pending sends. With `remote`, a call's
   * responders are too busy. A request has not run, and never will.
   */
  OVERLOADED: { retriable: true },
  /** A stream lost a frame or its responder. */
  STREAM_BROKEN: { retriable: true },
  /** The engine is unreachable or timed out. With `details.isServerFull`, its server is full. */
  ENGINE_UNAVAILABLE: { retriable: true },
  /** The engine rejected the operation permanently. */
  ENGINE_REFUSED: { retriable: false },
  /** The engine lacks a feature that a handler or send needs. */
  UNSUPPORTED: { retriable: false },
  /** A programming error: an invalid name, option or registration. */
  MISUSE: { retriable: false },
  /** The bus is closed or has not started. */
  CLOSED: { retriable: false },
} as const satisfies Record<string, { retriable: boolean }>;

/** The `code` of a {@link TrunklineError}. */
export type ErrorCode = keyof typeof ERROR_CODES;

/** Optional data of a {@link TrunklineError}. */
export interface TrunklineErrorOptions {
  /** The underlying error. */
  readonly cause?: unknown;
  /**
   * Machine-readable details, such as the invalid fields. Must be serializable as JSON: it is sent to a request's
   * caller.
   */
  readonly details?: unknown;
}

/**
 * An expected failure, as opposed to a bug in the library. Its message has the form `[CODE] what happened; what to do`,
 * and never contains payload bytes.
 */
export class TrunklineError extends Error {
  readonly details: unknown;
  /** Set if the error comes from the other side of a call: for `REMOTE`, and for `OVERLOADED` responders. */
  declare readonly remote?: RemoteFailure;

  constructor(
    readonly code: ErrorCode,
    readonly detail: string,
    options?: TrunklineErrorOptions,
  ) {
    super(`[${code}] ${detail}`, options?.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'TrunklineError';
    this.details = options?.details;
  }

  /** Whether a retry of the same operation may succeed. */
  get retriable(): boolean {
    return ERROR_CODES[this.code].retriable;
  }

  /** Returns `reason` if it is a `TrunklineError`. Otherwise wraps it as the `cause` of a new error with `code`. */
  static from(reason: unknown, code: ErrorCode = 'HANDLER_FAILED'): TrunklineError {
    if (reason instanceof TrunklineError) return reason;
    return new TrunklineError(code, errorMessage(reason), { cause: reason });
  }
}

/** An error as reported by the other side of a call. */
export interface RemoteFailure {
  /**
   * The code of a `TrunklineError`, a {@link CallFailed} or any error with a string `code`; otherwise `HANDLER_FAILED`.
   */
  readonly code: string;
  readonly text: string;
  readonly details?: unknown;
  /** An HTTP status from 400 to 599, such as that of Nest's `HttpException`, or 400 for an invalid request. */
  readonly status?: number;
  /**
   * What the other side means its clients to see, such as the response of an `HttpException` or the error of an
   * `RpcException`. It is omitted if it is over 16 KiB as JSON.
   */
  readonly body?: unknown;
}

/**
 * The responder returned an error or, in an upload handler, the caller's source failed. `remote` is untrusted: it holds
 * whatever the other side wrote, within the header limits.
 */
export class RemoteError extends TrunklineError {
  constructor(
    channel: string,
    override readonly remote: RemoteFailure,
    did: 'answered' | 'failed with' = 'answered',
  ) {
    super('REMOTE', `${channel} ${did === 'answered' ? 'responded with' : did} ${remote.code}: ${remote.text}`, {
      details: remote.details,
    });
    this.name = 'RemoteError';
  }

  /** True if the responder's shutdown ended a stream or an upload, which another instance can serve. */
  override get retriable(): boolean {
    return this.remote.code === 'CLOSED' && Reflect.get(Object(this.details), 'isShutdown') === true;
  }

  /** The error code on the other side. */
  get remoteCode(): string {
    return this.remote.code;
  }
}

/**
 * Thrown by a responder to give its caller an application-defined code. `details` must be serializable as JSON. The
 * caller finds the fields of `response` in its error's `remote`.
 */
export class CallFailed extends Error {
  constructor(
    readonly code: string,
    text: string,
    readonly details?: unknown,
    readonly response?: Pick<RemoteFailure, 'status' | 'body'>,
  ) {
    super(text);
    this.name = 'CallFailed';
  }
}

/** Thrown by a handler to dead-letter its message immediately, without a retry. */
export class Reject extends Error {
  constructor(
    readonly reason: string,
    options?: ErrorOptions,
  ) {
    super(reason, options);
    this.name = 'Reject';
  }
}

/**
 * Thrown by a handler to have its message redelivered after at least `delayMs`. It does not count as an attempt of the
 * retry policy, but in a message's 1,000th delivery, or a multiple of that, it dead-letters the message.
 *
 * After a run that has changed its job's checkpoint, it never does, and the job has all its attempts again.
 *
 * A `cause` with the code `STORE_UNAVAILABLE` marks an outage. That bound then does not apply, and health is `down`.
 */
export class RetryLater extends Error {
  /** A negative delay, as from a `Retry-After` date that has passed, becomes 0. */
  readonly delayMs: number;

  constructor(delayMs: number, reason = `retry in ${delayMs} ms`, options?: ErrorOptions) {
    super(reason, options);
    this.name = 'RetryLater';
    if (!Number.isFinite(delayMs))
      throw new TrunklineError(
        'MISUSE',
        `RetryLater delay must be a finite number of milliseconds, got ${shownNumber(delayMs)}`,
      );
    this.delayMs = Math.max(0, delayMs);
  }
}

/**
 * A {@link RetryLater} that also makes the other jobs of the job's tenant wait for `delayMs`, in all processes. Throw it
 * after a response such as HTTP 429.
 */
export class SlowTenant extends RetryLater {
  constructor(delayMs: number, reason = `its tenant is slowed for ${delayMs} ms`, options?: ErrorOptions) {
    super(delayMs, reason, options);
    this.name = 'SlowTenant';
  }
}

/**
 * A {@link RetryLater} that also holds the handler's `rate.limit` for `delayMs`, up to a day: in all processes, and for
 * the message's name under `rate.by`. Starts then resume at the limit's pace. Without a named limit, it holds the handler
 * in this process. It never dead-letters the message. Throw it after a response such as HTTP 429.
 * `bus.hold()` reads and ends the hold of a named limit.
 */
export class SlowDown extends RetryLater {
  constructor(delayMs: number, reason = `slowed down for ${delayMs} ms`, options?: ErrorOptions) {
    super(delayMs, reason, options);
    this.name = 'SlowDown';
  }
}

const SHARED_CLASSES = { TrunklineError, RemoteError, CallFailed, Reject, RetryLater, SlowTenant, SlowDown };
for (const [name, type] of Object.entries(SHARED_CLASSES)) shareAcrossCopies(type, name);

/** The advice for a feature of queues or calls that Apache Kafka lacks. */
export const USE_COMBINED = 'use combined() to keep queues and calls on Redis or a current Trunkline broker';

/** The error for an option that needs a feature which the engine lacks. */
export function unsupportedFeature(
  engine: { readonly name: string },
  name: string,
  option: string,
  feature: string,
): TrunklineError {
  const detail = `${name}: ${option} needs the ${feature} feature, which the ${engine.name} engine lacks; use another engine or omit it; combined() adds a second engine`;
  return new TrunklineError('UNSUPPORTED', detail);
}

/** The error for a request whose signal was aborted. */
export function abortedError(name: string, signal: AbortSignal | undefined): TrunklineError {
  return new TrunklineError('ABORTED', `${name}: the caller cancelled the request`, { cause: signal?.reason });
}

/**
 * Releases the stack frames of an error. Until `stack` is first read, V8 keeps the functions on the stack alive, and
 * with them every payload in their closures, for as long as the caller holds the error.
 */
export function dropStackFrames(reason: unknown): void {
  if (reason instanceof TrunklineError) void reason.stack;
}

/** The error for an oversized value. It names the limit and its setting. */
export function tooLarge(
  channel: string,
  bytes: number,
  limit: number,
  alternative = 'set the claims option to store large payloads elsewhere',
): TrunklineError {
  const detail = `${channel}: ${bytes} bytes, over the limit of ${limit} bytes; raise limits.maxMessageBytes and the engine's limit`;
  return new TrunklineError('MESSAGE_TOO_LARGE', `${detail}, or ${alternative}`);
}

/** Whether an error reports an outage of the claim store, deduplication store or schema registry. */
export function isStoreUnavailable(reason: unknown): reason is TrunklineError {
  return reason instanceof TrunklineError && reason.code === 'STORE_UNAVAILABLE';
}
