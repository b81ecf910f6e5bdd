import { CallFailed, RemoteError } from './error.js';

/** An error that belongs to a contract: thrown by responders, recognised by callers, `details` typed at both ends. */
export interface CallError<Details> {
  readonly code: string;
  /** `throw NoFunds({ missing: 3 }, 'not enough')`. `details` must survive JSON. */
  (details: Details, text?: string): CallFailed;
  /** Whether that is what a call ended with. The shape of `details` is the responder's word. */
  is(reason: unknown): reason is RemoteError & { readonly details: Details };
}

/** Declares an error of calls: `const NoFunds = callError<{ missing: number }>('NO_FUNDS')`. */
export function callError<Details = undefined>(code: string): CallError<Details> {
  const failed = (details: Details, text = code): CallFailed => new CallFailed(code, text, details);
  const is = (reason: unknown): reason is RemoteError & { readonly details: Details } =>
    reason instanceof RemoteError && reason.remoteCode === code;
  return Object.assign(failed, { code, is });
}
