import { type CallHandler, type ExecutionContext, Injectable, type NestInterceptor } from '@nestjs/common';
import { SSE_METADATA } from '@nestjs/common/constants.js';
import { SpanKind, context, propagation, trace } from '@opentelemetry/api';
import { type Observable, from, lastValueFrom } from 'rxjs';
import { inSpan } from '../traces.js';

/** The part of Fastify's request that the interceptor uses. */
interface HttpRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly routeOptions: { readonly url?: string };
}

/**
 * Opens a span for each HTTP request, so that an order's trace starts there and continues the caller's `traceparent`.
 * It does nothing if an HTTP instrumentation has already opened a span.
 */
@Injectable()
export class TracedRequests implements NestInterceptor {
  intercept(host: ExecutionContext, next: CallHandler): Observable<unknown> {
    if (host.getType() !== 'http' || trace.getActiveSpan() !== undefined) return next.handle();
    const { method, headers, routeOptions } = host.switchToHttp().getRequest<HttpRequest>();
    if (Reflect.getMetadata(SSE_METADATA, host.getHandler()) === true) return next.handle(); // An event stream has no last value to wait for.
    const route = routeOptions.url ?? '';
    const attributes = { 'http.request.method': method, 'http.route': route };
    const parent = propagation.extract(context.active(), headers);
    const handle = (): Promise<unknown> => lastValueFrom(next.handle(), { defaultValue: undefined });
    return from(inSpan(`${method} ${route}`, { kind: SpanKind.SERVER, attributes }, handle, parent));
  }
}
