import type { Address } from '@trunkline/kernel';
import { OpenPush, OpenRelay } from '@trunkline/kafka-protocol';
import { PUSH_CONNECTION } from '../cluster/cluster.js';
import type { Endpoint, ManagedConnection } from './managed-connection.js';
import { Reachability } from './reachability.js';

/** A broker's address and connections. Bootstrap addresses have negative IDs. */
export class Node implements Endpoint {
  readonly connections = new Map<string, ManagedConnection>();
  /** Consecutive failed connection attempts. */
  failures = 0;
  /** No connection attempt is made before this monotonic time. */
  retryAtMs = 0;
  readonly reachability = new Reachability();
  /** Whether a response or a connection attempt was overdue at the latest check. */
  isOverdue = false;
  probedMs = -Infinity;
  /** When the client last learned that the broker has lost a partition or a coordinator role. */
  deposedMs = -Infinity;

  constructor(
    readonly nodeId: number,
    /** Undefined once the broker has left the cluster metadata. */
    public address: Address | undefined,
  ) {}

  get isFailing(): boolean {
    return this.failures > 0;
  }

  /** Whether requests that any broker can serve should go elsewhere. */
  get isSuspect(): boolean {
    return this.isOverdue || this.reachability.isUnreachable;
  }

  /** Whether the broker can be reached neither directly nor through another. */
  get isCutOff(): boolean {
    if (!this.reachability.isUnreachable) return false;
    for (const { connection } of this.connections.values()) if (connection?.isRelayed === true) return false;
    return true;
  }

  /** Whether the broker is healthy, and an open connection shows that it relays connections to others. */
  get canRelay(): boolean {
    if (this.address === undefined || this.isFailing || this.reachability.isUnreachable) return false;
    const open = [...this.connections.values()].flatMap(({ connection }) => connection ?? []);
    return open.some(({ versions }) => versions.rangeOf(OpenRelay) !== undefined);
  }

  /** When bytes last arrived on any direct connection. */
  get receivedMs(): number {
    let latest = -Infinity;
    for (const { receivedMs, isRelayed } of this.connections.values())
      if (!isRelayed) latest = Math.max(latest, receivedMs);
    return latest;
  }

  /** Whether a subscription is worth trying. Only open connections count, so an upgrade of the broker is noticed. */
  get mayPush(): boolean {
    const push = this.connections.get(PUSH_CONNECTION)?.connection;
    if (push !== undefined) return push.canSubscribe;
    for (const { connection } of this.connections.values()) {
      if (connection !== undefined) return connection.versions.rangeOf(OpenPush) !== undefined;
    }
    return true;
  }
}
