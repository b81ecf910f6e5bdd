/** The global under which every 1.x copy of `@opentelemetry/api` stores the registered SDK. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1');
/** The context key that `suppressTracing` of `@opentelemetry/core` sets. */
export const SUPPRESS_TRACING = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING');
/** Sentry's instrumentation of pg ignores that key, but needs an active span. */
const SPAN = Symbol.for('OpenTelemetry Context Key SPAN');

interface Context {
  setValue(key: symbol, value: unknown): Context;
  deleteValue(key: symbol): Context;
}

interface ContextManager {
  active(): Context;
  with<T>(context: Context, run: () => T): T;
}

/**
 * Calls `run` so that OpenTelemetry creates no spans and propagates no trace, for it and for all that it starts. It uses
 * the registry, because an application need not have OpenTelemetry's packages where Trunkline can import them.
 */
export function untraced<T>(run: () => T): T {
  const manager = (globalThis as { [REGISTRY]?: { readonly context?: ContextManager } })[REGISTRY]?.context;
  if (manager === undefined) return run();
  return manager.with(manager.active().deleteValue(SPAN).setValue(SUPPRESS_TRACING, true), run);
}
