import type { Address, Link, Listener, Network, Timer } from '@trunkline/kernel';
import { SimMachine } from './sim-machine.js';
import { type Dropped, SimEnd, type Wires } from './sim-network-link.js';
import type { SimRandom } from './sim-random.js';

export interface SimNetworkOptions {
  readonly random: SimRandom;
  /** Calls `run` after a delay in virtual microseconds. The seed decides the order of simultaneous events. */
  readonly after: (delayUs: number, label: string, run: () => void) => Timer;
  /** The latency of a chunk in virtual microseconds: usually below `usual`, sometimes up to `slow`. */
  readonly latencyUs?: { readonly usual: number; readonly slow: number; readonly slowPercent: number };
}

const LATENCY_US = { usual: 300, slow: 20_000, slowPercent: 2 };
const SPLIT_PERCENT = 20;
/** Linux's first retransmission timeouts for data and for a connection attempt, and their limit. Each retry doubles. */
const RETRANSMIT_US = { data: 200_000, connect: 1_000_000, max: 120_000_000 };

/**
 * Byte streams between machines in virtual time. Within a connection bytes stay in order, but are split and merged at
 * random; connections are not ordered among each other.
 *
 * A test can block routes (bytes are delayed until the route opens), drop their packets (bytes are delayed until the
 * next retransmission after that), break or refuse connections, kill processes, and
 * power off machines. The peers of a powered-off machine notice nothing until they send to it after it has come back.
 */
export class SimNetwork {
  readonly #machines = new Map<string, SimMachine>();
  readonly #listeners = new Map<string, { readonly accept: (link: Link) => void; readonly machine: SimMachine }>();
  /** The machine that last listened on each address. */
  readonly #homes = new Map<string, SimMachine>();
  readonly #blocked = new Set<string>();
  readonly #dropped = new Set<string>();
  #ends: SimEnd[] = [];
  #waiting: (() => void)[] = [];
  #nextPort = 40_000;
  readonly #wires: Wires;

  constructor(private readonly options: SimNetworkOptions) {
    this.#wires = {
      cross: (label, run) => void options.after(this.#latencyUs(), label, run),
      isBlocked: (from, to) => this.#isBlocked(from, to),
      isDropped: (client, server, port) => this.#isDropped(client, server, port),
      retransmit: (attempt, run) => this.#retransmit('data', attempt, run),
      whenPassable: (run) => void this.#waiting.push(run),
      piece: (bytes) => (options.random.chance(SPLIT_PERCENT) ? 1 + options.random.below(bytes) : bytes),
    };
  }

  /** The network as a machine's current process sees it. It stops working when that process ends. */
  of(name: string): Network {
    const machine = this.machine(name);
    const { life } = machine;
    machine.isPowered = true;
    machine.isPaused = false;
    this.#reopen();
    return {
      listen: async (address, accept) => this.#listen(machine, life, address, accept),
      connect: (address, timeoutMs) => this.#connect(machine, life, address, timeoutMs),
    };
  }

  machine(name: string): SimMachine {
    const found = this.#machines.get(name) ?? new SimMachine(name);
    this.#machines.set(name, found);
    return found;
  }

  /** Kills the process. Its operating system resets its connections. */
  kill(name: string): void {
    this.#end(this.machine(name), true);
  }

  /** Powers off the machine without notifying its peers. The next {@link of} powers it on. */
  powerOff(name: string): void {
    this.#end(this.machine(name), false);
  }

  /** Blocks the traffic from one machine to the other until {@link heal}. Block both directions for a partition. */
  block(from: string, to: string): void {
    this.#blocked.add(`${from}>${to}`);
  }

  /**
   * Drops the packets from one machine to the other, or only those to one port, until {@link restore} or {@link heal}.
   * Senders retransmit with exponential backoff, so a connection stays silent for a while after the fault has ended.
   */
  drop(from: string, to: string, port?: number): void {
    this.#dropped.add(routeOf(from, to, port));
  }

  restore(from: string, to: string, port?: number): void {
    this.#dropped.delete(routeOf(from, to, port));
  }

  heal(): void {
    this.#dropped.clear();
    this.#blocked.clear();
    for (const machine of this.#machines.values()) {
      machine.refuses = false;
      machine.isPaused = false;
    }
    this.#reopen();
  }

  unblock(from: string, to: string): void {
    this.#blocked.delete(`${from}>${to}`);
    this.#reopen();
  }

  /** Suspends the process (SIGSTOP) until {@link resume}. It neither sends nor receives. */
  pause(name: string): void {
    this.machine(name).isPaused = true;
  }

  resume(name: string): void {
    this.machine(name).isPaused = false;
    this.#reopen();
  }

  /** Breaks each connection of a machine with the given probability in percent. */
  cut(name: string, percent: number): void {
    this.#ends = this.#ends.filter(({ isClosed }) => !isClosed);
    for (const end of this.#ends) {
      const isOf = end.machine.name === name && end.isAlive && end.peer.isAlive;
      if (isOf && this.options.random.chance(percent)) end.cut();
    }
  }

  #end(machine: SimMachine, wasKilled: boolean): void {
    machine.end(wasKilled);
    for (const [key, listener] of this.#listeners) if (listener.machine === machine) this.#listeners.delete(key);
    this.#ends = this.#ends.filter(({ isClosed }) => !isClosed);
    if (wasKilled) for (const end of this.#ends) if (end.machine === machine) end.cross();
  }

  #listen(machine: SimMachine, life: number, address: Address, accept: (link: Link) => void): Listener {
    const bound = 'port' in address && address.port === 0 ? { ...address, port: this.#nextPort++ } : address;
    const key = keyOf(bound);
    if (machine.life !== life) throw systemError('ENETDOWN', key);
    if (this.#listeners.has(key)) throw systemError('EADDRINUSE', key);
    const listener = { accept, machine };
    this.#listeners.set(key, listener);
    this.#homes.set(key, machine);
    const close = async (): Promise<void> => {
      if (this.#listeners.get(key) === listener) this.#listeners.delete(key);
    };
    return { address: bound, close };
  }

  #connect(machine: SimMachine, life: number, address: Address, timeoutMs: number): Promise<Link> {
    const key = keyOf(address);
    return new Promise((resolve, reject) => {
      let isOver = false;
      const settle = (run: () => void): void => {
        if (isOver || machine.life !== life) return;
        isOver = true;
        timer.cancel();
        run();
      };
      const late = (): void => settle(() => reject(systemError('ETIMEDOUT', key)));
      const timer = this.options.after(timeoutMs * 1000, 'connect timeout', late);
      const port = 'port' in address ? address.port : 0;
      let retries = 0;
      const attempt = (): void => {
        if (isOver || machine.life !== life) return;
        const listener = this.#listeners.get(key);
        const target = this.#homes.get(key);
        if (target !== undefined && this.#isDropped(machine, target, port) !== 'nothing') {
          return this.#retransmit('connect', retries++, attempt);
        }
        if (target !== undefined && (!target.isPowered || this.#isBlocked(machine, target))) {
          this.#waiting.push(() => this.#wires.cross('connect', attempt));
          return;
        }
        if (listener === undefined || listener.machine.refuses) settle(() => reject(systemError('ECONNREFUSED', key)));
        else settle(() => resolve(this.#link(machine, listener, key, port)));
      };
      this.#wires.cross('connect', attempt);
    });
  }

  #link(
    machine: SimMachine,
    listener: { accept: (link: Link) => void; machine: SimMachine },
    key: string,
    port: number,
  ): Link {
    const name = `${machine.name}:${this.#nextPort++}`;
    const client = new SimEnd(key, machine, machine.life, this.#wires, port);
    const server = new SimEnd(name, listener.machine, listener.machine.life, this.#wires);
    client.join(server);
    server.join(client);
    this.#ends.push(client, server);
    listener.accept(server);
    return client;
  }

  #isBlocked(from: SimMachine, to: SimMachine): boolean {
    return from.isPaused || to.isPaused || this.#blocked.has(`${from.name}>${to.name}`);
  }

  #isDropped(client: SimMachine, server: SimMachine, port: number): Dropped {
    if (this.#dropped.size === 0) return 'nothing';
    const toServer = [undefined, port].some((each) => this.#dropped.has(routeOf(client.name, server.name, each)));
    const toClient = this.#dropped.has(routeOf(server.name, client.name));
    if (toServer) return toClient ? 'both' : 'to-server';
    return toClient ? 'to-client' : 'nothing';
  }

  #retransmit(kind: 'data' | 'connect', attempt: number, run: () => void): void {
    this.options.after(Math.min(RETRANSMIT_US[kind] * 2 ** attempt, RETRANSMIT_US.max), 'retransmission', run);
  }

  /** Retries everything that waited for a route. */
  #reopen(): void {
    for (const run of this.#waiting.splice(0)) run();
  }

  #latencyUs(): number {
    const { usual, slow, slowPercent } = this.options.latencyUs ?? LATENCY_US;
    const { random } = this.options;
    return random.below(random.chance(slowPercent) ? slow : usual);
  }
}

function routeOf(from: string, to: string, port?: number): string {
  return `${from}>${to}:${port ?? '*'}`;
}

function keyOf(address: Address): string {
  return 'path' in address ? address.path : `${address.host}:${address.port}`;
}

function systemError(code: string, where: string): Error {
  return Object.assign(new Error(`${code} ${where}`), { code });
}
