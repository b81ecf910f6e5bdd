import { IN_PROCESS_HOST, inProcessLinks } from '@trunkline/broker';
import type { Address, Link, Listener, Network } from '@trunkline/kernel';
import { ClusterLink, NodeNetwork, nodeClock } from '@trunkline/platform';
import { isolatedImmediate } from '../isolated-immediate.js';

type Accept = (link: Link) => void;

interface Listening {
  readonly node: string;
  readonly accept: Accept;
  /** The socket for external clients. */
  readonly socket: Listener | undefined;
}

/** The name for a link's end that belongs to no node. */
const EXTERNAL = '';

/**
 * The network of an in-process cluster. Nodes connect to each other over in-process links, at addresses without a
 * socket. Clients connect through a socket, or through a link if they are in this process.
 *
 * A partition between two nodes holds back their traffic in both directions until it is healed. Killing a node closes
 * its links and listeners.
 *
 * The nodes' own listener, `NODES`, lets a partition separate nodes but not clients, and voters need no free ports in
 * advance. A crashed node's port refuses connections, because some clients try the next broker only then.
 */
export class ClusterNetwork {
  readonly #sockets = new NodeNetwork();
  /** The current listeners, by address. */
  readonly #listening = new Map<string, Listening>();
  /** The bound address for each node and requested address. It is reused after a restart. */
  readonly #bound = new Map<string, Address>();
  /** The socket addresses of all nodes, running or not. */
  readonly #ownAddresses = new Set<string>();
  readonly #partitions = new Set<string>();
  readonly #links = new Set<ClusterLink>();

  /** The network as a node sees it. */
  of(node: string): Network {
    return {
      listen: async (address, accept) => this.#listen(node, address, accept),
      connect: (address, timeoutMs) => this.#connect(node, address, timeoutMs),
    };
  }

  /** The network as a client in this process sees it. */
  readonly clients: Network = {
    listen: (address) => this.#sockets.listen(address, (link) => link.destroy()),
    connect: (address, timeoutMs) =>
      this.#ownAddresses.has(keyOf(address))
        ? this.#connect(EXTERNAL, address, timeoutMs)
        : this.#sockets.connect(address, timeoutMs),
  };

  /** Closes a node's links and listeners. Resolves when its ports are free. */
  async kill(node: string): Promise<void> {
    const ended = [...this.#listening.entries()].filter(([, listening]) => listening.node === node);
    for (const [key] of ended) this.#listening.delete(key);
    for (const link of this.#links) {
      if (link.from !== node) continue;
      this.#links.delete(link);
      link.die();
    }
    await Promise.all(ended.map(async ([, { socket }]) => await socket?.close()));
  }

  /** Blocks the traffic between two nodes in both directions, until {@link heal}. */
  partition(one: string, other: string): void {
    this.#partitions.add(pairOf(one, other));
    this.#applyPartitions();
  }

  heal(): void {
    this.#partitions.clear();
    this.#applyPartitions();
  }

  #applyPartitions(): void {
    for (const link of this.#links) link.silence(this.#partitions.has(pairOf(link.from, link.to)));
  }

  async #listen(node: string, address: Address, accept: Accept): Promise<Listener> {
    const socket = isInternal(address) ? undefined : await this.#open(node, address);
    const bound = socket?.address ?? address;
    const key = keyOf(bound);
    const listening = { node, accept, socket };
    this.#listening.set(key, listening);
    const close = async (): Promise<void> => {
      if (this.#listening.get(key) === listening) this.#listening.delete(key);
      await socket?.close();
    };
    return { address: bound, close };
  }

  /** A restarted node gets its previous port. */
  async #open(node: string, address: Address): Promise<Listener> {
    const name = `${node} ${keyOf(address)}`;
    const socket = await this.#sockets.listen(this.#bound.get(name) ?? address, (link) => {
      this.#accept(link, socket.address);
    });
    this.#bound.set(name, socket.address);
    this.#ownAddresses.add(keyOf(socket.address));
    return socket;
  }

  /** Accepts a socket connection. */
  #accept(link: Link, at: Address): void {
    const listening = this.#listening.get(keyOf(at));
    if (listening !== undefined) return listening.accept(this.#track(link, listening.node, EXTERNAL));
    link.open({ data() {}, drained() {}, closed() {} });
    link.destroy();
  }

  async #connect(from: string, address: Address, timeoutMs: number): Promise<Link> {
    const key = keyOf(address);
    const listening = this.#listening.get(key);
    if (listening === undefined) throw systemError('ECONNREFUSED', key);
    if (this.#partitions.has(pairOf(from, listening.node))) {
      await new Promise<void>((resolve) => void nodeClock.after(timeoutMs, resolve));
      throw systemError('ETIMEDOUT', key);
    }
    const [ours, theirs] = inProcessLinks(IN_PROCESS_HOST, key, isolatedImmediate);
    const opened = from === EXTERNAL ? ours : this.#track(ours, from, listening.node);
    listening.accept(this.#track(theirs, listening.node, from));
    return opened;
  }

  #track(link: Link, from: string, to: string): ClusterLink {
    const end = new ClusterLink(link, from, to, (closed) => this.#links.delete(closed));
    this.#links.add(end);
    return end;
  }
}

/** A node's address for inter-broker traffic. Its host does not resolve, and it has no socket. */
export function internalAddress(node: string): { readonly host: string; readonly port: number } {
  return { host: `${node}${INTERNAL_SUFFIX}`, port: 1 };
}

const INTERNAL_SUFFIX = '.in-process';

function isInternal(address: Address): boolean {
  return 'host' in address && address.host.endsWith(INTERNAL_SUFFIX);
}

function pairOf(one: string, other: string): string {
  return one < other ? `${one}|${other}` : `${other}|${one}`;
}

function keyOf(address: Address): string {
  return 'path' in address ? address.path : `${address.host}:${address.port}`;
}

function systemError(code: string, where: string): Error {
  return Object.assign(new Error(`${code} ${where}`), { code });
}
