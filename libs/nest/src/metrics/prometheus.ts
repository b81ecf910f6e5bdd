import { createRequire } from 'node:module';
import type { Bus } from '@trunkline/bus';
import { explainMissingPeer } from '@trunkline/kernel';
import { METRICS, type MetricDefinition, commonLabels } from './definitions.js';

/** The part of a prom-client `Registry` that is used here. */
export interface MetricsRegistry {
  /** Registers a metric, whose `get` returns its samples at each scrape. */
  registerMetric(metric: { get(): Promise<unknown> }): void;
  getSingleMetric(name: string): unknown;
}

/** Returns the registry for the `metrics` option, or undefined if metrics are off or prom-client is not installed. */
export function registryFor(option: boolean | MetricsRegistry | undefined): MetricsRegistry | undefined {
  if (typeof option === 'object') return option;
  if (option === false) return undefined;
  try {
    const { register } = createRequire(import.meta.url)('prom-client') as typeof import('prom-client');
    return register;
  } catch (reason) {
    if (option === true) throw explainMissingPeer('prom-client', 'The option "metrics: true"', reason);
    return undefined;
  }
}

/** The buses of a process can share a registry, in which each metric is registered once. */
const exposed = new WeakMap<MetricsRegistry, Set<Bus>>();

/** Exposes a bus in a registry until the bus is closed. The bus keeps plain counters, which are read at each scrape. */
export function exposeMetrics(registry: MetricsRegistry, bus: Bus): void {
  const buses = exposed.get(registry) ?? new Set();
  exposed.set(registry, buses);
  forgetClosed(buses);
  buses.add(bus);
  for (const definition of METRICS) {
    // The metric is also missing after `registry.clear()`.
    if (registry.getSingleMetric(definition.name) === undefined)
      registry.registerMetric(new ExposedMetric(definition, buses));
  }
}

/** Implements the interface that prom-client expects of its own metrics. */
class ExposedMetric {
  readonly help: string;
  readonly type: MetricDefinition['type'];
  readonly aggregator = 'sum';
  /** Not `readonly`, because prom-client removes the suffix `_total` for OpenMetrics. */
  name: string;

  constructor(
    readonly definition: MetricDefinition,
    readonly buses: Set<Bus>,
  ) {
    this.name = definition.name;
    this.help = definition.help;
    this.type = definition.type;
  }

  async get(): Promise<unknown> {
    const { name, help, type, aggregator } = this;
    forgetClosed(this.buses);
    const values = await Promise.all([...this.buses].map((bus) => this.#valuesOf(bus)));
    return { name, help, type, aggregator, values: values.flat() };
  }

  /** The counters belong to the bus, so the registry's `resetMetrics` does not reset them. */
  reset(): void {}

  async #valuesOf(bus: Bus): Promise<object[]> {
    const metrics = bus.metrics();
    const common = commonLabels(metrics);
    const samples = await this.definition.read(metrics);
    return samples.map(({ labels, value, suffix }) => ({
      labels: { ...common, ...labels },
      value,
      ...(suffix !== undefined && { metricName: `${this.name}${suffix}` }),
    }));
  }
}

function forgetClosed(buses: Set<Bus>): void {
  for (const bus of buses) if (bus.health().state === 'closed') buses.delete(bus);
}
