import { createRequire } from 'node:module';
import type { Bus } from '@trunkline/bus';
import { explainMissingPeer } from '@trunkline/kernel';
import { FIGURES, type Figure, commonLabels } from './figures.js';

/** Where figures are shown: a `Registry` of prom-client. */
export interface MetricsRegistry {
  /** Keeps what has a name and answers `get` with its lines. */
  registerMetric(metric: { get(): Promise<unknown> }): void;
  getSingleMetric(name: string): unknown;
}

/** The registry that the application means; undefined when there is none, or when no figures are wanted. */
export function registryFor(wanted: boolean | MetricsRegistry | undefined): MetricsRegistry | undefined {
  if (typeof wanted === 'object') return wanted;
  if (wanted === false) return undefined;
  try {
    const { register } = createRequire(import.meta.url)('prom-client') as typeof import('prom-client');
    return register;
  } catch (reason) {
    if (wanted === true) throw explainMissingPeer('prom-client', 'The option "metrics: true"', reason);
    return undefined;
  }
}

/** Several buses of a process share a registry, and each figure is there once. */
const shown = new WeakMap<MetricsRegistry, Set<Bus>>();

/** Shows a bus in a registry until it is closed. The bus counts in plain numbers; they are read at each scrape. */
export function exposeMetrics(registry: MetricsRegistry, bus: Bus): void {
  const buses = shown.get(registry) ?? new Set();
  shown.set(registry, buses);
  forgetClosed(buses);
  buses.add(bus);
  for (const figure of FIGURES) {
    // Missing after `registry.clear()`, too.
    if (registry.getSingleMetric(figure.name) === undefined) registry.registerMetric(new ShownFigure(figure, buses));
  }
}

/** What prom-client asks of a metric of its own. */
class ShownFigure {
  readonly help: string;
  readonly type: Figure['type'];
  readonly aggregator = 'sum';
  /** Not `readonly`: for OpenMetrics prom-client takes `_total` away. */
  name: string;

  constructor(
    readonly figure: Figure,
    readonly buses: Set<Bus>,
  ) {
    this.name = figure.name;
    this.help = figure.help;
    this.type = figure.type;
  }

  async get(): Promise<unknown> {
    const { name, help, type, aggregator } = this;
    forgetClosed(this.buses);
    const values = await Promise.all([...this.buses].map((bus) => this.#valuesOf(bus)));
    return { name, help, type, aggregator, values: values.flat() };
  }

  /** Counters of a bus go on: `resetMetrics` of a registry leaves them as they are. */
  reset(): void {}

  async #valuesOf(bus: Bus): Promise<object[]> {
    const figures = bus.figures();
    const common = commonLabels(figures);
    const samples = await this.figure.read(figures);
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
