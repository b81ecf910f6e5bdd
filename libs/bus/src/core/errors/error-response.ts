import { isPromise } from '../contracts/codec.js';
import { CallFailed, RemoteError, TrunklineError } from './error.js';

/** A registered symbol, because the error may come from another copy of the library. */
const INVALID_REQUEST = Symbol.for('trunkline.invalidRequest');

/**
 * Runs `check`, which decodes or validates a request or a part of an upload. Its `INVALID_PAYLOAD` gets the status 400,
 * unlike that of a reply, or of an event that the responder publishes.
 */
export function checkRequest<T>(check: () => T | Promise<T>): T | Promise<T> {
  try {
    const result = check();
    return isPromise(result) ? result.catch(failRequest) : result;
  } catch (reason) {
    return failRequest(reason);
  }
}

function failRequest(reason: unknown): never {
  if (reason instanceof TrunklineError && reason.code === 'INVALID_PAYLOAD')
    Reflect.defineProperty(reason, INVALID_REQUEST, { value: true });
  throw reason;
}

/** The HTTP status and body that an error of a call has, if any. */
export function errorResponseOf(reason: unknown): CallFailed['response'] {
  if (reason instanceof RemoteError) return reason.remote;
  if (reason instanceof CallFailed) return reason.response;
  return reason instanceof TrunklineError && INVALID_REQUEST in reason ? { status: 400 } : undefined;
}

export function isErrorStatus(status: number | undefined): status is number {
  return status !== undefined && Number.isInteger(status) && status >= 400 && status <= 599;
}
