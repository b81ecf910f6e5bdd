import { Lifetime } from '../simulator.js';
import { hasTransactions } from '../transactions/environment.js';
import { type ClusterNode, type ClusterEnvironment, PORTS } from './node.js';

const DOWN_MS_MAX = 4_000;
const CUT_MS_MAX = 4_000;
/** The share of cuts that drop packets instead of holding them back. */
const DROP_PERCENT = 60;
const PAUSE_MS_MAX = 2_500;
const SLOW_MS_MAX = 3_000;
/** A slow route is simulated by blocking it briefly, up to this many times. */
const STUTTERS = 12;
const STUTTER_MS_MAX = 250;
const FAULTY_PATHS: readonly RegExp[] = [
  /\.log$/,
  /__cluster_metadata/,
  /__consumer_offsets/,
  /data\/t\d+-\d\/.*\.log$/,
];
const FAULTY_TRANSACTION_PATHS: readonly RegExp[] = [/__transaction_state/, /data\/table-/, /\.txnindex/];

/** Injects faults into a cluster. Faults are combined only as far as the durability guarantees allow. */
export class FaultInjector {
  readonly #faultLifetime = new Lifetime();
  #isStopped = false;
  readonly #isStopping = new Set<ClusterNode>();

  /** The node that has lost data which other nodes still have. */
  #nodeWithDataLoss: ClusterNode | undefined;

  constructor(
    private readonly env: ClusterEnvironment,
    private readonly nodes: readonly ClusterNode[],
    private readonly hosts: () => readonly string[],
    /** Whether every replica is in sync. Only then may a node lose its data. */
    private readonly isHealthy: () => boolean,
  ) {}

  injectRandom(): void {
    const { random } = this.env.sim;
    const node = this.nodes[random.below(this.nodes.length)]!;
    const roll = random.below(100);
    if (roll < 14) this.#stopAbruptly(node, () => node.kill());
    else if (roll < 22) this.#crash(node);
    else if (roll < 30) this.#stop(node);
    else if (roll < 33) this.#wipe(node);
    else if (roll < 36) this.#stopAll();
    else if (roll < 40) this.#flipBit(node);
    else if (roll < 52) this.#suspend(node);
    else if (roll < 67) this.#cutOff(node);
    else if (roll < 72) this.#blockPort(node);
    else if (roll < 80) this.#cutFromHost(node);
    else if (roll < 86) this.#stutter(node);
    else if (roll < 92) this.#slowDisk(node);
    else if (roll < 95) this.#failDisk(node);
    else this.#resetConnections(node);
  }

  /** Cuts a node's power or, if durability does not allow that, kills it. Returns false if it allows neither. */
  interrupt(node: ClusterNode): boolean {
    const { lifetime } = node;
    this.#crash(node);
    this.#stopAbruptly(node, () => node.kill());
    return !lifetime.alive;
  }

  /** Ends all faults. Afterwards every node is running or about to start. */
  clear(): void {
    const { sim, network } = this.env;
    this.#isStopped = true;
    this.#faultLifetime.end();
    network.heal();
    for (const node of this.nodes) {
      sim.resume(node.lifetime);
      node.isSlow = false;
      if (node.hasDiskFault) node.kill();
      node.clearDiskFaults();
      if (!node.shouldRun && !this.#isStopping.has(node)) node.start();
    }
  }

  /** Whether every replica is complete. A failing disk may have lost data that has not been noticed yet. */
  get #areReplicasComplete(): boolean {
    return this.isHealthy() && this.nodes.every(({ hasDiskFault }) => !hasDiskFault);
  }

  #stopAbruptly(node: ClusterNode, stopNode: () => void): void {
    if (!node.shouldRun || !this.#mayStopAbruptly(node)) return;
    stopNode();
    this.#restartLater(node);
  }

  /**
   * After one node has lost data, no other may stop abruptly until all replicas are in sync again. The controller
   * treats an unclean shutdown as a possible loss too, and then elects the last known leader (KIP-966). If that leader
   * is the node that lost data, durability is not guaranteed.
   */
  #mayStopAbruptly(node: ClusterNode): boolean {
    if (this.#nodeWithDataLoss !== undefined && this.#areReplicasComplete) this.#nodeWithDataLoss = undefined;
    return this.#nodeWithDataLoss === undefined || this.#nodeWithDataLoss === node;
  }

  /** Restarts a node after a delay. The delay is often shorter than the broker's session. */
  #restartLater(node: ClusterNode): void {
    const { sim } = this.env;
    const downMs = sim.random.below(sim.random.chance(50) ? 300 : DOWN_MS_MAX);
    sim.schedule(downMs * 1000, 'node restart', this.#faultLifetime, () => {
      node.clearDiskFaults();
      if (!node.shouldRun) node.start();
    });
  }

  /** Without fsync, only one machine may lose power. The next may follow once all replicas are complete again. */
  #crash(node: ClusterNode): void {
    if (!this.#isSynced && !this.#areReplicasComplete) return;
    this.#stopAbruptly(node, () => {
      node.crash();
      if (!this.#isSynced) this.#nodeWithDataLoss = node;
    });
  }

  get #isSynced(): boolean {
    return this.env.config['flush'] === 'group-commit';
  }

  #stopAll(): void {
    for (const node of this.nodes) this.#stopAbruptly(node, () => (this.#isSynced ? node.crash() : node.kill()));
  }

  #stop(node: ClusterNode): void {
    if (!node.shouldRun || this.#isStopping.has(node)) return;
    // A partition that does not sync does not wait for a stopped node, which may have the only copy of the lost data.
    if (!this.#isSynced && !this.#mayStopAbruptly(node)) return;
    this.#isStopping.add(node);
    const { lifetime } = node;
    const onStopped = (): void => {
      if (!this.#isStopping.delete(node) || node.shouldRun) return;
      if (this.#isStopped) node.start();
      else this.#restartLater(node);
    };
    void node.stop().then(onStopped);
    void lifetime.ended.then(onStopped);
  }

  /** Replaces a node's disk with an empty one. A sole voter is exempt, because it has the only copy of the metadata. */
  #wipe(node: ClusterNode): void {
    if (!node.shouldRun || !this.#areReplicasComplete || (this.env.voters === 1 && node.id === 1)) return;
    this.#stopAbruptly(node, () => {
      node.crash();
      node.wipe();
      this.#nodeWithDataLoss = node;
    });
  }

  /** Flips a bit in a node's log. The other replicas still have every acknowledged record. */
  #flipBit(node: ClusterNode): void {
    if (!node.shouldRun || !this.#areReplicasComplete) return;
    this.#stopAbruptly(node, () => {
      node.kill();
      node.flipBit();
      this.#nodeWithDataLoss = node;
    });
  }

  #suspend(node: ClusterNode): void {
    const { sim, network } = this.env;
    const { lifetime } = node;
    sim.trace(`${node.name} is suspended`);
    sim.suspend(lifetime);
    network.pause(node.name);
    this.#later(PAUSE_MS_MAX, () => {
      sim.resume(lifetime);
      if (node.lifetime === lifetime) network.resume(node.name);
    });
  }

  /** Blocks the routes between a node and one or all of the others, in one direction or both. */
  #cutOff(node: ClusterNode): void {
    const { random } = this.env.sim;
    const others = this.nodes.filter((other) => other !== node).map(({ name }) => name);
    const from = random.chance(50) ? others : [others[random.below(others.length)]!];
    this.#block(node.name, from, CUT_MS_MAX, random.chance(DROP_PERCENT));
  }

  /** Drops the other nodes' packets to a node's port. Its own connections to them keep working. */
  #blockPort(node: ClusterNode): void {
    const { sim, network } = this.env;
    const others = this.nodes.filter((other) => other !== node).map(({ name }) => name);
    sim.trace(`the port of ${node.name} is blocked`);
    for (const other of others) network.drop(other, node.name, PORTS.broker);
    this.#later(CUT_MS_MAX, () => {
      for (const other of others) network.restore(other, node.name, PORTS.broker);
    });
  }

  #cutFromHost(node: ClusterNode): void {
    const hosts = this.hosts();
    const host = hosts[this.env.sim.random.below(hosts.length)];
    if (host !== undefined) this.#block(node.name, [host], CUT_MS_MAX, this.env.sim.random.chance(DROP_PERCENT));
  }

  #stutter(node: ClusterNode): void {
    const { random } = this.env.sim;
    const others = this.nodes.filter((other) => other !== node).map(({ name }) => name);
    const repeat = (left: number): void => {
      if (left === 0 || this.#isStopped) return;
      this.#block(node.name, others, STUTTER_MS_MAX, false);
      this.#later(2 * STUTTER_MS_MAX, () => repeat(left - 1));
    };
    repeat(1 + random.below(STUTTERS));
  }

  /** With `drops`, connections resume only at their next retransmission. */
  #block(name: string, others: readonly string[], msMax: number, drops: boolean): void {
    const { sim, network } = this.env;
    const which = sim.random.below(4);
    const routes: [string, string][] = [];
    for (const other of others) {
      if (which !== 1) routes.push([name, other]);
      if (which !== 0) routes.push([other, name]);
    }
    sim.trace(`${drops ? 'dropped' : 'blocked'}: ${routes.map((route) => route.join('>')).join(' ')}`);
    for (const [from, to] of routes) network[drops ? 'drop' : 'block'](from, to);
    this.#later(msMax, () => {
      for (const [from, to] of routes) network[drops ? 'restore' : 'unblock'](from, to);
    });
  }

  #slowDisk(node: ClusterNode): void {
    this.env.sim.trace(`the disk of ${node.name} is slow`);
    node.isSlow = true;
    this.#later(SLOW_MS_MAX, () => (node.isSlow = false));
  }

  /**
   * Makes a write or a sync fail. The broker takes such a disk offline, so only one node may have this fault at a time.
   */
  #failDisk(node: ClusterNode): void {
    const { sim } = this.env;
    if (!node.shouldRun || !this.#areReplicasComplete) return;
    const act = sim.random.chance(50) ? 'sync' : 'write';
    const paths = [...FAULTY_PATHS, ...(hasTransactions('cluster', sim.seed) ? FAULTY_TRANSACTION_PATHS : [])];
    const path = paths[sim.random.below(paths.length)]!;
    sim.trace(`a ${act} of ${path} fails at ${node.name}`);
    node.hasDiskFault = true;
    this.#nodeWithDataLoss = node;
    if (sim.random.chance(30)) void this.#fillDisk(node);
    else node.disk.fail(act, path, act === 'sync' ? 'EIO' : 'ENOSPC');
    sim.schedule(sim.random.below(DOWN_MS_MAX) * 1000, 'disk repair', this.#faultLifetime, () => {
      if (node.hasDiskFault) this.#stopAbruptly(node, () => node.kill());
    });
  }

  /** Leaves almost no free space on a node's disk. */
  async #fillDisk({ disk, name }: ClusterNode): Promise<void> {
    const { sim } = this.env;
    sim.trace(`the disk of ${name} is full`);
    disk.capacityBytes = 2 ** 40;
    const { freeBytes } = await disk.space();
    disk.capacityBytes -= freeBytes - sim.random.below(4096);
  }

  #resetConnections(node: ClusterNode): void {
    const { sim, network } = this.env;
    sim.trace(`connections of ${node.name} are reset`);
    if (!network.machine(node.name).isPaused) network.cut(node.name, 30 + sim.random.below(71));
  }

  #later(msMax: number, run: () => unknown): void {
    const { sim } = this.env;
    sim.schedule(sim.random.below(msMax) * 1000, 'fault timer', this.#faultLifetime, () => void run());
  }
}
