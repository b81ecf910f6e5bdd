import type { Context, Span } from '@opentelemetry/api';
import type { BusObserver, MessageHeaders } from '@trunkline/bus';
import type { Logger } from '@trunkline/kernel';
import type { OpenTelemetry } from './open-telemetry.js';

const DELIVERY = Symbol('trunkline.delivery');

interface TracedDelivery {
  readonly headers: MessageHeaders;
  /** Set once the handler has started. */
  span?: Span;
}

/**
 * Gives a message's trace to the log lines and reports that lie outside its handler's span. The trace is not simply active
 * for the whole delivery, because a message without trace headers has none until its handler starts.
 */
export class MessageTrace implements Partial<BusObserver> {
  constructor(
    private readonly api: OpenTelemetry,
    private readonly extract: (headers: MessageHeaders) => Context,
  ) {}

  readonly runInContext: NonNullable<BusObserver['runInContext']> = (_by, message, run) => {
    const delivery: TracedDelivery | undefined = message && { headers: message.headers };
    this.api.context.with(this.api.ROOT_CONTEXT.setValue(DELIVERY, delivery), run);
  };

  setSpan(span: Span): void {
    const delivery = this.#current();
    if (delivery !== undefined) delivery.span = span;
  }

  /** Adds the handler's span to a context that has none. */
  withHandlerSpan(context: Context): Context {
    const { trace } = this.api;
    const span = trace.getSpan(context) ?? this.#current()?.span;
    return span === undefined ? context : trace.setSpan(context, span);
  }

  /** Calls `report` in the trace of the current message, unless a span is active. */
  run(report: () => void): void {
    const { trace, context } = this.api;
    const delivery = trace.getSpan(context.active()) === undefined ? this.#current() : undefined;
    const span = delivery && (delivery.span ?? trace.getSpan(this.extract(delivery.headers)));
    if (span === undefined) report();
    else context.with(trace.setSpan(context.active(), span), report);
  }

  logger(inner: Logger): Logger {
    return {
      debug: (...args) => this.run(() => inner.debug(...args)),
      info: (...args) => this.run(() => inner.info(...args)),
      warn: (...args) => this.run(() => inner.warn(...args)),
      error: (...args) => this.run(() => inner.error(...args)),
    };
  }

  #current(): TracedDelivery | undefined {
    return this.api.context.active().getValue(DELIVERY) as TracedDelivery | undefined;
  }
}
