import { GROUP_HEARTBEAT_MEMBERS_MAX, type Decoded, GroupHeartbeat } from '@trunkline/kafka-protocol';
import type { Cluster, ConnectionName } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import { HeartbeatRepeater, type RepeatedHeartbeat } from './heartbeat-repeater.js';
import {
  type HeartbeatResults,
  type IndexedHeartbeat,
  type MemberHeartbeat,
  errorCodeAt,
} from './heartbeat-results.js';

/** Identifies a member. */
type BatchedMember = object;

/** A connection to one coordinator, shared by the members that have the same request timeout. */
interface SharedConnection {
  readonly key: string;
  readonly name: ConnectionName;
  readonly nodeId: number;
  readonly timeoutMs: number;
  /** The members whose leases may be tied to it. It closes with the last one. */
  readonly members: Set<BatchedMember>;
  readonly repeaters: HeartbeatRepeater[];
  /** The heartbeats that the broker keeps as this connection's set. */
  kept?: { readonly id: number; readonly heartbeats: readonly IndexedHeartbeat[] } | undefined;
  unsent: Batch | undefined;
}

/** The heartbeats of one request, and their senders. */
interface Batch {
  readonly senders: BatchedMember[];
  readonly heartbeats: IndexedHeartbeat[];
  readonly results: Promise<HeartbeatResults>;
}

/** How long the coordinator may hold a batch for a group whose writes are slow. */
const SLOW_GROUP_MS = 250;
const SET_ID_MAX = 2 ** 31 - 1;

const batchers = new WeakMap<Cluster, HeartbeatBatcher>();

/** Sends the heartbeats of a client's classic members together, with one connection and request per coordinator. */
export class HeartbeatBatcher {
  readonly #open = new Set<SharedConnection>();
  /** The open connections that take further heartbeats. */
  readonly #current = new Map<string, SharedConnection>();
  #connectionCount = 0;
  #setId = 0;

  private constructor(private readonly cluster: Cluster) {}

  static of(cluster: Cluster): HeartbeatBatcher {
    return batchers.getOrInsertComputed(cluster, () => new HeartbeatBatcher(cluster));
  }

  /**
   * Adds a heartbeat to the next request, and resolves with its error code, which is REQUEST_TIMED_OUT if its group is
   * slow. Rejects like `Cluster.request`.
   */
  async send(member: BatchedMember, nodeId: number, heartbeat: MemberHeartbeat, timeoutMs: number): Promise<number> {
    const connection = this.#connectionTo(nodeId, timeoutMs);
    connection.members.add(member);
    if (connection.unsent === undefined || connection.unsent.heartbeats.length === GROUP_HEARTBEAT_MEMBERS_MAX) {
      const results = Promise.resolve().then(() => this.#sendBatch(connection, batch));
      const batch: Batch = { senders: [], heartbeats: [], results };
      connection.unsent = batch;
    }
    const { senders, heartbeats, results } = connection.unsent;
    const index = senders.push(member) - 1;
    heartbeats.push({ index, ...heartbeat });
    return errorCodeAt(await results, index);
  }

  /** Repeats the heartbeat that a member has just sent. See `HeartbeatRepeater.repeat`. */
  async repeat(member: BatchedMember, repeated: RepeatedHeartbeat, intervalMs: number): Promise<number | undefined> {
    const connection = [...this.#current.values()].find(({ members }) => members.has(member));
    if (connection === undefined) return undefined;
    let repeater = connection.repeaters.find((each) => each.intervalMs === intervalMs && !each.isFull);
    if (repeater === undefined) {
      repeater = new HeartbeatRepeater(this.cluster, intervalMs, (heartbeats) => this.#sendSet(connection, heartbeats));
      connection.repeaters.push(repeater);
    }
    return await repeater.repeat(repeated);
  }

  /**
   * Call when a member sends no more heartbeats here. If it `holdsLease`, the coordinator would keep it for as long as
   * the connection is open. The other members then move to a new connection, and the old one closes after the last.
   */
  remove(member: BatchedMember, holdsLease: boolean): void {
    for (const connection of this.#open) {
      if (holdsLease && connection.members.has(member)) this.#retire(connection);
      this.#leave(connection, member);
    }
  }

  #connectionTo(nodeId: number, timeoutMs: number): SharedConnection {
    const key = `${nodeId}/${timeoutMs}`;
    let connection = this.#current.get(key);
    if (connection === undefined) {
      const name = `heartbeats-${++this.#connectionCount}`;
      connection = { key, name, nodeId, timeoutMs, members: new Set(), repeaters: [], unsent: undefined };
      this.#current.set(key, connection);
      this.#open.add(connection);
    }
    return connection;
  }

  async #sendBatch(connection: SharedConnection, batch: Batch): Promise<HeartbeatResults> {
    if (connection.unsent === batch) connection.unsent = undefined;
    const { results } = await this.#request(connection, batch.heartbeats);
    this.#leaveOthers(connection, batch.senders);
    return results;
  }

  /** Sends only the id of a set that the broker keeps, and then resolves with undefined if all its members succeeded. */
  async #sendSet(connection: SharedConnection, heartbeats: IndexedHeartbeat[]): Promise<HeartbeatResults | undefined> {
    const { kept } = connection;
    if (kept?.heartbeats === heartbeats && (await this.#request(connection, [], kept.id)).setId === kept.id)
      return undefined;
    // The members have moved on, and their leases must not return to this connection.
    if (this.#current.get(connection.key) !== connection) throw new KafkaError('ABORTED', 'the connection is retired');
    const id = (this.#setId = (this.#setId % SET_ID_MAX) + 1);
    const { setId, results } = await this.#request(connection, heartbeats, id);
    connection.kept = setId === id ? { id, heartbeats } : undefined;
    return results;
  }

  async #request(
    connection: SharedConnection,
    members: IndexedHeartbeat[],
    setId = 0,
  ): Promise<Decoded<(typeof GroupHeartbeat)['response']>> {
    const { nodeId, name: connectionName, timeoutMs } = connection;
    const body = { timeoutMs: Math.min(SLOW_GROUP_MS, Math.ceil(timeoutMs / 4)), members, setId };
    try {
      const options = { timeoutMs, connectionName };
      const response = await this.cluster.request({ kind: 'node', nodeId }, GroupHeartbeat, body, options);
      return response.body;
    } finally {
      // The request opens the connection again if the last member has left meanwhile.
      if (!this.#open.has(connection)) this.cluster.closeConnections(connectionName);
    }
  }

  /** The leases of these members are now tied to this connection. */
  #leaveOthers(connection: SharedConnection, members: readonly BatchedMember[]): void {
    for (const other of this.#open) {
      if (other === connection) continue;
      for (const member of members) if (connection.members.has(member)) this.#leave(other, member);
    }
  }

  #retire(connection: SharedConnection): void {
    if (this.#current.get(connection.key) === connection) this.#current.delete(connection.key);
    for (const repeater of connection.repeaters.splice(0)) repeater.close();
  }

  #leave(connection: SharedConnection, member: BatchedMember): void {
    if (!connection.members.delete(member) || connection.members.size > 0) return;
    this.#retire(connection);
    this.#open.delete(connection);
    this.cluster.closeConnections(connection.name);
  }
}
