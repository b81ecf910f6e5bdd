import { createRequire } from 'node:module';
import { explainMissingPeer } from '@trunkline/kernel';

/** Where every 1.x copy of the API keeps what an SDK has registered. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1');

/** OpenTelemetry's API, as the application has it. */
export type OpenTelemetry = typeof import('@opentelemetry/api');

/**
 * The application's copy of `@opentelemetry/api`; undefined when it is not installed, or when no SDK has registered itself
 * and nobody says that one will: then traces cost nothing.
 */
export function openTelemetry(isWanted: boolean | undefined): OpenTelemetry | undefined {
  if (isWanted === false) return undefined;
  // Other packages install the API too; without an SDK there is no need to load it.
  if (isWanted === undefined && !(REGISTRY in globalThis)) return undefined;
  let api: OpenTelemetry;
  try {
    api = createRequire(import.meta.url)('@opentelemetry/api');
  } catch (reason) {
    if (isWanted === true) throw explainMissingPeer('@opentelemetry/api', 'The option "traces: true"', reason);
    return undefined;
  }
  return isWanted === true || hasSdk(api) ? api : undefined;
}

function hasSdk(api: OpenTelemetry): boolean {
  const provider = api.trace.getTracerProvider();
  // Before an SDK is there the API answers with a provider that has nobody to pass its calls to.
  return !(provider instanceof api.ProxyTracerProvider) || provider.getDelegateTracer(TRACER) !== undefined;
}

/** The name of our tracer: the instrumentation scope of every span. */
export const TRACER = '@trunkline/nest';
