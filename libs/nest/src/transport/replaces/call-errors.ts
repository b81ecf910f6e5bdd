import { CallFailed, Reject, RemoteError } from '@trunkline/bus';
import { SHED_TEXT } from '@trunkline/bus/internal';
import { statusIn } from '../../errors.js';
import { jsonError } from '../json-values.js';
import { asError } from '../response-sender.js';

const INTERNAL_ERROR = 'Internal server error';

/** Wraps what Nest's filters made of an exception. `ClientProxy` gets it unchanged, and `bus.request` as a status and body. */
export function toCallFailure(error: unknown): CallFailed {
  const rpcError: unknown = JSON.parse(jsonError(error));
  const code = error instanceof Reject ? 'REJECTED' : 'HANDLER_FAILED';
  const response = isMasked(error) ? undefined : { ...statusIn(rpcError), body: rpcError };
  return new CallFailed(code, asError(error).message, { rpcError }, response);
}

/** Whether Nest has replaced an unexpected exception with this error. */
export function isMasked(error: unknown): boolean {
  return Reflect.get(Object(error), 'message') === INTERNAL_ERROR;
}

/** The error that a `ClientProxy` emits. A failure of the call itself, such as `NO_RESPONDER`, is unchanged. */
export function toRpcError(reason: unknown): unknown {
  if (!(reason instanceof RemoteError)) return reason;
  const { code, text, details, body } = reason.remote;
  const rpcError: unknown = Reflect.get(Object(details), 'rpcError');
  if (rpcError) return rpcError; // Nest's client takes a falsy error for a success.
  // The responder is a `@Respond` handler, or the bus itself.
  if (typeof body === 'object' && body !== null) return body;
  if (body !== undefined || code === 'HANDLER_FAILED') return { status: 'error', message: body ?? INTERNAL_ERROR };
  const retriable = reason.retriable || code === 'CLOSED';
  return {
    status: 'error',
    message: text,
    // A request that was shed under overload becomes a `RemoteError` only if an earlier responder may have run it.
    // `OVERLOADED` promises that a request has not run, so the code is replaced.
    code: code === 'OVERLOADED' && text === SHED_TEXT ? 'RESPONDER_LOST' : code,
    ...(details !== undefined && { details }),
    ...(retriable && { retriable }),
  };
}
