import { STATUS_CODES } from 'node:http';
import { type ArgumentsHost, Catch, type ExceptionFilter, HttpException, HttpStatus, Logger } from '@nestjs/common';
import { BaseExceptionFilter, HttpAdapterHost } from '@nestjs/core';
import { ERROR_CODES, type ErrorCode, type PayloadIssue, RemoteError, TrunklineError } from '@trunkline/bus';
import { isInvalidRequest } from '@trunkline/bus/engine';
import { misuse } from './errors.js';

/**
 * Turns the bus's errors in an HTTP route or a GraphQL resolver into responses. A responder's `HttpException`, its
 * `RpcException` and a `callError` with a status keep their status and body. An invalid request gives 400 with its issues,
 * `TIMED_OUT` 504, and an error that a retry may fix 503. Any other error gives 500, without its text.
 *
 * Nest runs filters on a `@ResolveField` only if `GraphQLModule` has `fieldResolverEnhancers: ['filters']`.
 *
 * @example
 * providers: [{ provide: APP_FILTER, useClass: TrunklineExceptionFilter }]
 */
@Catch(TrunklineError)
export class TrunklineExceptionFilter implements ExceptionFilter<TrunklineError> {
  constructor(private readonly adapterHost: HttpAdapterHost) {
    if (!(adapterHost instanceof HttpAdapterHost))
      throw misuse('TrunklineExceptionFilter needs app.get(HttpAdapterHost) as its argument, or register it by class');
  }

  catch(error: TrunklineError, host: ArgumentsHost): void {
    const type = host.getType<string>();
    // A global filter also runs on handlers, which keep their error if it returns nothing.
    if (type !== 'http' && type !== 'graphql') return;
    if (type === 'graphql') throw toHttpException(error);
    new BaseExceptionFilter(this.adapterHost.httpAdapter).catch(knownException(error) ?? error, host);
  }
}

/** The exception has no `cause`, because a GraphQL server or a filter may send the whole error to its client. */
export function toHttpException(error: TrunklineError): HttpException {
  const known = knownException(error);
  if (known !== undefined) return known;
  new Logger('Trunkline').error(error.message, error.stack);
  return httpException(HttpStatus.INTERNAL_SERVER_ERROR, 'Internal server error');
}

function knownException(error: TrunklineError): HttpException | undefined {
  return invalidRequestException(error) ?? remoteException(error) ?? outageException(error);
}

function outageException(error: TrunklineError): HttpException | undefined {
  const status = outageStatus(error instanceof RemoteError ? error.remoteCode : error.code);
  if (status === undefined) return undefined;
  new Logger('Trunkline').warn(`Responding with status ${status}: ${error.message}`);
  return httpException(status);
}

/** The body has the fields of a `ValidationPipe`'s response, and the issues. */
function invalidRequestException(error: TrunklineError): HttpException | undefined {
  if (!isInvalidRequest(error)) return undefined;
  const status = HttpStatus.BAD_REQUEST;
  const details: readonly unknown[] = Array.isArray(error.details) ? error.details : [];
  const issues = details.filter(isIssue).map(({ path, message }) => ({ path, message }));
  const message = issues.map((issue) => (issue.path === '' ? issue.message : `${issue.path}: ${issue.message}`));
  return httpException(status, { statusCode: status, error: STATUS_CODES[status], message, issues });
}

function isIssue(value: unknown): value is PayloadIssue {
  const { path, message }: { path?: unknown; message?: unknown } = Object(value);
  return typeof path === 'string' && typeof message === 'string';
}

function remoteException(error: TrunklineError): HttpException | undefined {
  if (!(error instanceof RemoteError)) return undefined;
  const { status, body } = error.remote;
  if (status === undefined && body === undefined) return undefined;
  return httpException(status ?? HttpStatus.INTERNAL_SERVER_ERROR, body);
}

function outageStatus(code: string): number | undefined {
  if (code === 'TIMED_OUT') return HttpStatus.GATEWAY_TIMEOUT;
  const isRetriable = Object.hasOwn(ERROR_CODES, code) && ERROR_CODES[code as ErrorCode].retriable;
  return isRetriable || code === 'CLOSED' ? HttpStatus.SERVICE_UNAVAILABLE : undefined;
}

/** The response is always an object, because an adapter would send a string as HTML or text. */
function httpException(statusCode: number, body?: unknown): HttpException {
  const standard = STATUS_CODES[statusCode] ?? 'Error';
  const message = body ?? standard;
  const response = typeof message === 'object' ? message : { statusCode, message };
  const exception = new HttpException(response, statusCode);
  // GraphQL shows this message, which would otherwise be "Http Exception".
  if (typeof Reflect.get(response, 'message') !== 'string') exception.message = standard;
  return exception;
}
