import { HttpException } from '@nestjs/common';
import { CallFailed, Reject, TrunklineError } from '@trunkline/bus';

/** The 4xx statuses for which a retry may succeed. */
const RETRIABLE_STATUSES: ReadonlySet<number> = new Set([408, 409, 423, 425, 429]);

/**
 * Maps an error of a Nest handler to an outcome for the bus.
 *
 * Nest's guards and pipes throw HttpExceptions on every transport. A 4xx status means that the message itself is
 * invalid, so for topics and queues it becomes a `Reject` and is not retried. For calls, an HttpException becomes an
 * error response whose code is the exception's name (`FORBIDDEN`). Any other error is unchanged and follows the retry
 * policy.
 */
export function toBusError(reason: unknown, isCall: boolean): unknown {
  if (!(reason instanceof HttpException)) return reason;
  const status = reason.getStatus();
  const final = status >= 400 && status < 500 && !RETRIABLE_STATUSES.has(status);
  const text = textOf(reason);
  if (isCall) return new CallFailed(codeOf(reason), text, detailsOf(reason));
  return final ? new Reject(`${reason.name}: ${text}`, { cause: reason }) : reason;
}

/** `ForbiddenException` becomes `FORBIDDEN`. */
function codeOf(reason: HttpException): string {
  return reason.name
    .replace(/Exception$/, '')
    .replace(/([a-z0-9])([A-Z])/g, '$1_$2')
    .toUpperCase();
}

function textOf(reason: HttpException): string {
  const details = detailsOf(reason);
  return Array.isArray(details) ? details.join('; ') : reason.message;
}

function detailsOf(reason: HttpException): unknown {
  const response = reason.getResponse();
  return typeof response === 'object' ? Reflect.get(response, 'message') : response;
}

/** The error for a programming mistake, usually thrown at start-up. */
export function misuse(text: string): TrunklineError {
  return new TrunklineError('MISUSE', text);
}
