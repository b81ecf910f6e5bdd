import { CallFailed, RemoteError } from './error.js';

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

/** Declares an error of a call: `const NoFunds = callError<{ missing: number }>('NO_FUNDS')`. */
export function callError<Details = undefined>(code: string): CallError<Details> {
  const failed = (details: Details, text = code): CallFailed => new CallFailed(code, text, details);
  const is = (reason: unknown): reason is RemoteError & { readonly details: Details } =>
    reason instanceof RemoteError && reason.remoteCode === code;
  return Object.assign(failed, { code, is });
}
