import { GROUP_HEARTBEAT_MEMBERS_MAX, GroupHeartbeat, type RequestOf } from '@trunkline/protocol';
import type { Cluster, ConnectionName } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';

type IndexedHeartbeat = RequestOf<typeof GroupHeartbeat>['members'][number];

/** One member's part of a GroupHeartbeat. */
export type MemberHeartbeat = Omit<IndexedHeartbeat, 'index'>;

type HeartbeatResults = readonly { readonly index: number; readonly errorCode: number }[];

/** A member whose heartbeats are batched. */
export interface BatchedMember {
  /** Another member is about to send a heartbeat, which this one's may join. */
  offerBatch(): void;
}

/** A connection to one coordinator, shared by the members that have the same request timeout. */
interface SharedConnection {
  readonly key: string;
  readonly name: ConnectionName;
  readonly nodeId: number;
  readonly timeoutMs: number;
  /** The members whose leases may be tied to it. It closes with the last one. */
  readonly members: Set<BatchedMember>;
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

const batchers = new WeakMap<Cluster, HeartbeatBatcher>();

/** Sends the heartbeats of a client's classic members together, with one connection and request per coordinator. */
export class HeartbeatBatcher {
  readonly #open = new Set<SharedConnection>();
  /** The open connections that take further heartbeats. */
  readonly #current = new Map<string, SharedConnection>();
  #connectionCount = 0;
  #isOffering = false;

  private constructor(private readonly cluster: Cluster) {}

  static of(cluster: Cluster): HeartbeatBatcher {
    const batcher = batchers.get(cluster) ?? new HeartbeatBatcher(cluster);
    batchers.set(cluster, batcher);
    return batcher;
  }

  /** Call when a heartbeat is due. Other members may then send theirs early, which aligns their timers. */
  offerBatch(sender: BatchedMember): void {
    if (this.#isOffering) return;
    this.#isOffering = true;
    for (const { members } of this.#open) for (const member of members) if (member !== sender) member.offerBatch();
    this.#isOffering = false;
  }

  /**
   * Adds a heartbeat to the next request, and returns its place in the results. Its error code is REQUEST_TIMED_OUT if
   * its group is slow. The results reject like `Cluster.request`.
   */
  add(
    member: BatchedMember,
    nodeId: number,
    heartbeat: MemberHeartbeat,
    timeoutMs: number,
  ): { readonly index: number; readonly results: Promise<HeartbeatResults> } {
    const connection = this.#connectionTo(nodeId, timeoutMs);
    connection.members.add(member);
    if (connection.unsent === undefined || connection.unsent.heartbeats.length === GROUP_HEARTBEAT_MEMBERS_MAX) {
      const results = Promise.resolve().then(() => this.#request(connection, batch));
      const batch: Batch = { senders: [], heartbeats: [], results };
      connection.unsent = batch;
    }
    const { senders, heartbeats, results } = connection.unsent;
    const index = senders.push(member) - 1;
    heartbeats.push({ index, ...heartbeat });
    return { index, results };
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
      connection = { key, name, nodeId, timeoutMs, members: new Set(), unsent: undefined };
      this.#current.set(key, connection);
      this.#open.add(connection);
    }
    return connection;
  }

  async #request(connection: SharedConnection, batch: Batch): Promise<HeartbeatResults> {
    const { nodeId, name: connectionName, timeoutMs } = connection;
    if (connection.unsent === batch) connection.unsent = undefined;
    const body = { timeoutMs: Math.min(SLOW_GROUP_MS, Math.ceil(timeoutMs / 4)), members: batch.heartbeats };
    try {
      const options = { timeoutMs, connectionName };
      const response = await this.cluster.request({ kind: 'node', nodeId }, GroupHeartbeat, body, options);
      this.#leaveOthers(connection, batch.senders);
      return response.body.results;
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
  }

  #leave(connection: SharedConnection, member: BatchedMember): void {
    if (!connection.members.delete(member) || connection.members.size > 0) return;
    this.#retire(connection);
    this.#open.delete(connection);
    this.cluster.closeConnections(connection.name);
  }
}

/** Throws PROTOCOL_VIOLATION if the member has no result. */
export function errorCodeAt(results: HeartbeatResults, index: number): number {
  const result = results[index]?.index === index ? results[index] : results.find((each) => each.index === index);
  if (result === undefined) throw new KafkaError('PROTOCOL_VIOLATION', 'the GroupHeartbeat response omits the member');
  return result.errorCode;
}
