import type { Address, Random } from '@trunkline/kernel';
import type { BrokerNode } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import { sameAddress } from './address.js';
import { ManagedConnection, type ManagedConnectionOwner } from './managed-connection.js';
import { Node } from './node.js';

export const CONTROL_CONNECTION = 'control';

/** The known brokers and their connections, plus the bootstrap addresses. */
export class Nodes {
  readonly #known = new Map<number, Node>();
  readonly #bootstrap: readonly Node[];
  #closed: KafkaError | undefined;

  constructor(
    bootstrap: readonly Address[],
    private readonly owner: ManagedConnectionOwner,
  ) {
    this.#bootstrap = bootstrap.map((address, at) => new Node(-1 - at, address));
  }

  get(nodeId: number): Node | undefined {
    return nodeId < 0 ? this.#bootstrap[-1 - nodeId] : this.#known.get(nodeId);
  }

  /** The brokers and the bootstrap addresses. */
  all(): Node[] {
    return [...this.#known.values(), ...this.#bootstrap];
  }

  get brokerCount(): number {
    return this.#known.size;
  }

  /** Whether another broker, or another bootstrap address while no broker is known, shows no sign of failure. */
  hasAlternativeTo(node: Node): boolean {
    const candidates = this.#known.size === 0 ? this.#bootstrap : [...this.#known.values()];
    return candidates.some(
      (other) => other !== node && other.address !== undefined && !other.isSuspect && !other.isFailing,
    );
  }

  /** The broker through which to connect to an unreachable one. Each failed attempt moves on to the next. */
  relayFor(nodeId: number): Address | undefined {
    const node = this.#known.get(nodeId);
    if (node?.address === undefined || !node.reachability.isUnreachable) return undefined;
    const relays = [...this.#known.values()].filter(({ canRelay }) => canRelay);
    return relays[node.failures % relays.length]?.address;
  }

  connection(node: Node, name: string): ManagedConnection {
    const open = node.connections.get(name);
    if (open !== undefined) return open;
    const connection = new ManagedConnection(node, name, this.owner);
    if (this.#closed === undefined) node.connections.set(name, connection);
    else connection.close(this.#closed);
    return connection;
  }

  /**
   * Picks a broker for a request that any can serve. In order of preference: the least busy connected broker, one
   * without recent failures, and the one whose backoff ends first, including bootstrap addresses if `rebootstraps` is
   * set. A suspect broker, and then `avoided`, is picked only if there is no other.
   */
  pickAny(random: Random, rebootstraps: boolean, avoided?: number): Node {
    const listed = [...this.#known.values()].filter(({ address }) => address !== undefined);
    const [known, bootstrap] = [withoutSuspects(listed), withoutSuspects(this.#bootstrap)];
    for (const nodes of [known, bootstrap]) {
      const connected = nodes.filter((node) => {
        const connection = node.connections.get(CONTROL_CONNECTION);
        return node.nodeId !== avoided && connection?.isConnected === true && !connection.isThrottled;
      });
      if (connected.length > 0) return connected.reduce((best, node) => (loadOf(node) < loadOf(best) ? node : best));
    }
    const mayTry = known.filter((node) => !node.isFailing && node.nodeId !== avoided);
    const free = mayTry.filter((node) => node.connections.get(CONTROL_CONNECTION)?.isThrottled !== true);
    if (free.length > 0) return free[random.below(free.length)]!;
    if (mayTry.length > 0) return mayTry[random.below(mayTry.length)]!;
    const avoidedOnly = known.find((node) => !node.isFailing);
    if (avoidedOnly !== undefined && known.length < listed.length) return avoidedOnly;
    const others = rebootstraps || known.length === 0 ? [...known, ...bootstrap] : known;
    const first = others.filter((node) => node.nodeId !== avoided);
    return this.#soonest(first.length > 0 ? first : others, random);
  }

  /** Applies the broker list from metadata. The old address of a moved or removed broker is no longer used. */
  update(brokers: ReadonlyMap<number, BrokerNode>): void {
    for (const [nodeId, { host, port }] of brokers) this.learn(nodeId, { host, port });
    for (const [nodeId, node] of this.#known) if (!brokers.has(nodeId)) this.#leave(nodeId, node);
    if (brokers.size > 0) this.#settleBootstrap();
  }

  /** Forgets every broker's address, so that only the bootstrap addresses are used (KIP-1102). */
  forget(): void {
    const reason = new KafkaError('DISCONNECTED', 'the client is bootstrapping again');
    for (const node of this.#known.values()) {
      node.address = undefined;
      for (const connection of node.connections.values()) connection.reconnect(reason);
    }
  }

  learn(nodeId: number, address: Address): void {
    const node = this.#known.get(nodeId);
    if (node === undefined) {
      this.#known.set(nodeId, new Node(nodeId, address));
      return;
    }
    if (node.address !== undefined && sameAddress(node.address, address)) return;
    const hadMoved = node.address !== undefined;
    node.address = address;
    node.failures = 0;
    node.retryAtMs = 0;
    if (!hadMoved) return;
    const reason = new KafkaError('DISCONNECTED', 'the broker has moved to another address', {
      about: `broker ${nodeId}`,
    });
    for (const connection of node.connections.values()) connection.reconnect(reason);
  }

  closeConnections(name: string, nodeId?: number): void {
    const reason = new KafkaError('DISCONNECTED', `the connection ${name} was closed`);
    for (const node of this.all()) {
      const connection = node.connections.get(name);
      if (connection === undefined || (nodeId !== undefined && node.nodeId !== nodeId)) continue;
      node.connections.delete(name);
      connection.close(reason);
    }
  }

  close(reason: KafkaError): void {
    this.#closed = reason;
    for (const node of this.all()) {
      for (const connection of node.connections.values()) connection.close(reason);
      node.connections.clear();
    }
  }

  /** Removes a broker. Connections with pending requests stay open, because responses may still arrive. */
  #leave(nodeId: number, node: Node): void {
    node.address = undefined;
    for (const [name, connection] of node.connections) {
      if (connection.load > 0) continue;
      node.connections.delete(name);
      connection.close(
        new KafkaError('DISCONNECTED', 'the broker is no longer in the cluster metadata', {
          about: `broker ${nodeId}`,
        }),
      );
    }
    if (node.connections.size === 0) this.#known.delete(nodeId);
  }

  /** Hands a bootstrap connection to the broker with the same address. Other bootstrap connections close once idle. */
  #settleBootstrap(): void {
    for (const seed of this.#bootstrap) {
      const connection = seed.connections.get(CONTROL_CONNECTION);
      if (connection === undefined) continue;
      const owner = [...this.#known.values()].find(
        ({ address }) => address !== undefined && seed.address !== undefined && sameAddress(address, seed.address),
      );
      if (owner !== undefined && !owner.connections.has(CONTROL_CONNECTION)) {
        seed.connections.delete(CONTROL_CONNECTION);
        owner.connections.set(CONTROL_CONNECTION, connection);
        connection.adoptedBy(owner);
      } else if (connection.load === 0) {
        seed.connections.delete(CONTROL_CONNECTION);
        connection.close(new KafkaError('DISCONNECTED', 'the bootstrap connection is no longer needed'));
      }
    }
  }

  #soonest(nodes: readonly Node[], random: Random): Node {
    const soonest = Math.min(...nodes.map(({ retryAtMs }) => retryAtMs));
    const equal = nodes.filter(({ retryAtMs }) => retryAtMs === soonest);
    return equal[random.below(equal.length)]!;
  }
}

/** Keeps the suspects if every other node fails to connect. */
function withoutSuspects(nodes: readonly Node[]): readonly Node[] {
  const trusted = nodes.filter(({ isSuspect }) => !isSuspect);
  return trusted.some(({ isFailing }) => !isFailing) ? trusted : nodes;
}

function loadOf(node: Node): number {
  return node.connections.get(CONTROL_CONNECTION)?.load ?? 0;
}
