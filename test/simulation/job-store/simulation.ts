import { JOB_STORE_CONFIG } from '@trunkline/broker-metadata';
import { FaultInjector } from '../cluster/fault-injector.js';
import { healthProblems } from '../cluster/health.js';
import { createNetwork } from '../cluster/network.js';
import { type ClusterEnvironment, ClusterNode, bootstrapOf } from '../cluster/node.js';
import { Operator } from '../cluster/operator.js';
import type { ClusterOptions, ClusterResult } from '../cluster/simulation.js';
import { SimTimeoutError, Simulator } from '../simulator.js';
import { SimHost } from '../system/host.js';
import { QUEUES, TrackedJobs } from './ledger.js';
import { StoreWorkload } from './workload.js';

export const JOBS_STEPS_DEFAULT = 120;

/** The time allowed for the start, and for each recovery condition once faults have stopped. */
const WAIT_MS_MAX = 45_000;
/** Segments of a few batches that expire within a second, so that the store often writes snapshots and copies jobs. */
const QUEUE_CONFIGS = { [JOB_STORE_CONFIG]: 'true', 'segment.index.bytes': '240', 'retention.ms': '500' };

/** Runs one seed: buses use a cluster's job store under faults, the cluster recovers, and the history is checked. */
export async function simulateJobs(options: ClusterOptions): Promise<ClusterResult> {
  return new JobsSimulation(options).run();
}

class JobsSimulation {
  readonly #sim: Simulator;
  readonly #env: ClusterEnvironment;
  readonly #nodes: readonly ClusterNode[];
  readonly #faultInjector: FaultInjector;
  readonly #violations: string[] = [];
  #workload: StoreWorkload | undefined;
  #nextHostId = 0;

  constructor(private readonly options: ClusterOptions) {
    const sim = (this.#sim = new Simulator(options.seed));
    const ids = sim.random.chance(80) ? [1, 2, 3] : [1, 2, 3, 4];
    const flush = ['os', 'group-commit', 'group-commit', 'interval'][sim.random.below(4)]!;
    const config = { flush, 'log.retention.check.interval.ms': '700' };
    this.#env = { sim, network: createNetwork(sim), ids, voters: 3, brokers: ids, config };
    this.#nodes = ids.map((id) => new ClusterNode(this.#env, id));
    const hosts = (): string[] => this.#workload?.hosts.map(({ name }) => name) ?? [];
    this.#faultInjector = new FaultInjector(this.#env, this.#nodes, hosts, () => this.#healthProblems().length === 0);
  }

  async run(): Promise<ClusterResult> {
    try {
      const workload = await this.#setUp();
      const operator = new Operator(this.#host('operator'), this.#env.brokers);
      for (let step = 0; step < this.options.steps && this.#isPassing(); step++) await this.#step(workload, operator);
      if (this.#isPassing()) await this.#awaitRecovery(workload);
      if (this.#isPassing()) await workload.check();
    } catch (reason) {
      this.#violations.push(`${reason instanceof SimTimeoutError ? 'timed out' : 'failed'}: ${String(reason)}`);
    }
    this.#isPassing();
    for (const host of this.#workload?.hosts ?? []) if (host.alive) host.crash(true);
    for (const node of this.#nodes) node.kill();
    const { hash, steps: events, nowMs: virtualMs, lines, injected } = this.#sim;
    const acknowledged = this.#workload?.acknowledgedCount ?? 0;
    return { violations: this.#violations, hash, events, virtualMs, acknowledged, injected, lines: () => lines };
  }

  async #setUp(): Promise<StoreWorkload> {
    const [sim, nodes] = [this.#sim, this.#nodes];
    for (const node of nodes) node.start();
    await this.#until('the cluster start', () => this.#healthProblems());
    const admin = this.#host('admin');
    const topics = QUEUES.map((queue) => ({ ...queue, replicationFactor: 3, configs: QUEUE_CONFIGS }));
    const outcomes = await sim.settle('the topic creation', admin.client().admin().topics.create(topics), WAIT_MS_MAX);
    for (const { name } of QUEUES) outcomes.value(name);
    admin.crash(true);
    const workload = (this.#workload = new StoreWorkload({ sim, nodes, host: (kind) => this.#host(kind) }));
    await this.#until('the workload setup', () => workload.healthProblems());
    return workload;
  }

  async #step(workload: StoreWorkload, operator: Operator): Promise<void> {
    const { random } = this.#sim;
    const roll = random.below(1000);
    if (roll < 300) workload.sender.enqueue();
    else if (roll < 390) workload.sender.change();
    else if (roll < 440) workload.sender.lookUp();
    else if (roll < 490) this.#faultInjector.injectRandom();
    else if (roll < 510) await this.#interruptLeader(workload);
    else if (roll < 530) await this.#interruptRetention(workload);
    else if (roll < 585) workload.disturbWorkers();
    else if (roll < 600) operator.act(QUEUES);
    else if (roll < 650) await this.#sim.run(random.below(3_000));
    else if (roll < 700) workload.setSender.sendSet();
    else await this.#sim.run(random.below(60));
    workload.monitor.poll();
  }

  /** Stops the leader of a queue while it has uncommitted jobs, leases and outcomes. */
  async #interruptLeader({ sender, setSender, monitor }: StoreWorkload): Promise<void> {
    setSender.sendSet();
    await this.#sim.run(this.#sim.random.below(60));
    sender.enqueue();
    sender.change();
    await this.#sim.run(this.#sim.random.below(8_000) / 1_000);
    const leader = monitor.randomLeader();
    if (leader !== undefined && this.#faultInjector.interrupt(leader))
      this.#sim.recordFault('crash of a busy queue leader', leader.name);
  }

  /** Stops a leader while it may be copying jobs, writing a snapshot or moving the start of its log. */
  async #interruptRetention({ monitor }: StoreWorkload): Promise<void> {
    const leader = await monitor.runIntoRetention(TrackedJobs.name);
    if (leader === undefined) return;
    await this.#sim.run(this.#sim.random.below(20_000) / 1_000);
    if (this.#faultInjector.interrupt(leader)) this.#sim.recordFault('crash during retention', leader.name);
  }

  async #awaitRecovery(workload: StoreWorkload): Promise<void> {
    workload.beginRecovery();
    await this.#until('the last freeze', () => workload.frozenWorkers());
    this.#sim.trace('faults stop');
    this.#faultInjector.clear();
    // A node in a graceful shutdown still looks healthy.
    const stopping = (): string[] =>
      this.#nodes.filter((node) => !node.shouldRun).map(({ name }) => `${name} is stopping`);
    await this.#until('the end of the faults', () => [
      ...stopping(),
      ...this.#healthProblems(),
      ...workload.pendingWork(),
    ]);
    await this.#until('the recovery', () => workload.backlog());
  }

  /** Collects new violations, and returns whether there are none. */
  #isPassing(): boolean {
    const found = [this.#sim, ...this.#nodes].flatMap(({ violations }) => violations.splice(0));
    this.#violations.push(...found, ...(this.#workload?.takeViolations() ?? []));
    return this.#violations.length === 0;
  }

  #healthProblems(): string[] {
    return healthProblems(this.#env, this.#nodes, []);
  }

  async #until(what: string, pending: () => string[] | Promise<string[]>): Promise<void> {
    const untilMs = this.#sim.nowMs + WAIT_MS_MAX;
    for (let left = await pending(); left.length > 0 && this.#isPassing(); left = await pending()) {
      if (this.#sim.nowMs >= untilMs)
        throw new SimTimeoutError(
          `not done within ${WAIT_MS_MAX} virtual ms of ${what}: ${left.slice(0, 4).join('; ')}`,
        );
      await this.#sim.run(100);
    }
  }

  #host(kind: string): SimHost {
    const { sim, network, brokers } = this.#env;
    return new SimHost(sim, network, `${kind}${this.#nextHostId++}`, bootstrapOf(brokers));
  }
}
