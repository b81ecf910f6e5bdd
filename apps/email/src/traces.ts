import { type Context, type SpanOptions, SpanStatusCode, context, trace } from '@opentelemetry/api';

/** Runs `work` in a span. Without an OpenTelemetry SDK in the process, it just runs `work`. */
export function inSpan<T>(
  name: string,
  options: SpanOptions,
  work: () => Promise<T>,
  parent: Context = context.active(),
): Promise<T> {
  return trace.getTracer('email').startActiveSpan(name, options, parent, async (span) => {
    try {
      return await work();
    } catch (reason) {
      span.setStatus({
        code: SpanStatusCode.ERROR,
        message: reason instanceof Error ? reason.message : String(reason),
      });
      throw reason;
    } finally {
      span.end();
    }
  });
}
