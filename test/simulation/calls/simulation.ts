import { FaultInjector } from '../cluster/fault-injector.js';
import { healthProblems } from '../cluster/health.js';
import { createNetwork } from '../cluster/network.js';
import { type ClusterEnvironment, ClusterNode, bootstrapOf } from '../cluster/node.js';
import type { ClusterOptions, ClusterResult } from '../cluster/simulation.js';
import { SimTimeoutError, Simulator } from '../simulator.js';
import type { BusProcess } from '../system/bus-process.js';
import { SimHost } from '../system/host.js';
import { CallLedger, type Scenario } from './ledger.js';
import { CallResponder, CallSender } from './processes.js';

export const CALLS_STEPS_DEFAULT = 250;

const IDS = [1, 2, 3];
/** By seed. Half of the runs have faults. */
const SCENARIOS: readonly Scenario[] = ['deploys', 'faults', 'leader moves', 'faults'];
const CALLERS = 2;
const RESPONDERS_MAX = 4;
const BURST_MAX = 12;
/** Longer than a broker keeps the connection of a machine without power. */
const WAIT_MS_MAX = 90_000;
/** The number of consecutive replies that each caller must receive once faults have stopped. */
const RECOVERY_REPLIES = 8;

/** Runs one seed: buses call each other through three nodes, while responders and routers come and go. */
export async function simulateCalls(options: ClusterOptions): Promise<ClusterResult> {
  return new CallsSimulation(options.seed).run(options.steps);
}

class CallsSimulation {
  readonly #sim: Simulator;
  readonly #env: ClusterEnvironment;
  readonly #scenario: Scenario;
  readonly #nodes: readonly ClusterNode[];
  readonly #faultInjector: FaultInjector;
  readonly #ledger: CallLedger;
  readonly #callers: CallSender[] = [];
  /** Includes those that have stopped. */
  readonly #responders: CallResponder[] = [];
  readonly #violations: string[] = [];
  #isRestartingNode = false;

  constructor(seed: number) {
    const sim = new Simulator(seed);
    // The topics of calls are never synced, so the fault injector must expect a power cut to lose data.
    const config = { flush: 'os', 'trunkline.push.enable': 'true' };
    this.#sim = sim;
    this.#scenario = SCENARIOS[seed % SCENARIOS.length]!;
    this.#env = { sim, network: createNetwork(sim), ids: IDS, voters: IDS.length, brokers: IDS, config };
    this.#nodes = IDS.map((id) => new ClusterNode(this.#env, id));
    this.#ledger = new CallLedger(this.#scenario, (situation, request) => sim.recordFault(situation, request));
    const hosts = (): string[] => this.#processes.map(({ host }) => host.name);
    this.#faultInjector = new FaultInjector(this.#env, this.#nodes, hosts, () => this.#clusterProblems().length === 0);
  }

  async run(steps: number): Promise<ClusterResult> {
    try {
      await this.#setUp();
      for (let step = 0; step < steps && this.#isPassing(); step++) await this.#step();
      await this.#awaitRecovery();
    } catch (reason) {
      this.#violations.push(
        reason instanceof SimTimeoutError ? `timed out: ${reason.message}` : `failed: ${String(reason)}`,
      );
    }
    this.#isPassing();
    for (const { host } of this.#processes) host.crash(true);
    for (const node of this.#nodes) node.kill();
    const { hash, steps: events, nowMs: virtualMs, lines, injected } = this.#sim;
    const acknowledged = this.#ledger.replyCount;
    return { violations: this.#violations, hash, events, virtualMs, acknowledged, injected, lines: () => lines };
  }

  get #processes(): readonly BusProcess[] {
    return [...this.#callers, ...this.#responders].filter(({ host }) => host.alive);
  }

  /** The responders that are starting or serving. */
  get #staying(): readonly CallResponder[] {
    return this.#responders.filter(({ host, isLeaving }) => host.alive && !isLeaving);
  }

  async #setUp(): Promise<void> {
    for (const node of this.#nodes) node.start();
    await this.#until('the cluster start', () => this.#clusterProblems());
    this.#addResponder();
    for (let index = 0; index < CALLERS; index++)
      this.#callers.push(new CallSender(this.#host(`caller${index}`), this.#ledger));
    await this.#until('the start of the buses', () => this.#processes.flatMap((each) => each.healthProblems()));
  }

  async #step(): Promise<void> {
    const { random } = this.#sim;
    const roll = random.below(100);
    if (roll < 35) this.#pick(this.#callers)!.send();
    else if (roll < 40) for (let left = random.below(BURST_MAX); left > 0; left--) this.#pick(this.#callers)!.send();
    else if (roll < 45) this.#addResponder();
    else if (roll < 48) this.#stopResponder();
    else if (roll < 58) this.#disturb();
    else if (roll < 63) await this.#sim.run(random.below(2_000));
    else await this.#sim.run(random.below(80));
    for (const { host, hasLeft } of this.#processes) if (hasLeft) host.crash(true);
  }

  #addResponder(): void {
    if (this.#staying.length >= RESPONDERS_MAX) return;
    this.#responders.push(new CallResponder(this.#host(`responder${this.#responders.length}`), this.#ledger));
  }

  /** A deploy keeps one responder running. */
  #stopResponder(): void {
    const serving = this.#staying.filter(({ bus }) => bus !== undefined);
    if (serving.length < 2 && this.#scenario !== 'faults') return;
    this.#pick(serving)?.leave();
  }

  #disturb(): void {
    const { random } = this.#sim;
    if (this.#scenario === 'leader moves') return void this.#restartNode();
    if (this.#scenario !== 'faults') return;
    const roll = random.below(100);
    const host = this.#pick(this.#staying)?.host;
    if (roll < 55 || host === undefined) this.#faultInjector.injectRandom();
    else if (roll < 70) void host.blockEventLoop(random.below(random.chance(20) ? 15_000 : 3_000));
    else if (this.#env.network.machine(host.name).isPaused) return;
    else if (roll < 85) host.crash(random.chance(70));
    else this.#env.network.cut(this.#pick(this.#processes)!.host.name, 100);
  }

  /** One step of a rolling restart. Leadership moves away, and later returns. */
  async #restartNode(): Promise<void> {
    if (this.#isRestartingNode || this.#clusterProblems().length > 0) return;
    const node = this.#pick(this.#nodes)!;
    this.#isRestartingNode = true;
    this.#sim.recordFault('graceful restart', node.name);
    await node.stop();
    node.start();
    this.#isRestartingNode = false;
  }

  async #awaitRecovery(): Promise<void> {
    await this.#until('the last restart', () => (this.#isRestartingNode ? ['a node is still shutting down'] : []));
    this.#sim.trace('faults stop');
    const blocked = (): string[] =>
      this.#processes.flatMap(({ host: { name } }) => (this.#env.network.machine(name).isPaused ? [name] : []));
    await this.#until('the last blocked event loop', blocked);
    this.#faultInjector.clear();
    this.#addResponder();
    for (const caller of this.#callers) caller.streak = 0;
    await this.#until('the end of the faults', () => this.#pendingWork());
    await this.#until('the last reply', () => this.#routerProblems());
  }

  #pendingWork(): string[] {
    const pending = this.#processes.flatMap((process) => process.healthProblems());
    for (const caller of this.#callers) {
      if (caller.pendingCount === 0 && caller.streak < RECOVERY_REPLIES) caller.send(true);
      if (caller.pendingCount > 0) pending.push(`${caller.host.name} has not received enough replies`);
    }
    return pending;
  }

  /** No router may keep a request or its bytes. */
  #routerProblems(): string[] {
    return this.#nodes.flatMap(({ broker, name }) => {
      const { unanswered = 0, queuedBytes = 0 } = broker?.components.calls.stats() ?? {};
      return unanswered + queuedBytes === 0 ? [] : [`${name} keeps ${unanswered} requests and ${queuedBytes} bytes`];
    });
  }

  #clusterProblems(): readonly string[] {
    return healthProblems(this.#env, this.#nodes, []);
  }

  /** Collects new violations, and returns whether there are none. */
  #isPassing(): boolean {
    const all = [this.#sim, this.#ledger, ...this.#nodes, ...this.#callers, ...this.#responders];
    this.#violations.push(...all.flatMap(({ violations }) => violations.splice(0)));
    return this.#violations.length === 0;
  }

  async #until(what: string, pending: () => readonly string[]): Promise<void> {
    const untilMs = this.#sim.nowMs + WAIT_MS_MAX;
    for (let remaining = pending(); remaining.length > 0 && this.#isPassing(); remaining = pending()) {
      if (this.#sim.nowMs >= untilMs) throw new SimTimeoutError(`not done after ${what}: ${remaining.join('; ')}`);
      await this.#sim.run(50);
    }
  }

  #host(name: string): SimHost {
    return new SimHost(this.#sim, this.#env.network, name, bootstrapOf(IDS), true);
  }

  #pick<T>(all: readonly T[]): T | undefined {
    return all[this.#sim.random.below(Math.max(1, all.length))];
  }
}
