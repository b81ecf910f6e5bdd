import { isPromise } from '../contracts/codec.js';
import { CallFailed, Reject, RemoteError, TrunklineError } from './error.js';

/** A registered symbol, because the error may come from another copy of the library. */
const INVALID_REQUEST = Symbol.for('trunkline.invalidRequest');
/** A timeout interceptor in Nest responds with this status when the responder itself is too slow. */
const REQUEST_TIMEOUT = 408;

/**
 * Runs `check`, which decodes a received request or a part of an upload. If `check` fails with `INVALID_PAYLOAD`, that
 * error gets the HTTP status 400.
 */
export function checkRequest<T>(check: () => T | Promise<T>): T | Promise<T> {
  return marking('received', check);
}

/** Runs `check`, which validates a request or a part of an upload before it is sent. */
export function checkSentRequest<T>(check: () => T | Promise<T>): T | Promise<T> {
  return marking('sent', check);
}

/** Gives the status 400 to the error of an upload's caller, if it reports an invalid part. */
export function markInvalidPart(error: RemoteError): RemoteError {
  if (error.remoteCode === 'INVALID_PAYLOAD') Reflect.defineProperty(error, INVALID_REQUEST, { value: 'received' });
  return error;
}

function marking<T>(direction: 'received' | 'sent', check: () => T | Promise<T>): T | Promise<T> {
  const fail = (reason: unknown): never => {
    if (reason instanceof TrunklineError && reason.code === 'INVALID_PAYLOAD')
      Reflect.defineProperty(reason, INVALID_REQUEST, { value: direction });
    throw reason;
  };
  try {
    const result = check();
    return isPromise(result) ? result.catch(fail) : result;
  } catch (reason) {
    return fail(reason);
  }
}

/** Whether a call failed because this process sent an invalid request, rather than on an invalid reply. */
export function isInvalidRequest(error: TrunklineError): boolean {
  if (!(error instanceof RemoteError)) return Reflect.get(error, INVALID_REQUEST) === 'sent';
  const { code, status, body } = error.remote;
  return code === 'INVALID_PAYLOAD' && status === 400 && body === undefined;
}

/**
 * The HTTP status and body with which a responder reports an error, if any. An invalid request that the responder itself
 * has sent has none, because that is not its caller's mistake.
 */
export function errorResponseOf(reason: unknown): CallFailed['response'] {
  if (reason instanceof TrunklineError && Reflect.get(reason, INVALID_REQUEST) === 'received') return { status: 400 };
  if (reason instanceof RemoteError) return isInvalidRequest(reason) ? undefined : reason.remote;
  return reason instanceof CallFailed ? reason.response : undefined;
}

/** Whether a responder's error says that the request was wrong, rather than that the responder has failed. */
export function isRejection(reason: unknown): boolean {
  const status = errorResponseOf(reason)?.status;
  if (isErrorStatus(status)) return status < 500 && status !== REQUEST_TIMEOUT;
  return reason instanceof Reject || (reason instanceof CallFailed && reason.code !== 'HANDLER_FAILED');
}

export function isErrorStatus(status: number | undefined): status is number {
  return status !== undefined && Number.isInteger(status) && status >= 400 && status <= 599;
}
