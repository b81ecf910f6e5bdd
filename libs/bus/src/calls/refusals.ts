import type { Delivery } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import { HEADER } from '../core/messages/headers.js';
import { remoteError } from './frames.js';

/** The error for a request that has not run, because its call has no responder. */
export function noResponder(call: string): TrunklineError {
  const detail = `${call}: no responder is running; start a service that responds to this call`;
  return new TrunklineError('NO_RESPONDER', detail);
}

/** The error for a request that has not run, because its responders are overloaded. */
export function remoteOverload(call: string, text: string): TrunklineError {
  const error = new TrunklineError('OVERLOADED', `${call}: ${text}; retry later, or add instances or concurrency`);
  return Object.assign(error, { remote: { code: 'OVERLOADED', text } });
}

/** The error in an error frame: the handler's, or the responder's refusal to start the request. */
export function responseError(call: string, frame: Delivery): TrunklineError {
  const error = remoteError(call, frame);
  return frame.headers.has(HEADER.refused) ? remoteOverload(call, error.remote.text) : error;
}
