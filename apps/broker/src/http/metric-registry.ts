import { Counter, Gauge, Registry, collectDefaultMetrics } from 'prom-client';

/** Reports the current value of each series of a metric. A series that it leaves out disappears. */
type Collect = (set: (labels: Record<string, string>, value: number) => void) => void;

/** The observations of one series of a histogram. */
interface HistogramReading {
  readonly labels: Record<string, string>;
  /** One count for each bound, and a last one for larger values. */
  readonly counts: readonly number[];
  readonly sum: number;
}

/** Metrics whose values are read on each scrape, and those of the Node process. */
export class MetricRegistry {
  readonly #registry = new Registry();

  constructor() {
    collectDefaultMetrics({ register: this.#registry });
  }

  /** All metrics in the Prometheus text format. */
  text(): Promise<string> {
    return this.#registry.metrics();
  }

  counter(name: string, help: string, read: () => number): void {
    this.labelledCounter(name, help, [], (set) => set({}, read()));
  }

  gauge(name: string, help: string, read: () => number): void {
    new Gauge({
      name,
      help,
      registers: [this.#registry],
      collect() {
        this.set(read());
      },
    });
  }

  labelledGauge(name: string, help: string, labelNames: readonly string[], collect: Collect): void {
    new Gauge({
      name,
      help,
      labelNames: [...labelNames],
      registers: [this.#registry],
      collect() {
        this.reset();
        collect((labels, value) => this.set(labels, value));
      },
    });
  }

  /**
   * Registers a histogram whose bucket counts are read at each scrape. The Prometheus client's own `Histogram` accepts
   * only single observations, so this registers a plain object with `get`, which the registry also accepts.
   */
  histogram(name: string, help: string, bounds: readonly number[], read: () => readonly HistogramReading[]): void {
    const samplesOf = ({ labels, counts, sum }: HistogramReading): object[] => {
      let total = 0;
      const buckets = counts.map((count, at) => {
        total += count;
        return { metricName: `${name}_bucket`, labels: { ...labels, le: String(bounds[at] ?? '+Inf') }, value: total };
      });
      return [
        ...buckets,
        { metricName: `${name}_sum`, labels, value: sum },
        { metricName: `${name}_count`, labels, value: total },
      ];
    };
    const registry: { registerMetric(metric: object): void } = this.#registry;
    registry.registerMetric({
      name,
      get: async () => ({ name, help, type: 'histogram', values: read().flatMap(samplesOf) }),
    });
  }

  labelledCounter(name: string, help: string, labelNames: readonly string[], collect: Collect): void {
    new Counter({
      name,
      help,
      labelNames: [...labelNames],
      registers: [this.#registry],
      collect() {
        this.reset();
        collect((labels, value) => this.inc(labels, value));
      },
    });
  }
}
