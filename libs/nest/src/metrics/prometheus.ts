import type { Bus } from '@trunkline/bus';
import { METRICS, type MetricDefinition, commonLabels } from './definitions.js';
import type { MetricsRegistry } from './registries.js';

/**
 * Exposes a bus in these registries until the bus is closed. The bus keeps plain counters, which are read at each scrape.
 * The buses of a process can share a registry, in which each metric is registered once.
 */
export function exposeMetrics(registries: readonly MetricsRegistry[], bus: Bus): void {
  for (const definition of METRICS) {
    // The registries share one object, because `Registry.merge` rejects two metrics with the same name.
    const created = new ExposedMetric(definition);
    for (const registry of registries) {
      const metric = registry.getSingleMetric(definition.name) ?? created;
      if (metric === created) registry.registerMetric(created);
      if (metric instanceof ExposedMetric) metric.add(bus);
    }
  }
}

/** Implements the interface that prom-client expects of its own metrics. */
class ExposedMetric {
  readonly help: string;
  readonly type: MetricDefinition['type'];
  readonly aggregator = 'sum';
  /** Not `readonly`, because prom-client removes the suffix `_total` for OpenMetrics. */
  name: string;
  readonly #buses = new Set<Bus>();

  constructor(readonly definition: MetricDefinition) {
    this.name = definition.name;
    this.help = definition.help;
    this.type = definition.type;
  }

  add(bus: Bus): void {
    forgetClosed(this.#buses);
    this.#buses.add(bus);
  }

  async get(): Promise<unknown> {
    const { name, help, type, aggregator } = this;
    forgetClosed(this.#buses);
    const values = await Promise.all([...this.#buses].map((bus) => this.#valuesOf(bus)));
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
