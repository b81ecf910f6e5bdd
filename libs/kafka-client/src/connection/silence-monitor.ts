import { type Timer, afterPendingIo } from '@trunkline/kernel';
import type { ClientSettings } from '../config.js';
import { KafkaError } from '../error.js';
import type { ClientPorts } from '../ports.js';
import type { ManagedConnection } from './managed-connection.js';
import type { Node } from './node.js';
import type { Nodes } from './nodes.js';
import {
  canMove,
  isForCalls,
  isForCoordinator,
  isForShareSession,
  isRecoverable,
  isRepeatable,
} from './request-kinds.js';
import { moveFromRelay, moveToRelay } from './reroute.js';

/** A response or a connection attempt is overdue this long after it was expected. */
const OVERDUE_MS = 1_000;
/** How long before its time Node may fire a timer. */
const EARLY_MS = 2;
/** The interval of probes and metadata requests while something is overdue. */
const CHECK_INTERVAL_MS = 500;
/** A broker that has been slow for this long is checked less often. */
const SLOW_AFTER_MS = 15_000;
const SLOW_CHECK_INTERVAL_MS = 3_000;
/** After an outage, a connection gets this long to deliver what the broker has already sent. */
const RESTORED_GRACE_MS = 100;
/** A reachable broker's connection is replaced after this much silence, or a sixth of `requestTimeoutMs` if longer. */
const PATIENCE_MS_MIN = 5_000;
const PATIENCES_PER_TIMEOUT = 6;
/** Each such replacement doubles the patience for this long, so that a slow broker eventually gets to respond. */
const PATIENCE_RESET_MS = 300_000;
const DEPOSED = 'another broker has taken over some of its work';

export interface SilenceMonitorOwner {
  readonly config: ClientSettings;
  readonly ports: ClientPorts;
  /** Asks other brokers whether the node still leads its partitions, and optionally whether it still coordinates. */
  verifyRoles(nodeId: number, includesCoordinators: boolean): void;
}

/**
 * Finds connections whose responses are overdue, long before their requests time out. Slowness alone fails nothing. A
 * connection is abandoned only on evidence that waiting is pointless; `#reasonToAbandon` lists the cases.
 *
 * One timer serves all connections, and runs only while requests are pending.
 */
export class SilenceMonitor {
  #timer: Timer | undefined;
  #dueMs = Infinity;
  #isClosed = false;

  constructor(
    private readonly nodes: Nodes,
    private readonly owner: SilenceMonitorOwner,
  ) {}

  /** Call for every request. */
  watch(): void {
    if (this.#timer === undefined) this.#checkIn(OVERDUE_MS);
  }

  /** The node has lost a partition or a coordinator role, or has left the cluster. */
  onDeposed(nodeId: number): void {
    const node = this.nodes.get(nodeId);
    if (node === undefined || this.#timer === undefined) return;
    node.deposedMs = this.#nowMs();
    this.#checkIn(0); // Not synchronously: the senders must see the new metadata before their requests fail.
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #nowMs(): number {
    return this.owner.ports.clock.monotonicMs();
  }

  #checkIn(delayMs: number): void {
    const dueMs = this.#nowMs() + delayMs;
    if (this.#isClosed || dueMs >= this.#dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    this.#timer = afterPendingIo(this.owner.ports.clock, delayMs, () => {
      this.#timer = undefined;
      this.#dueMs = Infinity;
      const nowMs = this.#nowMs();
      const nextMs = Math.min(...this.nodes.all().map((node) => this.#check(node, nowMs)));
      // A request that is sent from now on cannot be overdue sooner than OVERDUE_MS.
      // A check at the next multiple of that shares its wake-up with the timers of `alignedClock`.
      const routineMs = Math.min(OVERDUE_MS, OVERDUE_MS + EARLY_MS - ((nowMs + EARLY_MS) % OVERDUE_MS));
      if (nextMs < Infinity) this.#checkIn(Math.max(1, Math.ceil(Math.min(routineMs, nextMs - nowMs))));
    });
  }

  /** Returns when the node must be checked again. */
  #check(node: Node, nowMs: number): number {
    const overdue: ManagedConnection[] = [];
    let nextMs = Infinity;
    for (const connection of node.connections.values()) {
      if (connection.load === 0) continue;
      // The requests that wait for a relay to open are already late, and the broker may be dead.
      const isOpeningRelay = connection.isRelayed && !connection.isConnected;
      const overdueAtMs = isOpeningRelay ? nowMs : connection.expectedAtMs + OVERDUE_MS;
      if (overdueAtMs <= nowMs) overdue.push(connection);
      else nextMs = Math.min(nextMs, overdueAtMs, nowMs + OVERDUE_MS);
      if (connection.isBackingOff && connection.waitingSinceMs <= node.deposedMs) connection.abandon(DEPOSED);
    }
    node.isOverdue = overdue.length > 0;
    if (node.receivedMs > node.probedMs) this.#onHeard(node);
    for (const connection of overdue) this.#handleOverdue(node, connection, nowMs);
    if (this.nodes.relayFor(node.nodeId) !== undefined) moveToRelay(node);
    else if (!node.reachability.isUnreachable && !moveFromRelay(node))
      nextMs = Math.min(nextMs, nowMs + CHECK_INTERVAL_MS);
    if (node.address === undefined || (!node.isOverdue && !node.reachability.isUnreachable)) {
      node.reachability.reset(nowMs);
      return nextMs;
    }
    const sinceMs = Math.max(...overdue.map(({ waitingSinceMs }) => waitingSinceMs));
    // Senders avoid an unreachable broker, so only a probe may show that it is back.
    const isUrgent = node.reachability.isUnreachable || nowMs - sinceMs < SLOW_AFTER_MS;
    const intervalMs = isUrgent ? CHECK_INTERVAL_MS : SLOW_CHECK_INTERVAL_MS;
    if (nowMs >= node.probedMs + intervalMs) this.#investigate(node, overdue, nowMs);
    return Math.min(nextMs, node.probedMs + intervalMs);
  }

  #handleOverdue(node: Node, connection: ManagedConnection, nowMs: number): void {
    const reason = this.#reasonToAbandon(node, connection, nowMs);
    if (reason !== undefined) return connection.abandon(reason);
    const movable = connection.requests.filter(canMove);
    if (movable.length === 0 || !this.nodes.hasAlternativeTo(node)) return;
    for (const request of movable) {
      request.hasMoved = true;
      request.fail(new KafkaError('TIMED_OUT', `the response to ${request.api.name} is overdue`));
    }
  }

  #reasonToAbandon(node: Node, connection: ManagedConnection, nowMs: number): string | undefined {
    if (node.address === undefined) return 'the broker has left the cluster';
    const { waitingSinceMs, receivedMs, isConnected, requests } = connection;
    const { restoredMs, isUnreachable } = node.reachability;
    if (isConnected && !requests.every((request) => request.settled || isRecoverable(request))) return undefined;
    if (waitingSinceMs <= node.deposedMs) return DEPOSED;
    const silentSinceMs = Math.max(waitingSinceMs, receivedMs);
    if (silentSinceMs < restoredMs && nowMs >= restoredMs + RESTORED_GRACE_MS)
      return 'the broker is reachable again, but the connection has stayed silent';
    // The session would end with the outage anyway, and its member's other leaders wait for this request.
    if (isConnected && node.isCutOff && requests.every(isForShareSession)) return 'the broker is unreachable';
    // Further requests of calls must stay with their callers, because their arrival cannot be established later.
    if (isConnected && node.isCutOff && requests.every(isForCalls)) return 'the broker is unreachable';
    if (!isConnected || (isUnreachable && !connection.isRelayed) || !requests.every(isRepeatable)) return undefined;
    // A firewall or a NAT may have dropped this one connection, which looks the same as a slow broker.
    if (nowMs - connection.replacedMs > PATIENCE_RESET_MS) connection.replacements = 0;
    const patienceMs = Math.max(PATIENCE_MS_MIN, this.owner.config.requestTimeoutMs / PATIENCES_PER_TIMEOUT);
    if (nowMs - Math.max(connection.expectedAtMs, receivedMs) < patienceMs * 2 ** connection.replacements)
      return undefined;
    connection.replacements += 1;
    connection.replacedMs = nowMs;
    return 'the broker is reachable, but the connection is silent';
  }

  #investigate(node: Node, overdue: readonly ManagedConnection[], nowMs: number): void {
    const wasHeard = node.receivedMs > nowMs - CHECK_INTERVAL_MS;
    node.probedMs = nowMs;
    if (!wasHeard) node.reachability.probe(this.owner.ports.network, node.address!, () => this.#onHeard(node));
    if (node.nodeId < 0 || overdue.length === 0 || this.nodes.brokerCount < 2) return;
    const includesCoordinators = overdue.some(({ requests }) => requests.some(isForCoordinator));
    this.owner.verifyRoles(node.nodeId, includesCoordinators);
  }

  /** After an outage, restarts the connection attempts, which would otherwise wait in TCP's backoff. */
  #onHeard(node: Node): void {
    if (!node.reachability.reset(this.#nowMs())) return;
    node.retryAtMs = 0;
    for (const connection of node.connections.values()) connection.connectNow();
    this.#checkIn(RESTORED_GRACE_MS + 1);
  }
}
