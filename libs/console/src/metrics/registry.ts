import type { MetricsRegistry } from '@trunkline/nest';
import type { ConsoleContext } from '../core/context.js';
import { GAUGES, type Gauge, type Series } from './definitions.js';
import { ScrapeSampler } from './scrape-sampler.js';

/** The consoles of a process can share a registry, in which each metric is registered once. */
const exposed = new WeakMap<MetricsRegistry, Set<ScrapeSampler>>();

/** Exposes the metrics of a console until it closes. */
export function exposeMetrics(registries: readonly MetricsRegistry[], context: ConsoleContext): void {
  const sampler = new ScrapeSampler(context);
  for (const registry of registries) {
    const samplers = exposed.get(registry) ?? new Set();
    exposed.set(registry, samplers.add(sampler));
    context.signal.addEventListener('abort', () => samplers.delete(sampler), { once: true });
    for (const gauge of GAUGES) {
      if (registry.getSingleMetric(gauge.name) === undefined) registry.registerMetric(metricOf(gauge, samplers));
    }
  }
}

/** Implements the interface that a registry expects of its own metrics. */
function metricOf(gauge: Gauge, samplers: ReadonlySet<ScrapeSampler>): { get(): Promise<object>; reset(): void } {
  // Every process of a node:cluster sees the same values.
  const header = { name: gauge.name, help: gauge.help, type: 'gauge', aggregator: 'max' };
  return {
    ...header,
    reset(): void {},
    async get() {
      const scrapes = await Promise.all([...samplers].map((sampler) => sampler.current()));
      return { ...header, values: unique(scrapes.flatMap((scrape) => scrape.get(gauge) ?? [])) };
    },
  };
}

/** Keeps the highest of the series with equal labels, as of two instances of a handler. A scrape must not repeat one. */
function unique(all: readonly Series[]): Series[] {
  const ascending = all.toSorted((left, right) => left.value - right.value);
  return [...new Map(ascending.map((series) => [JSON.stringify(series.labels), series])).values()];
}
