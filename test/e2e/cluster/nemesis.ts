import type { Uuid } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import type { RandomInt } from './random.js';
import type { Nodes } from './nodes.js';
import { newClient } from './recorder.js';

/** The faults that can be injected. Each one is repaired before its promise resolves. */
export type FaultName =
  | 'kill'
  | 'kill-two'
  | 'pause'
  | 'stop'
  | 'roll'
  | 'wipe'
  | 'crowded'
  | 'full'
  | 'slow'
  | 'half-open'
  | 'isolate'
  | 'cut';

const NEEDS_PROXY: ReadonlySet<FaultName> = new Set(['slow', 'half-open', 'isolate', 'cut']);
const NEEDS_VOLUME: ReadonlySet<FaultName> = new Set(['crowded', 'full']);
/** Less than the broker's disk reserve, so it rejects produce requests. The broker checks free space every 5 s. */
const CROWDED_BYTES = 32 * 1024 * 1024;
const CROWDED_MS = 6_000;
const DOWN_MS = { min: 500, max: 5_000 };
const MAX_DELAY_MS = 150;
const VOTER_TIMEOUT_MS = 60_000;

/** Injects faults into a cluster one at a time, as chosen by a seeded generator. */
export class Nemesis {
  /** How often each fault was injected. */
  readonly injected = new Map<FaultName, number>();
  readonly #possible: readonly FaultName[];

  constructor(
    private readonly nodes: Nodes,
    private readonly random: RandomInt,
    requested: readonly FaultName[],
  ) {
    this.#possible = requested.filter((fault) => {
      if (fault === 'wipe') return nodes.wipe !== undefined;
      if (NEEDS_VOLUME.has(fault)) return nodes.volume !== undefined;
      return nodes.proxy !== undefined || !NEEDS_PROXY.has(fault);
    });
  }

  /** Injects one random fault and repairs it. */
  async injectFault(): Promise<void> {
    const fault = this.#possible[this.random(this.#possible.length)]!;
    const [first, second] = this.#pickTwoNodes();
    await this.#inject(fault, first, second);
    this.injected.set(fault, (this.injected.get(fault) ?? 0) + 1);
  }

  async #inject(fault: FaultName, first: number, second: number): Promise<void> {
    const { nodes } = this;
    switch (fault) {
      case 'kill':
        await nodes.kill(first);
        await this.#waitWhileFaulty();
        return nodes.start(first);
      case 'kill-two':
        await Promise.all([nodes.kill(first), nodes.kill(second)]);
        await this.#waitWhileFaulty();
        await Promise.all([nodes.start(first), nodes.start(second)]);
        return;
      case 'pause':
        nodes.pause(first);
        await this.#waitWhileFaulty();
        return nodes.resume(first);
      case 'stop':
        await nodes.stop(first);
        return nodes.start(first);
      case 'roll':
        for (const id of nodes.ids) {
          await nodes.stop(id);
          await nodes.start(id);
        }
        return;
      case 'wipe': {
        const directoryId = await nodes.wipe!(first);
        await this.#waitWhileFaulty();
        await nodes.start(first);
        return this.#waitUntilVoter(first, directoryId);
      }
      case 'crowded':
        nodes.volume!(first).fill(CROWDED_BYTES);
        await sleep(CROWDED_MS);
        return nodes.volume!(first).freeSpace();
      case 'full':
        // Repair it as an operator would: free disk space and restart the node.
        nodes.volume!(first).fill(0);
        await this.#waitWhileFaulty();
        nodes.volume!(first).freeSpace();
        await nodes.stop(first);
        return nodes.start(first);
      default:
        return this.#injectNetworkFault(fault, first, second);
    }
  }

  /**
   * Waits until the wiped node's new directory has replaced the old one in the voter set. Wiping another node before
   * that would permanently lose two of three voters, and the quorum is not designed to recover from that.
   */
  async #waitUntilVoter(id: number, directoryId: Uuid): Promise<void> {
    const client = newClient(this.nodes.bootstrap, 'nemesis');
    const isVoter = async (): Promise<boolean> => {
      const { voters } = await client.admin().cluster.describeQuorum();
      return voters.some((voter) => voter.nodeId === id && voter.directoryId === directoryId);
    };
    await until(`node ${id} is a voter with its new directory`, isVoter, VOTER_TIMEOUT_MS).finally(() =>
      client.close(),
    );
  }

  /** Injects a network fault. A node's outgoing connections are controlled at the other nodes' proxies. */
  async #injectNetworkFault(fault: FaultName, first: number, second: number): Promise<void> {
    const { nodes, random } = this;
    const proxy = nodes.proxy!;
    const hold = { kind: 'hold' } as const;
    const pass = { kind: 'pass' } as const;
    const slow = { kind: 'pass', delayMs: 1 + random(MAX_DELAY_MS) } as const;
    if (fault === 'cut') return proxy(first).cut(random(2) === 0 ? 'client' : second);
    if (fault === 'slow') proxy(first).set(second, { to: slow, back: slow });
    if (fault === 'half-open')
      proxy(first).set(second, random(2) === 0 ? { to: hold, back: pass } : { to: pass, back: hold });
    if (fault === 'isolate') {
      for (const other of nodes.ids.filter((id) => id !== first)) {
        proxy(first).set(other, { to: hold, back: hold });
        proxy(other).set(first, { to: hold, back: hold });
      }
    }
    await this.#waitWhileFaulty();
    for (const id of nodes.ids) proxy(id).heal();
  }

  #pickTwoNodes(): [number, number] {
    const { ids } = this.nodes;
    const first = this.random(ids.length);
    return [ids[first]!, ids[(first + 1 + this.random(ids.length - 1)) % ids.length]!];
  }

  #waitWhileFaulty(): Promise<void> {
    return sleep(DOWN_MS.min + this.random(DOWN_MS.max - DOWN_MS.min));
  }
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
