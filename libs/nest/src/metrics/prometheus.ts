import type { Bus } from '@trunkline/bus';
import { type Aggregator, METRICS, type MetricDefinition, type Sample, commonLabels } from './definitions.js';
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
  readonly aggregator: Aggregator;
  /** Not `readonly`, because prom-client removes the suffix `_total` for OpenMetrics. */
  name: string;
  readonly #buses = new Set<Bus>();

  constructor(readonly definition: MetricDefinition) {
    this.name = definition.name;
    this.help = definition.help;
    this.type = definition.type;
    this.aggregator = definition.aggregator ?? 'sum';
  }

  add(bus: Bus): void {
    forgetClosed(this.#buses);
    this.#buses.add(bus);
  }

  async get(): Promise<unknown> {
    const { name, help, type, aggregator } = this;
    forgetClosed(this.#buses);
    const samples = await Promise.all([...this.#buses].map((bus) => this.#samplesOf(bus)));
    const values = mergeEqualSeries(samples.flat(), aggregator).map(({ labels, value, suffix }) => ({
      labels,
      value,
      ...(suffix !== undefined && { metricName: `${name}${suffix}` }),
    }));
    return { name, help, type, aggregator, values };
  }

  /** The counters belong to the bus, so the registry's `resetMetrics` does not reset them. */
  reset(): void {}

  async #samplesOf(bus: Bus): Promise<Sample[]> {
    const metrics = bus.metrics();
    const common = commonLabels(metrics);
    const samples = await this.definition.read(metrics);
    return samples.map((sample) => ({ ...sample, labels: { ...common, ...sample.labels } }));
  }
}

const AGGREGATE: Readonly<Record<Aggregator, (a: number, b: number) => number>> = {
  sum: (a, b) => a + b,
  min: Math.min,
  max: Math.max,
};

/**
 * Merges samples that have the same labels, because Prometheus drops a series that a scrape repeats. Two broadcast
 * handlers of a topic have equal labels, and so may two buses.
 */
function mergeEqualSeries(samples: readonly Sample[], aggregator: Aggregator): Sample[] {
  const merged = new Map<string, Sample>();
  for (const sample of samples) {
    const series = JSON.stringify([sample.suffix, sample.labels]);
    const earlier = merged.get(series);
    merged.set(
      series,
      earlier === undefined ? sample : { ...sample, value: AGGREGATE[aggregator](earlier.value, sample.value) },
    );
  }
  return [...merged.values()];
}

function forgetClosed(buses: Set<Bus>): void {
  for (const bus of buses) if (bus.health().state === 'closed') buses.delete(bus);
}
