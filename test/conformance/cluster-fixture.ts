import { setTimeout as pause } from 'node:timers/promises';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { SimRandom } from '@trunkline/test-support';

/** The session timeout. It is short because the tests that kill a group member wait for it. */
const SESSION_MS = 3_000;

/** Starts three in-memory brokers whose clients use a short session timeout. */
export function startThreeBrokers(): Promise<EmbeddedCluster> {
  return EmbeddedCluster.start({
    nodes: 3,
    memory: true,
    set: { 'group.min.session.timeout.ms': `${SESSION_MS}` },
    client: { graceMs: SESSION_MS, defaultLeaseMs: SESSION_MS, heartbeatMs: 500 },
  });
}

/** A cluster whose brokers can be crashed and restarted individually. */
export interface RestartableCluster {
  readonly nodes: readonly number[];
  crash(node: number): Promise<void>;
  restart(node: number): Promise<void>;
  /** Resolves when every node is registered as a broker and every replica is in sync. */
  waitUntilHealthy(): Promise<void>;
}

const MAX_DOWNTIME_MS = 400;
const MAX_EXTRA_REST_MS = 600;

/**
 * Crashes and restarts one random node at a time. After the cluster has recovered, it rests for at least as long as the
 * outage lasted. Brokers, clients and tests share the CPU, and a restart with all the topics of earlier tests takes
 * seconds, so without the rest the tests would make no progress.
 */
export class Nemesis {
  /** The node and the outage duration of each crash, for the test log. */
  readonly history: string[] = [];
  readonly #random: SimRandom;
  readonly #running: Promise<void>;
  readonly #stopController = new AbortController();
  /** While this is set, the next crash waits for it. */
  #suspension: Promise<void> | undefined;
  #endSuspension: () => void = () => {};
  #round: Promise<void> = Promise.resolve();

  constructor(
    private readonly cluster: RestartableCluster,
    seed: number,
  ) {
    this.#random = new SimRandom(seed);
    this.#running = this.#run();
    this.#running.catch(() => {}); // `stop` reports the error.
  }

  /** Resolves when the cluster has recovered. No node is crashed until {@link resume} is called. */
  async suspend(): Promise<void> {
    this.#suspension ??= new Promise((resolve) => (this.#endSuspension = resolve));
    await this.#round;
  }

  resume(): void {
    this.#suspension = undefined;
    this.#endSuspension();
  }

  /** Resolves when the last crashed node is back. Rejects if a node did not restart or the cluster did not recover. */
  async stop(): Promise<void> {
    this.#stopController.abort();
    this.resume();
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#stopController.signal.aborted) {
      const startedMs = performance.now();
      this.#round = this.#killOne();
      await this.#round;
      await this.#rest(performance.now() - startedMs + this.#random.below(MAX_EXTRA_REST_MS));
      await this.#suspension;
    }
  }

  async #killOne(): Promise<void> {
    const { cluster } = this;
    const node = cluster.nodes[this.#random.below(cluster.nodes.length)] ?? 1;
    const startedMs = performance.now();
    await cluster.crash(node);
    await pause(this.#random.below(MAX_DOWNTIME_MS));
    await cluster.restart(node);
    await cluster.waitUntilHealthy();
    this.history.push(`${node}: ${(performance.now() - startedMs).toFixed(0)} ms`);
  }

  /** Waits for `ms`, or until the nemesis is stopped. */
  async #rest(ms: number): Promise<void> {
    await pause(ms, undefined, { signal: this.#stopController.signal }).catch(() => {});
  }
}
