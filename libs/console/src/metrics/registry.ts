import type { MetricsRegistry } from '@trunkline/nest';
import type { ConsoleContext } from '../core/context.js';
import { GAUGES, type Gauge, type Series } from './definitions.js';
import { ScrapeSampler } from './scrape-sampler.js';

/**
 * The samplers of the consoles that use each registry. Several consoles in a process can share a registry, in which
 * each metric is registered only once.
 */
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

/** Wraps a gauge in an object that a Prometheus registry accepts as one of its own metrics. */
function metricOf(gauge: Gauge, samplers: ReadonlySet<ScrapeSampler>): { get(): Promise<object>; reset(): void } {
  // Every worker of a node:cluster reports the same values, so they are merged with `max` instead of being summed.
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

/**
 * Of several series with equal labels, such as those of two instances of a handler, keeps only the highest value.
 * Prometheus does not allow a scrape to repeat a series.
 */
function unique(all: readonly Series[]): Series[] {
  const ascending = all.toSorted((left, right) => left.value - right.value);
  return [...new Map(ascending.map((series) => [JSON.stringify(series.labels), series])).values()];
}
