import type { NodeId } from '@trunkline/kernel';
import type { Peer, RaftRequest, RaftResponse, RaftTransport, Unanswered } from '@trunkline/broker-raft';
import type { Lifetime, Simulator } from '../simulator.js';
import type { RaftSimNode } from './node.js';

/** The latency, loss and duplication of messages. */
export interface NetworkConditions {
  readonly delayUsMax: number;
  readonly lossPercent: number;
  readonly duplicatePercent: number;
}

const DUPLICATE_US_MAX = 3_000_000;
const NORMAL: NetworkConditions = { delayUsMax: 2000, lossPercent: 0, duplicatePercent: 4 };

/**
 * The network between Raft nodes. Messages are delayed, lost or duplicated, and routes are cut in one direction or
 * both.
 */
export class RaftNetwork {
  conditions: NetworkConditions = NORMAL;
  readonly nodes = new Map<number, RaftSimNode>();
  /** Hooks for the invariant checks. */
  onRequest: (from: RaftSimNode, request: RaftRequest) => void = () => {};
  onResponse: (by: RaftSimNode, request: RaftRequest, response: RaftResponse) => void = () => {};
  readonly #cut = new Set<string>();
  /** By node, the callbacks that reset its pending requests when its process exits. */
  readonly #waiting = new Map<number, Set<() => void>>();

  constructor(private readonly sim: Simulator) {}

  cut(from: number, to: number): void {
    this.#cut.add(`${from} ${to}`);
  }

  heal(): void {
    this.#cut.clear();
    this.conditions = NORMAL;
  }

  /** Resets the connections of a node whose process has exited, unless its machine went silent too. */
  ended(id: number, isSilent: boolean): void {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (!isSilent) for (const reset of waiting ?? []) reset();
  }

  transportOf(from: RaftSimNode, lifetime: Lifetime): RaftTransport {
    return { send: (to, request) => this.#send(from, lifetime, to, request) };
  }

  #send(from: RaftSimNode, lifetime: Lifetime, { id }: Peer, request: RaftRequest): Promise<RaftResponse | Unanswered> {
    this.onRequest(from, request);
    const { random } = this.sim;
    return new Promise((resolve) => {
      const reply = (what: string, response: RaftResponse | Unanswered): void => {
        if (this.#isLost(id, from.id)) return;
        this.#later(`${id}>${from.id} ${what}`, lifetime, () => from.whenRunning(() => resolve(response)));
      };
      const arrive = (waitUs: number): void => {
        if (this.#isLost(from.id, id)) return;
        this.#later(`${from.id}>${id} ${request.api}`, lifetime, () => this.#arrived(id, request, reply), waitUs);
      };
      arrive(0);
      // A duplicate from a connection that was presumed dead can arrive much later, in another epoch.
      if (random.chance(this.conditions.duplicatePercent)) arrive(random.below(DUPLICATE_US_MAX));
    });
  }

  #arrived(id: NodeId, request: RaftRequest, reply: (what: string, response: RaftResponse | Unanswered) => void): void {
    const target = this.nodes.get(id);
    if (target === undefined || !target.isUp) {
      if (target?.isSilent !== true) reply('refused', { api: 'unanswered', refused: true });
      return;
    }
    const reset = (): void => reply('reset', { api: 'unanswered', refused: false });
    const waiting = this.#waiting.get(id) ?? new Set();
    this.#waiting.set(id, waiting.add(reset));
    target.handle(request, (response) => {
      waiting.delete(reset);
      this.onResponse(target, request, response);
      reply(request.api, response);
    });
  }

  #isLost(from: number, to: number): boolean {
    return this.#cut.has(`${from} ${to}`) || this.sim.random.chance(this.conditions.lossPercent);
  }

  #later(label: string, lifetime: Lifetime, run: () => void, waitUs = 0): void {
    this.sim.schedule(20 + waitUs + this.sim.random.below(this.conditions.delayUsMax), label, lifetime, run);
  }
}
