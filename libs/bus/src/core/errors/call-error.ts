import { CallFailed, RemoteError, TrunklineError } from './error.js';
import { isErrorStatus } from './error-response.js';

/**
 * An error that is part of a contract. Responders throw it, callers recognize it, and `details` is typed on both sides.
 */
export interface CallError<Details> {
  readonly code: string;
  /** `throw NoFunds({ missing: 3 }, 'not enough')`. `details` must be serializable as JSON. */
  (details: Details, text?: string): CallFailed;
  /** Whether a call failed with this error. The shape of `details` is not validated. */
  is(reason: unknown): reason is RemoteError & { readonly details: Details };
}

/**
 * Declares an error of a call. With an HTTP `status` from 400 to 599, it is meant for a gateway's clients too:
 * `TrunklineExceptionFilter` responds with that status and the body `{ statusCode, code, message, details }`.
 *
 * @example
 * const NoFunds = callError<{ missing: number }>('NO_FUNDS', { status: 402 });
 */
export function callError<Details = undefined>(
  code: string,
  options?: { readonly status?: number },
): CallError<Details>;
// These two signatures let it serve as a callback, as in `codes.map(callError)`, with or without a type argument.
export function callError<Details>(code: string): CallError<Details>;
export function callError(code: string): CallError<undefined>;
export function callError<Details>(code: string, options?: { readonly status?: number }): CallError<Details> {
  const status = options?.status;
  if (status !== undefined && !isErrorStatus(status)) {
    const detail = `callError ${code}: status must be an integer from 400 to 599, got ${JSON.stringify(status)}`;
    throw new TrunklineError('MISUSE', detail);
  }
  const failed = (details: Details, text = code): CallFailed => {
    const body = { statusCode: status, code, message: text, details };
    return new CallFailed(code, text, details, status === undefined ? undefined : { status, body });
  };
  const is = (reason: unknown): reason is RemoteError & { readonly details: Details } =>
    reason instanceof RemoteError && reason.remoteCode === code;
  return Object.assign(failed, { code, is });
}
