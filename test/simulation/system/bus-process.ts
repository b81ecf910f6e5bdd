import { Bus, TrunklineError } from '@trunkline/bus';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { SimHost } from './host.js';

/** The number of partitions of every channel that a bus creates. */
export const BUS_PARTITIONS = 2;
export const DELIVERY_MS = 8_000;

export const SESSION_TIMEOUT_MS = 3_000;
const DRAIN_MS = 3_000;
/** Draining waits for handlers, sends and the engine, each with its own timeout. */
const DRAINED_MS_MAX = 60_000;
const RESTART_MS = 200;
/** The tolerance by which an operation may exceed its timeout. */
export const TOLERANCE_MS = 500;

/** A process with a bus on the Kafka engine. If the start fails, it tries again, as it would under a supervisor. */
export class BusProcess {
  readonly violations: string[] = [];
  #bus: Bus | undefined;
  #isLeaving = false;
  hasLeft = false;

  constructor(
    readonly host: SimHost,
    private readonly service: string,
    private readonly setUp: (bus: Bus) => void,
    private readonly engineOptions: { readonly jobStore?: boolean } = {},
  ) {
    void this.#start();
  }

  /** The bus, while it is running and not shutting down. */
  get bus(): Bus | undefined {
    return this.#isLeaving ? undefined : this.#bus;
  }

  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Empty if the bus is healthy or is shutting down. */
  healthProblems(): string[] {
    const health = this.#bus?.health();
    if (this.#isLeaving || health?.status === 'up') return [];
    return [`${this.host.name} is not up: ${JSON.stringify(health?.reason ?? health?.lanes ?? 'not started')}`];
  }

  /** Shuts down gracefully. */
  leave(): void {
    const bus = this.#bus;
    if (bus === undefined || this.#isLeaving) return;
    this.#isLeaving = true;
    const { sim, lifetime, name } = this.host;
    sim.trace(`${name} shuts down`);
    const watchdog = sim.schedule(DRAINED_MS_MAX * 1000, 'watchdog', lifetime, () => {
      this.violations.push(`${name} has not drained within ${DRAINED_MS_MAX} virtual ms`);
    });
    void bus
      .drain(DRAIN_MS)
      .catch((reason: unknown) => void this.violations.push(`${name} failed to drain: ${String(reason)}`))
      .finally(() => {
        watchdog.cancelled = true;
        this.hasLeft = true;
      });
  }

  async #start(): Promise<void> {
    const { host } = this;
    while (host.alive) {
      const bus = this.#createBus();
      this.setUp(bus);
      try {
        await bus.start();
        host.sim.trace(`${host.name} has started`);
        this.#bus = bus;
        return;
      } catch (reason) {
        if (!(reason instanceof TrunklineError) || reason.code !== 'ENGINE_UNAVAILABLE') {
          this.violations.push(`${host.name} failed to start: ${String(reason)}`);
        }
        await bus.close();
        await host.pause(RESTART_MS);
      }
    }
  }

  #createBus(): Bus {
    const { ports, sim } = this.host;
    const { random } = ports;
    const engine = createEngine(this.host, this.engineOptions);
    const limits = { inboxPartitions: BUS_PARTITIONS, concurrency: 1 + sim.random.below(6) };
    return new Bus({ service: this.service, engine, clock: ports.clock, random, limits, logger: ports.logger });
  }
}

export function createEngine(host: SimHost, options: { readonly jobStore?: boolean } = {}): KafkaEngine {
  const { ports, sim, name, bootstrap, usesPush } = host;
  const commitMs = 1 + sim.random.below(300);
  return new KafkaEngine(
    {
      brokers: bootstrap.split(','),
      clientId: name,
      push: usesPush,
      partitions: BUS_PARTITIONS,
      connectTimeoutMs: 800,
      requestTimeoutMs: 2_000,
      deliveryTimeoutMs: DELIVERY_MS,
      graceMs: SESSION_TIMEOUT_MS,
      defaultLeaseMs: SESSION_TIMEOUT_MS,
      heartbeatMs: 300,
      rebalanceTimeoutMs: 4_000,
      // Most processes have the default, with which a moving partition waits for its runs.
      ...(commitMs % 3 === 0 && { revokeDeadlineMs: 2_000 }),
      commitMs,
      metadataMaxAgeMs: 5_000,
      fetchWaitMs: 1 + sim.random.below(500),
      ...options,
    },
    ports,
  );
}
