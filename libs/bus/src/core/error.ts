import { errorMessage } from './thrown-value.js';

/** Every code that a {@link TrunklineError} may carry, and whether the same thing may work when it is tried again. */
export const ERROR_CODES = {
  /** Nobody answers a call: no responder is running. */
  NO_RESPONDER: { retriable: true },
  /** A deadline passed before the answer came, or before the handler was through. */
  TIMED_OUT: { retriable: true },
  /** The caller's signal was aborted. */
  ABORTED: { retriable: false },
  /** A handler threw. */
  HANDLER_FAILED: { retriable: false },
  /** A handler said no: {@link Reject}. */
  REJECTED: { retriable: false },
  /** The other end of a call said that it failed: see {@link RemoteError}. */
  REMOTE: { retriable: false },
  /** Bytes that are not what the content type or the codec says. */
  DECODE_FAILED: { retriable: false },
  /** A payload that was read, but does not satisfy its schema. `details` holds what is wrong. */
  INVALID_PAYLOAD: { retriable: false },
  /** A value that its codec cannot turn into bytes. */
  ENCODE_FAILED: { retriable: false },
  /** A value of more bytes than a message may have. */
  MESSAGE_TOO_LARGE: { retriable: false },
  /** The payload lies outside of its message, and is not there any more, or is damaged. */
  PAYLOAD_LOST: { retriable: false },
  /** The payload lay outside of its message, and was taken away on purpose: whoever wanted it is through with it. */
  PAYLOAD_REMOVED: { retriable: false },
  /** The store of large payloads cannot be reached, or did not answer in time. */
  STORE_UNAVAILABLE: { retriable: true },
  /** A limit of this process is reached: pending requests, open streams, waiting sends. */
  OVERLOADED: { retriable: true },
  /** A stream lost a frame, or its responder. */
  STREAM_BROKEN: { retriable: true },
  /** The engine cannot be reached, or did not answer in time. */
  ENGINE_UNAVAILABLE: { retriable: true },
  /** The engine answered, and said no for good. */
  ENGINE_REFUSED: { retriable: false },
  /** The engine lacks what a handler or a call asks for. */
  UNSUPPORTED: { retriable: false },
  /** A wrong name, option or registration: a mistake in the program. */
  MISUSE: { retriable: false },
  /** The bus is closed, or not started. */
  CLOSED: { retriable: false },
} as const satisfies Record<string, { retriable: boolean }>;

/** A code out of the closed table {@link ERROR_CODES}. */
export type ErrorCode = keyof typeof ERROR_CODES;

/** What an error may carry beside its text. */
export interface TrunklineErrorOptions {
  readonly cause?: unknown;
  /** Facts for programs: what is wrong with which field. Must survive JSON; travels to the caller of a request. */
  readonly details?: unknown;
}

/**
 * Something that went wrong and is not a defect of the library: `[CODE] what happened; what to do`.
 *
 * The text never holds payload bytes.
 */
export class TrunklineError extends Error {
  readonly details: unknown;

  constructor(
    readonly code: ErrorCode,
    readonly detail: string,
    options?: TrunklineErrorOptions,
  ) {
    super(`[${code}] ${detail}`, options?.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'TrunklineError';
    this.details = options?.details;
  }

  /** Whether the same thing may work when it is tried again. */
  get retriable(): boolean {
    return ERROR_CODES[this.code].retriable;
  }

  /** `reason` itself when it is one already, else a new error with `code` that keeps it as `cause`. */
  static from(reason: unknown, code: ErrorCode = 'HANDLER_FAILED'): TrunklineError {
    if (reason instanceof TrunklineError) return reason;
    return new TrunklineError(code, errorMessage(reason), { cause: reason });
  }
}

/** What an error looked like at the other end of a call. */
export interface RemoteFailure {
  /** Code of a `TrunklineError`, of a {@link CallFailed}, or of any error with a text as `code`; else `HANDLER_FAILED`. */
  readonly code: string;
  readonly text: string;
  readonly details?: unknown;
}

/**
 * The answer to a request was an error; or, to the handler of an upload, its caller's parts ended with one. Untrusted:
 * `remote` is what the other side wrote, within the limits of headers.
 */
export class RemoteError extends TrunklineError {
  constructor(
    channel: string,
    readonly remote: RemoteFailure,
    did: 'answered' | 'failed with' = 'answered',
  ) {
    super('REMOTE', `${channel} ${did} ${remote.code}: ${remote.text}`, { details: remote.details });
    this.name = 'RemoteError';
  }

  /** The code over there. */
  get remoteCode(): string {
    return this.remote.code;
  }
}

/** Thrown by a responder that wants its caller to read a code of its own. `details` must survive JSON. */
export class CallFailed extends Error {
  constructor(
    readonly code: string,
    text: string,
    readonly details?: unknown,
  ) {
    super(text);
    this.name = 'CallFailed';
  }
}

/** Thrown by a handler: this message is for the dead letters, now, without another attempt. */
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
 * Thrown by a handler: again in `delayMs` or a little later. It does not count as an attempt of the retry policy. Bounded
 * all the same: a message that was delivered 1,000 times goes to the dead letters.
 */
export class RetryLater extends Error {
  constructor(
    readonly delayMs: number,
    reason = `again in ${delayMs} ms`,
    options?: ErrorOptions,
  ) {
    super(reason, options);
    this.name = 'RetryLater';
    if (!Number.isFinite(delayMs) || delayMs < 0) {
      throw new TrunklineError('MISUSE', `new RetryLater(${delayMs}): give milliseconds from 0 up`);
    }
  }
}

/** The error of an option that the engine cannot honour. */
export function unsupportedFeature(
  engine: { readonly name: string },
  name: string,
  option: string,
  feature: string,
): TrunklineError {
  const detail = `${name}: the engine ${engine.name} lacks ${feature}, which ${option} needs; choose another engine or leave it out`;
  return new TrunklineError('UNSUPPORTED', detail);
}

/** The error of a caller who gave up. */
export function abortedError(name: string, signal: AbortSignal | undefined): TrunklineError {
  return new TrunklineError('ABORTED', `${name}: the caller gave up`, { cause: signal?.reason });
}

/**
 * Lets go of the stack frames of an error. Until `stack` is first read, V8 keeps the functions on the stack alive, and
 * with them every payload in their closures, for as long as the caller holds the error.
 */
export function releaseStackFrames(reason: unknown): void {
  if (reason instanceof TrunklineError) void reason.stack;
}

/** The error of a value that is too large: names the limit and its setting. */
export function tooLarge(channel: string, bytes: number, limit: number): TrunklineError {
  const detail = `${channel}: ${bytes} bytes, over the limit of ${limit} bytes; raise limits.maxMessageBytes and the engine's own`;
  return new TrunklineError('MESSAGE_TOO_LARGE', `${detail}, or give the bus claims (@trunkline/claims)`);
}
