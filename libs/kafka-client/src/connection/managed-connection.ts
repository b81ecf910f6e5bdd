import { type Address, Deque, type Timer, backoffDelayMs } from '@trunkline/kernel';
import { PUSH_CONNECTION } from '../cluster/cluster.js';
import type { ClientSettings } from '../config.js';
import { KafkaError } from '../error.js';
import type { ClientPorts } from '../ports.js';
import { BrokerConnection } from './broker-connection.js';
import type { Request } from './request.js';
import { SubscriptionRequest } from './subscription-request.js';

const replaced = (): KafkaError => new KafkaError('DISCONNECTED', 'the connection attempt was replaced');

/** What the connections to one broker share. */
export interface Endpoint {
  readonly nodeId: number;
  readonly address: Address | undefined;
  failures: number;
  retryAtMs: number;
}

export interface ManagedConnectionOwner {
  readonly config: ClientSettings;
  readonly ports: ClientPorts;
  /** A connection attempt has failed, or a connection was lost. */
  onConnectionError(node: Endpoint, reason: KafkaError): void;
  /** The address of a broker that should relay a new connection to the node, if any. */
  relayFor?(node: Endpoint): Address | undefined;
}

/**
 * A named connection to one broker, with a request queue. It connects on demand and reconnects after a loss. Queued
 * requests are sent in order, and a request that has been sent is never resent.
 */
export class ManagedConnection {
  /** How often, and when last, the connection was replaced although its broker was reachable. */
  replacements = 0;
  replacedMs = -Infinity;
  readonly #waiting = new Deque<Request>();
  #connection: BrokerConnection | undefined;
  /** The connection attempt in progress. One that is no longer stored here has been given up. */
  #attempt: { readonly startedMs: number; readonly via: Address | undefined } | undefined;
  #queuedSinceMs = 0;
  #opening: BrokerConnection | undefined;
  #retry: Timer | undefined;
  #overdue: Timer | undefined;
  #overdueAtMs = Infinity;
  #lastFailure: KafkaError | undefined;
  /** The throttle of a lost connection, kept so that reconnecting cannot bypass a quota. */
  #throttledUntilMs = -Infinity;
  #closed: KafkaError | undefined;

  constructor(
    private node: Endpoint,
    readonly name: string,
    private readonly owner: ManagedConnectionOwner,
  ) {}

  get isConnected(): boolean {
    return this.#connection !== undefined;
  }

  /** Whether the open connection, or the attempt in progress, goes through another broker. */
  get isRelayed(): boolean {
    return this.#connection?.isRelayed ?? this.#attempt?.via !== undefined;
  }

  /** The number of in-flight and queued requests. */
  get load(): number {
    return this.#waiting.length + (this.#connection?.inFlight ?? 0);
  }

  /** Whether the broker is throttling this connection (KIP-219), so that requests are queued. */
  get isThrottled(): boolean {
    return (this.#connection?.throttledUntilMs ?? this.#throttledUntilMs) > this.#nowMs();
  }

  get connection(): BrokerConnection | undefined {
    return this.#connection;
  }

  /** The in-flight and queued requests. */
  get requests(): Request[] {
    return [...(this.#connection?.progress.requests ?? []), ...this.#waiting];
  }

  /** Whether it has failed to connect, and has not succeeded since. */
  get isBackingOff(): boolean {
    return this.#lastFailure !== undefined;
  }

  get receivedMs(): number {
    return this.#connection?.progress.receivedMs ?? -Infinity;
  }

  /** When the next response, or the end of the connection attempt, is expected from a healthy broker. */
  get expectedAtMs(): number {
    return this.#connection?.progress.expectedAtMs ?? this.#attempt?.startedMs ?? Infinity;
  }

  /** Since when its oldest request has been waiting. */
  get waitingSinceMs(): number {
    if (this.#connection === undefined) return this.#queuedSinceMs;
    return this.#connection.progress.requests.reduce((earliest, { sentMs }) => Math.min(earliest, sentMs), Infinity);
  }

  /** Sends or queues a request. Returns an error if it can do neither; the caller reports it asynchronously. */
  enqueue(request: Request): KafkaError | undefined {
    if (this.#closed !== undefined) return this.#closed;
    const connection = this.#connection;
    // A subscription does not queue behind other requests, which may be waiting for a producer quota.
    const isNext =
      request instanceof SubscriptionRequest
        ? connection?.isAuthenticating === false
        : this.#waiting.length === 0 && connection?.hasCapacity === true;
    if (connection !== undefined && isNext) {
      return this.#transmit(connection, request, this.#nowMs());
    }
    const { maxQueuedRequests } = this.owner.config;
    if (this.#waiting.length >= maxQueuedRequests) {
      const detail = `${maxQueuedRequests} requests are already queued for ${this.#about}`;
      return new KafkaError('OVERLOADED', detail, {
        advice: 'send fewer concurrent requests, or raise maxQueuedRequests',
      });
    }
    if (this.#waiting.length === 0) this.#queuedSinceMs = this.#nowMs();
    this.#waiting.push(request);
    this.#armOverdue(request.deadlineMs);
    this.#connect();
    return undefined;
  }

  /** Transfers a bootstrap connection to the broker that turned out to have its address. */
  adoptedBy(node: Endpoint): void {
    this.node = node;
    this.#connection?.adoptedBy(node.nodeId);
  }

  /** Closes the socket, so that the next one uses the broker's current address. */
  reconnect(reason: KafkaError): void {
    this.#connection?.close(reason);
  }

  /** Fails the in-flight and queued requests, so that their senders route them again. The next request reconnects. */
  abandon(why: string): void {
    this.owner.ports.logger.debug('abandoned a broker connection', { broker: this.node.nodeId, name: this.name, why });
    const waiting = this.#waiting.drain();
    const detail = `no response in time, and ${why}`;
    this.#connection?.close(new KafkaError('TIMED_OUT', detail, { about: this.#about }));
    const unsent = new KafkaError('UNREACHABLE', detail, { about: this.#about, cause: this.#lastFailure });
    for (const request of waiting) request.fail(unsent);
  }

  /** Replaces a connection attempt or a backoff that began during an outage. */
  connectNow(): void {
    if (this.#connection !== undefined) return;
    this.#retry?.cancel();
    this.#opening?.close(replaced());
    this.#retry = this.#attempt = this.#opening = undefined;
    this.#queuedSinceMs = this.#nowMs();
    this.#connect();
  }

  /** Closes permanently. Queued and in-flight requests fail with `reason`, or with DISCONNECTED caused by it. */
  close(reason: KafkaError): void {
    if (this.#closed !== undefined) return;
    this.#closed = reason;
    this.#retry?.cancel();
    this.#overdue?.cancel();
    const waiting = this.#waiting.drain();
    (this.#connection ?? this.#opening)?.close(reason);
    for (const request of waiting) request.fail(reason);
  }

  get #about(): string {
    return this.node.nodeId < 0 ? 'a bootstrap broker' : `broker ${this.node.nodeId}`;
  }

  #nowMs(): number {
    return this.owner.ports.clock.monotonicMs();
  }

  #transmit(connection: BrokerConnection, request: Request, nowMs: number): KafkaError | undefined {
    const failed = connection.transmit(nowMs, request);
    if (failed === undefined && !request.expectsResponse) queueMicrotask(() => request.written());
    return failed;
  }

  #pump(): void {
    const connection = this.#connection;
    if (connection === undefined || this.#waiting.length === 0) return;
    const nowMs = this.#nowMs();
    while (this.#waiting.length > 0 && connection.hasCapacity) {
      const request = this.#waiting.shift()!;
      if (request.settled) continue;
      const failed = request.deadlineMs <= nowMs ? this.#timeoutError() : this.#transmit(connection, request, nowMs);
      if (failed !== undefined) request.fail(failed);
    }
  }

  #connect(): void {
    if (this.#connection !== undefined || this.#attempt !== undefined || this.#retry !== undefined) return;
    if (this.#closed !== undefined || this.#waiting.length === 0) return;
    const { node, owner } = this;
    const waitMs = Math.max(node.retryAtMs, this.#throttledUntilMs) - this.#nowMs();
    if (waitMs > 0 || node.address === undefined) {
      this.#retry = owner.ports.clock.after(Math.max(0, waitMs), () => {
        this.#retry = undefined;
        if (this.node.address === undefined) this.#failWaiting(this.#unknownBrokerError());
        else this.#connect();
      });
      return;
    }
    const attempt = (this.#attempt = { startedMs: this.#nowMs(), via: owner.relayFor?.(node) });
    const begun = (connection: BrokerConnection): void => {
      if (this.#closed === undefined && this.#attempt === attempt) this.#opening = connection;
      else connection.close(this.#closed ?? replaced());
    };
    BrokerConnection.open(
      node.nodeId,
      node.address,
      owner.config,
      owner.ports,
      begun,
      this.name === PUSH_CONNECTION,
      attempt.via,
    ).then(
      (connection) => {
        if (this.#attempt === attempt) this.#opened(connection, attempt.startedMs);
        else connection.close(replaced());
      },
      (reason: unknown) => {
        if (this.#attempt === attempt) this.#failed(KafkaError.from(reason, 'UNREACHABLE', this.#about));
      },
    );
  }

  #opened(connection: BrokerConnection, startedMs: number): void {
    this.#attempt = undefined;
    this.#opening = undefined;
    this.node.failures = 0;
    this.node.retryAtMs = 0;
    this.#lastFailure = undefined;
    if (this.#closed !== undefined) return connection.close(this.#closed);
    this.#connection = connection;
    connection.adoptedBy(this.node.nodeId);
    this.#throttledUntilMs = -Infinity;
    connection.ownedBy({
      capacityAvailable: () => this.#pump(),
      idle: () => this.#idle(connection),
      ended: (reason) => this.#lost(connection, reason),
    });
    this.owner.config.observer.connected?.(this.node.nodeId, this.name, this.#nowMs() - startedMs);
    this.#pump();
  }

  #failed(reason: KafkaError): void {
    this.#attempt = undefined;
    this.#opening = undefined;
    if (this.#closed !== undefined) return;
    const { node, owner } = this;
    const { reconnectBackoffMs, reconnectBackoffMaxMs, observer } = owner.config;
    // Connections that fail together count once, or a short outage would start with the longest backoff.
    if (this.#nowMs() >= node.retryAtMs) node.failures += 1;
    const policy = { initialMs: reconnectBackoffMs, maxMs: reconnectBackoffMaxMs, jitter: 'proportional' } as const;
    node.retryAtMs = this.#nowMs() + backoffDelayMs(policy, node.failures, owner.ports.random);
    this.#lastFailure = reason;
    observer.connectFailed?.(node.nodeId, this.name, reason);
    owner.ports.logger.debug('failed to connect to a broker', { broker: node.nodeId, reason: reason.message });
    if (reason.retriable)
      for (const request of this.#waiting.removeWhere((waits) => waits.failsOnConnectError)) request.fail(reason);
    else this.#failWaiting(reason);
    owner.onConnectionError(node, reason);
    this.#connect();
  }

  #lost(connection: BrokerConnection, reason: KafkaError): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    this.#throttledUntilMs = connection.throttledUntilMs;
    const { node, owner } = this;
    owner.config.observer.disconnected?.(node.nodeId, this.name, reason);
    if (this.#closed !== undefined) return;
    owner.ports.logger.debug('a broker connection closed', { broker: node.nodeId, reason: reason.message });
    owner.onConnectionError(node, reason);
    this.#connect();
  }

  /** Closes an idle socket, which is reopened on demand. The broker is healthy, so no metadata refresh is triggered. */
  #idle(connection: BrokerConnection): void {
    if (this.#connection !== connection || this.#waiting.length > 0) return;
    const { connectionsMaxIdleMs, observer } = this.owner.config;
    const reason = new KafkaError('DISCONNECTED', `the connection was idle for ${connectionsMaxIdleMs} ms`, {
      about: this.#about,
    });
    this.#connection = undefined;
    connection.closeGracefully(reason);
    observer.disconnected?.(this.node.nodeId, this.name, reason);
  }

  #failWaiting(reason: KafkaError): void {
    for (const request of this.#waiting.drain()) request.fail(reason);
  }

  #unknownBrokerError(): KafkaError {
    return new KafkaError('UNREACHABLE', 'the broker is not in the cluster metadata', { about: this.#about });
  }

  #timeoutError(): KafkaError {
    const failure = this.#lastFailure;
    if (this.isThrottled) {
      const detail = 'the request could not be sent in time: the broker is throttling this client (quota exceeded)';
      return new KafkaError('TIMED_OUT', detail, {
        about: this.#about,
        advice: 'reduce the request rate, or raise the quota',
      });
    }
    if (failure === undefined || this.#connection !== undefined)
      return new KafkaError('TIMED_OUT', 'the request could not be sent in time', { about: this.#about });
    return new KafkaError('UNREACHABLE', failure.detail, { about: failure.about ?? this.#about, cause: failure });
  }

  #armOverdue(deadlineMs: number): void {
    if (deadlineMs >= this.#overdueAtMs) return;
    this.#overdue?.cancel();
    this.#overdueAtMs = deadlineMs;
    this.#overdue = this.owner.ports.clock.after(Math.max(0, deadlineMs - this.#nowMs()), () => {
      this.#overdueAtMs = Infinity;
      const nowMs = this.#nowMs();
      for (const request of this.#waiting.removeWhere((waits) => waits.settled || waits.deadlineMs <= nowMs))
        request.fail(this.#timeoutError());
      let earliest = Infinity;
      for (const request of this.#waiting) earliest = Math.min(earliest, request.deadlineMs);
      if (earliest < Infinity) this.#armOverdue(earliest);
    });
  }
}
