import { createRequire } from 'node:module';
import { explainMissingPeer } from '@trunkline/kernel';

/** The part of a `Registry` of `prom-client` or `@prometheus-io/client` that is used here. */
export interface MetricsRegistry {
  /** Registers a metric, whose `get` returns its samples at each scrape. */
  registerMetric(metric: { get(): Promise<unknown> }): void;
  getSingleMetric(name: string): unknown;
}

interface PrometheusClient {
  readonly register: MetricsRegistry;
}

/**
 * Returns the registries that the option `metrics` selects. Unless the option names a registry, the result has the
 * default registry of each installed Prometheus client library, because a dependency may have installed one library
 * while the application serves the other's metrics.
 *
 * @throws If the option is `true` and neither client can be loaded.
 */
export function registriesFor(option: boolean | MetricsRegistry | undefined): readonly MetricsRegistry[] {
  if (typeof option === 'object') return [option];
  if (option === false) return [];
  const clients: PrometheusClient[] = [];
  let failure: unknown;
  // A bundler accepts a missing package only if its `require` is directly inside a `try`.
  try {
    clients.push(createRequire(import.meta.url)('prom-client') as PrometheusClient);
  } catch (reason) {
    failure = explainMissingPeer('prom-client', 'The option "metrics: true"', reason);
  }
  try {
    clients.push(createRequire(import.meta.url)('@prometheus-io/client') as PrometheusClient);
  } catch {
    // The error about prom-client already says how to get metrics.
  }
  if (option === true && clients.length === 0) throw failure;
  return clients.map(({ register }) => register);
}
