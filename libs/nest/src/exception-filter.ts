import { STATUS_CODES } from 'node:http';
import { type ArgumentsHost, Catch, type ExceptionFilter, HttpException, HttpStatus, Logger } from '@nestjs/common';
import { BaseExceptionFilter, HttpAdapterHost } from '@nestjs/core';
import { ERROR_CODES, type ErrorCode, RemoteError, TrunklineError } from '@trunkline/bus';
import { misuse } from './errors.js';

/**
 * Turns the bus's errors in an HTTP route into responses. A responder's `HttpException` or `RpcException` keeps its status
 * and body, `TIMED_OUT` gives 504, and an error that a retry may fix gives 503. Any other error gives 500, without its text.
 *
 * @example
 * providers: [{ provide: APP_FILTER, useClass: TrunklineExceptionFilter }]
 */
@Catch(TrunklineError)
export class TrunklineExceptionFilter implements ExceptionFilter<TrunklineError> {
  readonly #logger = new Logger('Trunkline');

  constructor(private readonly adapterHost: HttpAdapterHost) {
    if (!(adapterHost instanceof HttpAdapterHost))
      throw misuse('TrunklineExceptionFilter needs app.get(HttpAdapterHost) as its argument, or register it by class');
  }

  catch(error: TrunklineError, host: ArgumentsHost): void {
    // A global filter also runs on handlers and resolvers, which keep their error if it returns nothing.
    if (host.getType() !== 'http') return;
    const exception = remoteException(error) ?? this.#outageException(error) ?? error;
    new BaseExceptionFilter(this.adapterHost.httpAdapter).catch(exception, host);
  }

  #outageException(error: TrunklineError): HttpException | undefined {
    const status = outageStatus(error instanceof RemoteError ? error.remoteCode : error.code);
    if (status === undefined) return undefined;
    this.#logger.warn(`Responding with status ${status}: ${error.message}`);
    return httpException(status);
  }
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
  const message = body ?? STATUS_CODES[statusCode] ?? 'Error';
  return new HttpException(typeof message === 'object' ? message : { statusCode, message }, statusCode);
}
