import {
  type Address,
  ApiError,
  type Clock,
  type Link,
  type Listener,
  type Logger,
  type Network,
  type Timer,
  printable,
} from '@trunkline/kernel';
import { canonicalIp } from '@trunkline/broker-metadata';
import type { Authenticator, SecuredListener } from './authenticator.js';
import { Connection, type ConnectionHost, type HoardedBytes } from './connection.js';
import { IN_PROCESS_HOST } from './in-process-link.js';
import { hoarders } from './load-shedding.js';
import { MemoryBudget } from './memory-budget.js';
import type { BrokerMetrics, CloseReason } from './metrics.js';
import { RateLimitedLog } from '../core/rate-limited-log.js';
import type { Routing } from './routing.js';
import type { Scheduler } from './scheduler.js';
import type { ServerLimits } from '../config/server-limits.js';

const CHECK_EVERY_MS = 1_000;
const RATE_WINDOW_MS = 1_000;
/** Clients send ApiVersions as soon as they connect. A connection that is silent for longer can be displaced. */
const FIRST_REQUEST_MS = 1_000;

export interface ServerOptions {
  readonly router: Routing;
  readonly limits: ServerLimits;
  readonly metrics: BrokerMetrics;
  readonly network: Network;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The budget of unread responses. Fetches check it before they read. */
  readonly responses: MemoryBudget;
  readonly scheduler: Scheduler;
  /** The size of a request or response with the largest message that any topic allows. Default: 0. */
  readonly frameBytesMax?: () => number;
  /** Connections over sockets that the process has descriptors for. Default: no limit but `max.connections`. */
  readonly socketsMax?: number | undefined;
  /** The quotas by IP address. Default: none. */
  readonly quotas?: { admitConnection(host: string): boolean } | undefined;
  /** The outgoing sockets of relayed connections, which count against `socketsMax`. */
  readonly relays?: { readonly count: number } | undefined;
}

/** The socket side of a broker: listeners, connections and their limits. */
export class Server implements ConnectionHost {
  readonly router: Routing;
  readonly limits: ServerLimits;
  readonly metrics: BrokerMetrics;
  readonly clock: Clock;
  readonly budget: MemoryBudget;
  readonly responses: MemoryBudget;
  readonly scheduler: Scheduler;
  readonly #frameBytesMax: () => number;
  readonly #socketsMax: number;
  readonly #quotas: ServerOptions['quotas'];
  readonly #relays: ServerOptions['relays'];
  /** By canonical address, because an IPv6 address has many spellings. */
  readonly #perHostOverrides: ReadonlyMap<string, number>;
  readonly #network: Network;
  readonly #log: RateLimitedLog;
  /** Separate, so that a flood of connections does not hide why a client's request was rejected. */
  readonly #connectionLimitLog: RateLimitedLog;
  readonly #listeners: Listener[] = [];
  readonly #connections = new Map<Connection, string>();
  /** Connections that may not have sent a request yet, with the time at which they were accepted, oldest first. */
  readonly #silent = new Map<Connection, number>();
  readonly #perHost = new Map<string, number>();
  #nextId = 1;
  #serving = false;
  #servingNodes = false;
  #timer: Timer | undefined;
  #closing = false;
  #whenEmpty: (() => void) | undefined;
  #rateWindowEndMs = 0;
  #acceptedInWindow = 0;

  constructor(options: ServerOptions) {
    this.router = options.router;
    this.limits = options.limits;
    this.metrics = options.metrics;
    this.clock = options.clock;
    this.budget = new MemoryBudget(options.limits.queuedRequestBytesMax);
    this.responses = options.responses;
    this.scheduler = options.scheduler;
    this.#frameBytesMax = options.frameBytesMax ?? (() => 0);
    this.#socketsMax = options.socketsMax ?? Infinity;
    this.#quotas = options.quotas;
    this.#relays = options.relays;
    const overrides = [...options.limits.connectionsPerHostOverrides];
    this.#perHostOverrides = new Map(overrides.map(([host, limit]) => [canonicalIp(host) ?? host, limit]));
    this.#network = options.network;
    this.#log = new RateLimitedLog(options.logger, options.clock);
    this.#connectionLimitLog = new RateLimitedLog(options.logger, options.clock);
  }

  /** Whether requests may start. Until then, connections are accepted and their first request waits. */
  get serving(): boolean {
    return this.#serving;
  }

  /** Whether the requests that other nodes need during startup may start. */
  get servingNodes(): boolean {
    return this.#servingNodes;
  }

  get hasSpareSocket(): boolean {
    const sockets = this.#connections.size - (this.#perHost.get(IN_PROCESS_HOST) ?? 0);
    return sockets + (this.#relays?.count ?? 0) < this.#socketsMax;
  }

  serveNodes(): void {
    this.#servingNodes = true;
    for (const connection of this.#connections.keys()) connection.work();
  }

  serve(): void {
    this.#serving = true;
    for (const connection of this.#connections.keys()) connection.work();
  }

  /** Accepts connections at an address; resolves with the one that was bound. Rejects with a system error. */
  async listen(address: Address, listenerName: string, secured?: SecuredListener): Promise<Address> {
    const accept = (link: Link): void => this.accept(link, listenerName, secured?.authenticatorOf(link));
    const listener = await (secured?.network ?? this.#network).listen(address, accept);
    this.#listeners.push(listener);
    return listener.address;
  }

  /** Adopts a link as a connection of that listener, or closes it if a limit is reached. */
  accept(link: Link, listenerName: string, authenticator?: Authenticator): void {
    const host = hostOf(link.remote);
    const rejection = this.#rejectionReason(host);
    if (rejection !== undefined) {
      this.metrics.closed('limit');
      this.#connectionLimitLog.warn(`connection from ${host} refused: ${rejection}`);
      link.open({ data() {}, drained() {}, closed() {} });
      link.destroy();
      return;
    }
    this.metrics.connectionsAccepted += 1;
    this.metrics.connectionsOpen += 1;
    this.#countHost(host, 1);
    const info = { clientHost: `/${host}`, listenerName, connectionId: this.nextConnectionId(), login: authenticator };
    const connection = new Connection(link, info, this, authenticator);
    this.#connections.set(connection, host);
    if (host !== IN_PROCESS_HOST) this.#silent.set(connection, this.clock.monotonicMs());
    this.#timer ??= this.clock.after(CHECK_EVERY_MS, () => this.#check());
  }

  nextConnectionId(): number {
    return this.#nextId++;
  }

  reassign(connection: Connection, host: string): void {
    const previous = this.#connections.get(connection);
    // An in-process client has no address to limit, and its relayed connection does take a socket.
    if (previous === undefined || previous === host || host === IN_PROCESS_HOST) return;
    const rejection = this.#hostRejectionReason(host);
    if (rejection !== undefined) throw new ApiError('POLICY_VIOLATION', rejection);
    this.#countHost(previous, -1);
    this.#countHost(host, 1);
    this.#connections.set(connection, host);
  }

  closing(connection: Connection, reason: CloseReason, why: string): void {
    this.metrics.closed(reason);
    const line = `connection ${connection.info.connectionId} from ${connection.remote} closed: ${printable(why, 400)}`;
    if (reason === 'idle') this.#log.logger.debug(line);
    else (reason === 'limit' ? this.#connectionLimitLog : this.#log).warn(line);
  }

  closed(connection: Connection): void {
    const host = this.#connections.get(connection);
    if (host === undefined) return;
    this.#connections.delete(connection);
    this.#silent.delete(connection);
    this.metrics.connectionsOpen -= 1;
    this.#countHost(host, -1);
    if (this.#connections.size === 0) this.#whenEmpty?.();
  }

  /** Stops accepting connections. Existing ones stay open; see {@link drain}. */
  async stopListening(): Promise<void> {
    this.#closing = true;
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close()));
  }

  /** Lets in-flight requests finish for up to `drainMsMax`, then closes every connection. */
  async drain(): Promise<void> {
    for (const connection of this.#connections.keys()) connection.drain();
    if (this.#connections.size > 0) {
      await new Promise<void>((resolve) => {
        const timeout = this.clock.after(this.limits.drainMsMax, resolve);
        this.#whenEmpty = () => {
          timeout.cancel();
          resolve();
        };
      });
    }
    for (const connection of this.#connections.keys()) connection.destroy();
    this.#timer?.cancel();
  }

  #rejectionReason(host: string): string | undefined {
    const { limits } = this;
    if (this.#closing) return 'the broker is shutting down';
    const full = this.#fullReason(host);
    if (full !== undefined && !this.#displaceSilent()) return full;
    const ofHost = this.#hostRejectionReason(host);
    if (ofHost !== undefined) return ofHost;
    const nowMs = this.clock.monotonicMs();
    if (nowMs >= this.#rateWindowEndMs) {
      this.#rateWindowEndMs = nowMs + RATE_WINDOW_MS;
      this.#acceptedInWindow = 0;
    }
    if (this.#acceptedInWindow >= limits.connectionsPerSecondMax) {
      return `max.connection.creation.rate (${limits.connectionsPerSecondMax} a second) is reached`;
    }
    this.#acceptedInWindow += 1;
    return undefined;
  }

  #hostRejectionReason(host: string): string | undefined {
    const perHostMax = this.#perHostOverrides.get(canonicalIp(host) ?? host) ?? this.limits.connectionsPerHostMax;
    if ((this.#perHost.get(host) ?? 0) >= perHostMax)
      return `max.connections.per.ip (${perHostMax}) is reached for this host`;
    return this.#quotas?.admitConnection(host) === false ? 'its quota connection_creation_rate is exceeded' : undefined;
  }

  #countHost(host: string, change: number): void {
    const count = (this.#perHost.get(host) ?? 0) + change;
    if (count > 0) this.#perHost.set(host, count);
    else this.#perHost.delete(host);
  }

  #fullReason(host: string): string | undefined {
    const { connectionsMax } = this.limits;
    if (this.#connections.size >= connectionsMax) return `max.connections (${connectionsMax}) is reached`;
    if (host === IN_PROCESS_HOST || this.hasSpareSocket) return undefined;
    return `the file descriptor limit allows ${this.#socketsMax} connections; raise ulimit -n`;
  }

  /** Closes the oldest connection that has never sent a request, so that idle sockets cannot lock clients out. */
  #displaceSilent(): boolean {
    for (const [connection, acceptedMs] of this.#silent) {
      if (this.clock.monotonicMs() - acceptedMs < FIRST_REQUEST_MS) return false;
      this.#silent.delete(connection);
      if (connection.hasSentRequest) continue;
      connection.drop('limit', 'it has sent no request or has not logged in, and the connection limit is reached');
      this.closed(connection); // Its descriptor is free now, although the link reports that later.
      return true;
    }
    return false;
  }

  /**
   * Closes the connections that hoard memory while a budget is exhausted. Unsent responses are tolerated up to twice
   * their budget, because consumers that read only when they poll fill that budget in normal use.
   */
  #shedLoad(nowMs: number): void {
    const shed = (budget: MemoryBudget, kind: keyof HoardedBytes, toleratedShare: number, what: string): void => {
      // A peer that has stopped in the middle of a request may not keep a large frame's memory. While it does, every
      // other request that needs more than one socket read has to wait.
      const frameBytesMax = (connection: Connection): number =>
        kind === 'heap' || connection.isFrozen(nowMs) ? 0 : this.#frameBytesMax();
      const bytesOf = (connection: Connection): number => connection.hoardedBytes(nowMs)[kind];
      const toleratedBytes = budget.bytesMax * toleratedShare;
      for (const connection of hoarders(budget, this.#connections.keys(), bytesOf, toleratedBytes, frameBytesMax)) {
        connection.drop('memory', `it holds ${bytesOf(connection)} bytes of ${what}`);
      }
    };
    shed(this.budget, 'requests', 0.5, 'incomplete or parked requests, and queued.max.request.bytes is reached');
    shed(this.router.heap, 'heap', 0.5, 'a decoded, parked request, and the memory for decoded requests is exhausted');
    shed(this.responses, 'responses', 2, 'unread responses, and trunkline.queued.max.response.bytes is exceeded');
  }

  /** One timer checks all connections, because a timer per request would cost more than the request. */
  #check(): void {
    this.#timer = undefined;
    const nowMs = this.clock.monotonicMs();
    for (const connection of this.#connections.keys()) connection.check(nowMs);
    this.#shedLoad(nowMs);
    if (this.#connections.size > 0) this.#timer = this.clock.after(CHECK_EVERY_MS, () => this.#check());
  }
}

/** The host part of a remote address such as `127.0.0.1:53412`, `::1:53412` or `unix`. */
function hostOf(remote: string): string {
  const colon = remote.lastIndexOf(':');
  return colon === -1 ? remote : remote.slice(0, colon);
}
