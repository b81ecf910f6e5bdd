import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '@trunkline/test-support';
import type { Network } from '../cluster/network/network.js';
import type { RandomInt } from '../cluster/random.js';
import { newClient } from '../cluster/recorder.js';
import type { NodeProcesses } from '../node-processes.js';
import { damageCopies } from './damage.js';
import type { Journal } from './journal.js';
import { type MockVolume, SURVIVALS, cutPower } from './mock-volume.js';

/** Node ids start at 1. */
export interface Servers extends NodeProcesses {
  readonly ids: readonly number[];
  readonly network: Network;
  start(id: number): Promise<void>;
}

/** Each fault gets the nodes in a random order. All nodes are running again when it resolves. */
export type Faults = Readonly<Record<string, (nodes: readonly number[]) => Promise<void>>>;

/** Faults of servers whose data is on mock volumes. */
export class MixedFaults {
  readonly #startedMs = performance.now();

  constructor(
    private readonly servers: Servers,
    private readonly volumes: readonly MockVolume[],
    private readonly journal: Journal,
    private readonly random: RandomInt,
  ) {}

  /** The faults that suit any number of nodes. */
  general(): Faults {
    const { servers } = this;
    return {
      'power cut': async (nodes) => {
        await this.#cut(nodes);
        await this.#start(nodes);
      },
      'second power cut during the recovery': async (nodes) => {
        await this.#cut(nodes);
        const starting = Promise.allSettled([this.#start(nodes)]);
        await this.#wait(3_000);
        await this.#cut(nodes);
        await this.#start(nodes);
        await starting;
      },
      kill: async ([node]) => {
        await servers.kill(node!);
        this.#noteLog(node!);
        await this.#wait(5_000);
        await servers.start(node!);
      },
      pause: async ([node]) => {
        servers.pause(node!);
        await this.#wait(15_000);
        servers.resume(node!);
      },
      'total packet loss': async ([node]) => {
        const others = [...servers.ids.filter((id) => id !== node), 'client' as const];
        servers.network.drop([{ to: node! }, ...others.map((to) => ({ to, from: node! }))]);
        await this.#wait(15_000);
        servers.network.heal();
      },
      'power cut during partial packet loss': async (nodes) => {
        servers.network.drop([...nodes, 'client' as const].map((to) => ({ to, percent: 5 + this.random(20) })));
        await this.#wait(10_000);
        await this.#cut(nodes);
        servers.network.heal();
        await this.#start(nodes);
      },
    };
  }

  /** The further faults of three brokers. */
  ofCluster(bootstrap: string): Faults {
    const { servers, journal } = this;
    const damageAfter = (stop: (nodes: readonly number[]) => Promise<unknown>) => async (nodes: readonly number[]) => {
      await this.#waitUntilInSync(bootstrap);
      await stop(nodes);
      const damaged = nodes[this.random(nodes.length)]!;
      const done = damageCopies(servers.dataDir(damaged), join(servers.dir, `saved-${damaged}`), this.random);
      for (const line of done) journal.note(`damaged on node ${damaged}: ${line}`);
      await Promise.all(nodes.map((node) => this.#wait(8_000).then(() => servers.start(node))));
      await journal.waitForProgress();
      await this.#waitUntilInSync(bootstrap);
    };
    return {
      'damaged copies after a power cut': damageAfter((nodes) => this.#cut(nodes)),
      'damaged copies after a clean stop': damageAfter((nodes) =>
        Promise.all(nodes.map((node) => servers.stop(node).then(() => this.#noteLog(node)))),
      ),
      'power cut of one or two nodes': async (nodes) => {
        const some = nodes.slice(1 + this.random(2));
        await this.#cut(some);
        await this.#wait(5_000);
        await this.#start(some);
      },
      'power cut from which only two nodes return': async (nodes) => {
        await this.#waitUntilInSync(bootstrap);
        await this.#cut(nodes);
        await this.#start(nodes.slice(1));
        await journal.waitForProgress();
        await servers.start(nodes[0]!);
      },
      'power cut while a node is paused': async (nodes) => {
        servers.pause(nodes[0]!);
        await this.#wait(15_000);
        await this.#cut(nodes);
        await this.#start(nodes);
      },
    };
  }

  async #cut(nodes: readonly number[]): Promise<void> {
    const volumes = nodes.map((node) => this.volumes[node - 1]!);
    const kill = () => Promise.all(nodes.map((node) => this.servers.kill(node)));
    await cutPower(volumes, kill, () => SURVIVALS[this.random(SURVIVALS.length)]!);
    for (const node of nodes) this.#noteLog(node);
  }

  async #start(nodes: readonly number[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.servers.start(node)));
  }

  /** Keeps the output of a process that has exited. */
  #noteLog(node: number): void {
    this.journal.note(`output of node ${node}:\n${this.servers.log(node, 2_000)}`);
  }

  #wait(maxMs: number): Promise<void> {
    return sleep(this.random(maxMs));
  }

  /** Damage is injected only after this, so that no partition has two incomplete copies. */
  async #waitUntilInSync(bootstrap: string): Promise<void> {
    const client = newClient(bootstrap, 'mixed-faults');
    const isInSync = async (): Promise<true> => {
      await sleep(500);
      const { topics } = client.admin();
      const names = (await topics.list({ includeInternal: true })).map(({ name }) => name);
      const described = await topics.describe(names);
      const behind = names.flatMap((name) =>
        described
          .value(name)
          .partitions.flatMap(({ isr, replicas }, index) => (isr.length < replicas.length ? [`${name}-${index}`] : [])),
      );
      if (behind.length === 0) return true;
      if (behind.length === 1) this.#noteCopies(behind[0]!);
      throw new Error(`not in sync: ${behind.join(', ')}`);
    };
    // A new copy of the compacted topic syncs a segment for every 1.5 s that the run has lasted.
    const limitMs = Math.round(120_000 + (performance.now() - this.#startedMs) / 20);
    await until('every replica is in sync', isInSync, limitMs).finally(() => client.close());
  }

  /** These notes tell a slow copy from a stuck one. */
  #noteCopies(partition: string): void {
    const copies = this.servers.ids.map((node) => {
      const segments = readdirSync(join(this.servers.dataDir(node), partition)).filter((file) => file.endsWith('.log'));
      return `${segments.length} segments up to ${segments.toSorted().at(-1)}`;
    });
    this.journal.note(`copies of ${partition}: ${copies.join('; ')}`);
  }
}
