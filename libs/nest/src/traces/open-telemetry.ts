import { createRequire } from 'node:module';
import { explainMissingPeer } from '@trunkline/kernel';

/** The global under which every 1.x copy of the API stores the registered SDK. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1');

/** The application's OpenTelemetry API. */
export type OpenTelemetry = typeof import('@opentelemetry/api');

/**
 * Returns the application's copy of `@opentelemetry/api`. Returns undefined if it is not installed, or if no SDK is
 * registered and the `traces` option is not `true`; tracing then has no cost.
 */
export function openTelemetry(option: boolean | undefined): OpenTelemetry | undefined {
  if (option === false) return undefined;
  // Other packages install the API too; without an SDK there is no need to load it.
  if (option === undefined && !(REGISTRY in globalThis)) return undefined;
  let api: OpenTelemetry;
  try {
    api = createRequire(import.meta.url)('@opentelemetry/api');
  } catch (reason) {
    if (option === true) throw explainMissingPeer('@opentelemetry/api', 'The option "traces: true"', reason);
    return undefined;
  }
  return option === true || hasSdk(api) ? api : undefined;
}

function hasSdk(api: OpenTelemetry): boolean {
  const provider = api.trace.getTracerProvider();
  // Until an SDK is registered, the API returns a proxy provider that has no delegate.
  return !(provider instanceof api.ProxyTracerProvider) || provider.getDelegateTracer(TRACER) !== undefined;
}

/** The tracer's name, which is the instrumentation scope of every span. */
export const TRACER = '@trunkline/nest';
