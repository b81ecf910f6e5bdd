import type { SimNetwork } from '@trunkline/test-support';
import type { SimNode } from '../broker/node.js';
import { Lifetime, type Simulator } from '../simulator.js';
import { BROKER, type SimHost } from './host.js';

const STOP_MS_MAX = 120_000;
/** The longest time for which a route is blocked. */
const BLOCKED_MS_MAX = 6_000;

export type StopMode = 'crash' | 'kill' | 'stop';

/** Injects network faults and broker restarts. */
export class FaultInjector {
  readonly violations: string[] = [];
  readonly #faultLifetime = new Lifetime();

  constructor(
    private readonly sim: Simulator,
    private readonly network: SimNetwork,
    private readonly node: SimNode,
    private readonly hosts: () => readonly SimHost[],
  ) {}

  async injectRandom(): Promise<void> {
    const { random } = this.sim;
    const roll = random.below(100);
    if (roll < 12) return this.restart(roll < 6 ? 'crash' : roll < 9 ? 'kill' : 'stop');
    if (roll < 50) return this.#cut();
    if (roll < 85) return this.#block();
    this.#refuse();
  }

  /** Stops the broker, leaves it down for a while, and starts it on what is left of its disk. */
  async restart(mode: StopMode): Promise<void> {
    const { random } = this.sim;
    await this.#stop(mode);
    await this.sim.run(random.below(random.chance(20) ? 4_000 : 200));
    while (random.chance(15)) {
      // The power fails again during the start.
      void this.#start();
      await this.sim.run(random.below(60));
      this.network.powerOff(BROKER);
      this.node.crash();
    }
    await this.sim.settle('the broker start', this.#start(), STOP_MS_MAX);
  }

  /** Ends all faults. */
  async clear(): Promise<void> {
    this.#faultLifetime.end();
    this.network.heal();
    if (!this.node.up) await this.#start();
  }

  async #stop(mode: StopMode): Promise<void> {
    if (mode === 'stop') {
      const stopping = this.node.stop().catch((reason: unknown) => {
        this.violations.push(`the broker failed to shut down gracefully: ${String(reason)}`);
        this.node.kill();
      });
      await this.sim.settle('the broker shutdown', stopping, STOP_MS_MAX);
      this.network.kill(BROKER);
    } else if (mode === 'kill') {
      this.network.kill(BROKER);
      this.node.kill();
    } else {
      this.network.powerOff(BROKER);
      this.node.crash();
    }
  }

  async #start(): Promise<void> {
    await this.node
      .start()
      .catch((reason: unknown) => void this.violations.push(`the broker failed to start: ${String(reason)}`));
  }

  #cut(): void {
    const name = this.#pickMachine();
    this.sim.trace(`connections of ${name} are reset`);
    this.network.cut(name, 30 + this.sim.random.below(71));
  }

  #block(): void {
    const { random } = this.sim;
    const name = this.#pickMachine();
    if (name === BROKER) return;
    const which = random.below(3);
    const routes: [string, string][] = [];
    if (which !== 1) routes.push([name, BROKER]);
    if (which !== 0) routes.push([BROKER, name]);
    const drops = random.chance(50);
    this.sim.trace(`${drops ? 'dropped' : 'blocked'}: ${routes.map(([from, to]) => `${from}>${to}`).join(' ')}`);
    for (const [from, to] of routes) this.network[drops ? 'drop' : 'block'](from, to);
    this.sim.schedule(random.below(BLOCKED_MS_MAX) * 1000, 'unblock', this.#faultLifetime, () => {
      for (const [from, to] of routes) this.network[drops ? 'restore' : 'unblock'](from, to);
    });
  }

  #refuse(): void {
    const { random } = this.sim;
    this.sim.trace('connections are refused');
    this.network.machine(BROKER).refuses = true;
    this.sim.schedule(random.below(2_000_000), 'connections are accepted again', this.#faultLifetime, () => {
      this.network.machine(BROKER).refuses = false;
    });
  }

  #pickMachine(): string {
    const hosts = this.hosts().filter(({ alive }) => alive);
    return hosts[this.sim.random.below(hosts.length + 1)]?.name ?? BROKER;
  }
}
