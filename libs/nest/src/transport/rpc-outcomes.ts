import type { ArgumentsHost } from '@nestjs/common';
import { BaseRpcExceptionFilter, KafkaRetriableException, RpcException } from '@nestjs/microservices';
import { Reject, RetryLater } from '@trunkline/bus';
import { type Observable, throwError } from 'rxjs';
import { TrunklineContext } from './trunkline-context.js';

type Catch = (this: unknown, exception: unknown, host: ArgumentsHost) => Observable<unknown>;

let isInstalled = false;

/**
 * Lets `KafkaRetriableException`, and a `Reject` or `RetryLater` inside an `RpcException`, reach the bus.
 *
 * Recent versions of Nest 11 and 12 replace an `Error` inside an `RpcException` with "Internal server error" before the
 * transport sees it. A transport cannot register an exception filter, so this wraps Nest's default one. The wrapper acts
 * only on those outcomes, and only for messages of a `TrunklineServer`; the application's own filters run first.
 */
export function preserveRpcOutcomes(): void {
  if (isInstalled) return;
  isInstalled = true;
  const prototype: { catch: Catch } = BaseRpcExceptionFilter.prototype;
  const original = prototype.catch;
  prototype.catch = function (exception, host) {
    const outcome = exception instanceof RpcException ? exception.getError() : undefined;
    const isOutcome = [Reject, RetryLater, KafkaRetriableException].some((type) => outcome instanceof type);
    if (isOutcome && host.getArgByIndex(1) instanceof TrunklineContext) return throwError(() => outcome);
    return original.call(this, exception, host);
  };
}
