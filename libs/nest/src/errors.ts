import { HttpException } from '@nestjs/common';
import type { RpcException } from '@nestjs/microservices';
import { CallFailed, Reject, TrunklineError } from '@trunkline/bus';

/** The 4xx statuses for which a retry may succeed. */
const RETRIABLE_STATUSES: ReadonlySet<number> = new Set([408, 409, 423, 425, 429]);

/** A plain object or a string that a filter threw for `cause`. That is how a microservice's filter responds with an error. */
export class FilterResponse extends Error {
  constructor(
    readonly body: unknown,
    cause: unknown,
  ) {
    super('an exception filter responded with an error', { cause });
  }
}

/**
 * Maps an error of a Nest handler to an outcome for the bus.
 *
 * Nest's guards and pipes throw HttpExceptions on every transport. A 4xx status means that the message itself is
 * invalid, so for topics and queues it becomes a `Reject` and is not retried, except with `retriesHttp`. For calls, an
 * HttpException becomes an error response whose code is the exception's name (`FORBIDDEN`), and an RpcException one
 * that carries its error. Any other error is unchanged and follows the retry policy.
 */
export function toBusError(reason: unknown, isCall: boolean, retriesHttp = false): unknown {
  if (reason instanceof FilterResponse) return isCall ? fromFilterResponse(reason) : reason.body;
  if (isCall && isRpcException(reason)) return fromRpcException(reason);
  if (!(reason instanceof HttpException)) return reason;
  const status = reason.getStatus();
  const final = !retriesHttp && status >= 400 && status < 500 && !RETRIABLE_STATUSES.has(status);
  const text = textOf(reason);
  if (isCall) return new CallFailed(codeOf(reason), text, detailsOf(reason), responseOf(reason));
  return final ? new Reject(`${reason.name}: ${text}`, { cause: reason }) : reason;
}

/** The class is recognized by name, because `@nestjs/microservices` is an optional dependency. */
function isRpcException(reason: unknown): reason is RpcException {
  for (let each = reason; each instanceof Error; each = Object.getPrototypeOf(each)) {
    if (each.constructor.name === 'RpcException') return typeof Reflect.get(each, 'getError') === 'function';
  }
  return false;
}

function fromRpcException(reason: RpcException): unknown {
  const error = reason.getError();
  // The fields of a wrapped error, such as a database driver's, were not written for clients.
  if (error instanceof Error && !(error instanceof HttpException)) return reason;
  const response = error instanceof HttpException ? responseOf(error) : { ...statusIn(error), body: error };
  const code: unknown = Reflect.get(reason, 'code');
  const hasCode = typeof code === 'string' && code.length > 0;
  return new CallFailed(hasCode ? code : 'HANDLER_FAILED', reason.message, undefined, response);
}

function fromFilterResponse({ body, cause }: FilterResponse): unknown {
  if (isRpcException(cause) && cause.getError() === body) return fromRpcException(cause);
  const { message }: { message?: unknown } = Object(body);
  const text = typeof message === 'string' ? message : TrunklineError.from(body).detail;
  return new CallFailed('HANDLER_FAILED', text, undefined, { ...statusIn(body), body });
}

export function statusIn(error: unknown): { status?: number } {
  const { statusCode, status }: { statusCode?: unknown; status?: unknown } = Object(error);
  const found = [statusCode, status].find((value) => typeof value === 'number');
  return found === undefined ? {} : { status: found };
}

function responseOf(reason: HttpException): CallFailed['response'] {
  return { status: reason.getStatus(), body: reason.getResponse() };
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
