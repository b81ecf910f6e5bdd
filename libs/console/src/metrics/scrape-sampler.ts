import { asError, sleep } from '@trunkline/kernel';
import { probeServers } from '../core/broker-monitor.js';
import type { ConsoleContext } from '../core/context.js';
import { Checks } from '../sampling/checks.js';
import { OVERDUE_MS } from '../sampling/probe.js';
import type { Sample } from '../sampling/sample.js';
import { sourcesOf } from '../sampling/sources.js';
import { GAUGES, type Gauge, type Series } from './definitions.js';

/**
 * How long scrapes reuse one round of checks. The checks may use cached data that is 10 s old, so no scrape gets a
 * value that is older than 30 s.
 */
const SHARED_MS = 20_000;

export type Scrape = ReadonlyMap<Gauge, readonly Series[]>;

/**
 * Runs the console's checks when Prometheus scrapes its metrics, and shares the result among the scrapes of the next
 * `SHARED_MS`. Without scrapes, it runs no checks.
 */
export class ScrapeSampler {
  #latest: { readonly scrape: Promise<Scrape>; readonly startedAtMs: number } | undefined;

  constructor(private readonly context: ConsoleContext) {}

  /** The values of all gauges. Resolves within Prometheus's default timeout of 10 s, also in an outage. */
  current(): Promise<Scrape> {
    const nowMs = this.context.clock.monotonicMs();
    if (this.#latest === undefined || nowMs - this.#latest.startedAtMs >= SHARED_MS) {
      this.#latest = { scrape: this.#take(), startedAtMs: nowMs };
    }
    return this.#latest.scrape;
  }

  async #take(): Promise<Scrape> {
    const [outage, sample] = await Promise.all([probeServers(this.context), this.#check()]);
    // If the probe failed but the checks could list the channels, the server is only slow, not unreachable.
    const isUnreachable = outage !== undefined && sample?.cluster === undefined;
    const findings = { sample, unreachable: isUnreachable ? (outage.engine ?? this.context.engine.name) : undefined };
    return new Map(GAUGES.map((gauge) => [gauge, gauge.read(findings)]));
  }

  async #check(): Promise<Sample | undefined> {
    const { clock, logger } = this.context;
    const finished = new AbortController();
    try {
      const { directory, inventory } = sourcesOf(this.context);
      // A new `Checks` object cannot report stale results of an earlier round. If a query of that round is still in
      // flight, the inventory reuses it instead of starting another.
      const checks = new Checks(clock, directory, inventory);
      await Promise.race([checks.refreshWithoutRates().done, sleep(clock, OVERDUE_MS, finished.signal)]);
      return checks.sample();
    } catch (reason) {
      logger.debug('the console cannot run its checks yet', { error: asError(reason).message });
      return undefined;
    } finally {
      finished.abort();
    }
  }
}
