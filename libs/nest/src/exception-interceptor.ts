import { type CallHandler, type ExecutionContext, Injectable, type NestInterceptor } from '@nestjs/common';
import { TrunklineError } from '@trunkline/bus';
import { Observable } from 'rxjs';
import { toHttpException } from './exception-filter.js';

/**
 * Replaces the bus's errors in an HTTP route or a GraphQL resolver with the `HttpException` that
 * `TrunklineExceptionFilter` would respond with. Use it instead of that filter if the application has a catch-all filter,
 * which then receives the exception. It does not see the errors of guards and middleware.
 *
 * @example
 * providers: [{ provide: APP_INTERCEPTOR, useClass: TrunklineExceptionInterceptor }]
 */
@Injectable()
export class TrunklineExceptionInterceptor implements NestInterceptor {
  intercept(context: ExecutionContext, next: CallHandler): Observable<unknown> {
    const type = context.getType<string>();
    const results = next.handle();
    if (type !== 'http' && type !== 'graphql') return results;
    return new Observable((subscriber) =>
      results.subscribe({
        next: (value: unknown) => subscriber.next(value),
        error: (reason: unknown) =>
          subscriber.error(reason instanceof TrunklineError ? toHttpException(reason) : reason),
        complete: () => subscriber.complete(),
      }),
    );
  }
}
