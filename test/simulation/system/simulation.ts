import { SimNetwork } from '@trunkline/test-support';
import { SimClient, SimNode } from '../broker/node.js';
import { SimTimeoutError, Lifetime, Simulator } from '../simulator.js';
import { TRANSACTIONS_CONFIG, hasTransactions } from '../transactions/environment.js';
import { runIntoSegmentSwap } from '../transactions/segment-swap.js';
import { TransactionWorkload } from '../transactions/transaction-workload.js';
import { BlockingJobWorkload } from './blocking-job-workload.js';
import { checkClosedSegmentDamage } from './closed-segment-fault.js';
import { OFFSET_EXPIRY_CONFIG, TopicChangeWorkload } from './topic-change-workload.js';
import { BusWorkload } from './bus-workload.js';
import { BOOTSTRAP, BROKER, SimHost } from './host.js';
import { FaultInjector } from './fault-injector.js';
import { TopicWorkload } from './topic-workload.js';
import type { SystemEnvironment, Workload } from './workload.js';

export interface SystemOptions {
  readonly seed: number;
  /** Each step performs an operation, injects a fault or advances time. */
  readonly steps: number;
}

export interface SystemResult {
  /** The guarantees that were violated. Empty if the run passed. */
  readonly violations: readonly string[];
  /** A hash of all events. It is the same for the same seed, step count and code. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly acknowledged: number;
  readonly handled: number;
  readonly injected: Readonly<Record<string, number>>;
  readonly lines: () => readonly string[];
}

export const SYSTEM_STEPS_DEFAULT = 300;

const START_MS_MAX = 120_000;
/** The time allowed for all pending work to finish once faults have stopped. */
const RECOVERY_MS_MAX = 40_000;
const CHECK_MS_MAX = 120_000;

const CONFIG = {
  listeners: `PLAINTEXT://${BOOTSTRAP}`,
  'group.min.session.timeout.ms': '1000',
  ...OFFSET_EXPIRY_CONFIG,
};

/** Runs one seed: workloads under faults, a recovery phase, and a check of what is stored after a power cut. */
export async function simulateSystem(options: SystemOptions): Promise<SystemResult> {
  return new SystemSimulation(options).run();
}

/** Three kinds of workload run alone, because they move the wall clock, stall a group or need other settings. */
function createWorkloads(env: SystemEnvironment): readonly Workload[] {
  const { random, seed } = env.sim;
  if (seed % 5 === 0) return [new TopicChangeWorkload(env)];
  if (hasTransactions('system', seed)) {
    let nextHostId = 0;
    const host = (kind: string): SimHost => new SimHost(env.sim, env.network, `${kind}${nextHostId++}`);
    return [new TransactionWorkload({ sim: env.sim, machines: [env.node], host })];
  }
  if (seed % 11 === 7) return [new BlockingJobWorkload(env)];
  const topics = random.below(3);
  return [
    ...Array.from({ length: topics }, (_, index) => new TopicWorkload(env, `t${index}`)),
    ...(topics < 2 || random.chance(50) ? [new BusWorkload(env)] : []),
  ];
}

class SystemSimulation {
  readonly #env: SystemEnvironment;
  readonly #sim: Simulator;
  readonly #network: SimNetwork;
  readonly #node: SimNode;
  readonly #faultInjector: FaultInjector;
  readonly #workloads: readonly Workload[];
  readonly #violations: string[] = [];

  constructor(private readonly options: SystemOptions) {
    const sim = new Simulator(options.seed);
    const networkLifetime = new Lifetime();
    const after = (delayUs: number, label: string, run: () => void) => {
      const event = sim.schedule(delayUs, label, networkLifetime, run);
      return { cancel: () => void (event.cancelled = true) };
    };
    this.#sim = sim;
    this.#network = new SimNetwork({ random: sim.random, after });
    const config = { ...CONFIG, ...(hasTransactions('system', options.seed) && TRANSACTIONS_CONFIG) };
    const environment = { network: () => this.#network.of(BROKER), config };
    this.#node = new SimNode(sim, environment);
    const env = { sim, network: this.#network, node: this.#node };
    this.#env = env;
    this.#workloads = createWorkloads(env);
    this.#faultInjector = new FaultInjector(sim, this.#network, this.#node, () =>
      this.#workloads.flatMap(({ hosts }) => hosts),
    );
  }

  async run(): Promise<SystemResult> {
    try {
      await this.#sim.settle('the broker start', this.#node.start(), START_MS_MAX);
      for (const workload of this.#workloads)
        await this.#sim.settle('the workload setup', workload.setUp(), START_MS_MAX);
      for (let step = 0; step < this.options.steps && this.#isPassing(); step++) await this.#step();
      if (this.#isPassing()) await this.#awaitRecovery();
      if (this.#isPassing()) await this.#check();
      if (this.#isPassing()) this.#violations.push(...(await checkClosedSegmentDamage(this.#env)));
    } catch (reason) {
      this.#violations.push(
        reason instanceof SimTimeoutError ? `timed out: ${reason.message}` : `failed: ${String(reason)}`,
      );
    }
    this.#isPassing();
    for (const workload of this.#workloads) workload.end();
    this.#node.kill();
    const { hash, steps: events, nowMs: virtualMs, lines } = this.#sim;
    const sum = (of: (workload: Workload) => number): number =>
      this.#workloads.reduce((total, workload) => total + of(workload), 0);
    return {
      violations: this.#violations,
      hash,
      events,
      virtualMs,
      acknowledged: sum(({ acknowledgedCount }) => acknowledgedCount),
      handled: sum(({ handledCount }) => handledCount),
      injected: this.#sim.injected,
      lines: () => lines,
    };
  }

  /** Collects new violations, and returns whether there are none. */
  #isPassing(): boolean {
    const found = [
      ...this.#node.defects.splice(0),
      ...this.#sim.violations.splice(0),
      ...this.#faultInjector.violations.splice(0),
      ...this.#workloads.flatMap((workload) => workload.takeViolations()),
    ];
    this.#violations.push(...found);
    return this.#violations.length === 0;
  }

  async #step(): Promise<void> {
    const { random } = this.#sim;
    const roll = random.below(1000);
    const workload = this.#workloads[random.below(this.#workloads.length)]!;
    if (roll < 600) workload.act();
    else if (roll < 660) await this.#faultInjector.injectRandom();
    else if (roll < 690) await this.#sim.run(random.below(3_000));
    else if (roll < 710 && workload.injectFault)
      await this.#sim.settle('a fault', workload.injectFault(), CHECK_MS_MAX);
    else if (roll >= 990 && hasTransactions('system', this.options.seed)) await this.#interruptSegmentSwap();
    else await this.#sim.run(random.below(40));
  }

  async #interruptSegmentSwap(): Promise<void> {
    if ((await runIntoSegmentSwap(this.#sim, [this.#node])) === undefined) return;
    this.#sim.recordFault('crash in a segment swap', BROKER);
    await this.#faultInjector.restart(this.#sim.random.chance(70) ? 'crash' : 'kill');
  }

  /**
   * Stops the faults and waits until all sends have ended, every record is handled, and groups own all their
   * partitions.
   */
  async #awaitRecovery(): Promise<void> {
    this.#sim.trace('faults stop');
    await this.#sim.settle('the broker restart', this.#faultInjector.clear(), START_MS_MAX);
    for (const workload of this.#workloads) workload.beginRecovery();
    const limitMs = RECOVERY_MS_MAX + Math.max(...this.#workloads.map(({ recoveryDelayMs = 0 }) => recoveryDelayMs));
    const untilMs = this.#sim.nowMs + limitMs;
    for (;;) {
      await this.#sim.run(50);
      for (const workload of this.#workloads) workload.poll();
      const pending = this.#workloads.flatMap((workload) => workload.pendingWork());
      if (pending.length === 0 || !this.#isPassing()) return;
      if (this.#sim.nowMs < untilMs) continue;
      for (const what of pending) this.#violations.push(`${limitMs} virtual ms after the faults stopped: ${what}`);
      return;
    }
  }

  /** Cuts the broker's power, then checks the stored data against everything that clients were told. */
  async #check(): Promise<void> {
    await this.#sim.settle('the final restart', this.#faultInjector.restart('crash'), START_MS_MAX);
    for (const workload of this.#workloads) workload.end();
    const client = new SimClient(this.#node);
    for (const workload of this.#workloads) {
      await this.#sim.settle('the final check', workload.check(client), CHECK_MS_MAX);
    }
  }
}
