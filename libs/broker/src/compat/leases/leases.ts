import { type SharePartitionKey, coordinatorKeyOf } from '@trunkline/coordinator';
import { ApiError, FencingTokens, printable } from '@trunkline/kernel';
import { requireOrdinaryReader } from '../../groups/workers-group.js';
import type { RequestContext } from '../../server/request-context.js';
import type { ExtensionCounts, ExtensionHost, ShareExtension, Shares } from '../../share/shares.js';
import { LeaseLeader, type LeaseLeaderServices, type LeaseMode } from './lease-leader.js';
import { SliceCache } from './slice-reader.js';

/** A client connection that uses leases. */
export interface LeaseConnection {
  /** Ends the wait of its latest fetch. */
  interrupt: (() => void) | undefined;
}

/** Indexes stop growing at the limit. New partitions and members may use this multiple of it. */
const ADMISSION_FACTOR = 1.5;

/** The lease partitions that this broker leads and that are in use, and the connections of their members. */
export class Leases implements ShareExtension {
  readonly #leaders = new Map<string, LeaseLeader>();
  readonly #connections = new Map<number, LeaseConnection>();
  readonly #services: LeaseLeaderServices;

  /** The leases of a broker. They are created when the first client uses them. */
  static of(shares: Shares): Leases {
    return shares.extension instanceof Leases ? shares.extension : shares.extend((host) => new Leases(host));
  }

  private constructor(private readonly options: ExtensionHost) {
    const { clock, scheduler, state, counters, crc32c, compression } = options;
    this.#services = {
      clock,
      scheduler,
      state,
      counters,
      crc32c,
      compression,
      cache: new SliceCache(),
      tokens: new FencingTokens(),
      memory: { bytes: 0, bytesMax: options.stateBytesMax },
      isDead: ({ clientHost }) => options.groups.inProcessMembers.isEarlierRun(clientHost),
      onClosed: ({ key }) => this.#leaders.delete(coordinatorKeyOf(key)),
      onProblem: (leader, problem, isPermanent) =>
        options.onProblem(`partition ${leader.partition.name}`, describe(leader, problem), isPermanent),
    };
  }

  get memoryBytes(): number {
    return this.#services.memory.bytes;
  }

  all(): readonly LeaseLeader[] {
    return [...this.#leaders.values()];
  }

  /** Describes what keeps lease partitions from making progress. */
  problems(): readonly string[] {
    return this.all().flatMap((leader) => (leader.problem === undefined ? [] : [describe(leader, leader.problem)]));
  }

  get counts(): ExtensionCounts {
    const leaders = this.all();
    return {
      partitions: leaders.length,
      lockedRecords: leaders.reduce((sum, { state }) => sum + (state?.leasedCount ?? 0), 0),
      backlog: leaders.reduce((sum, { backlog }) => sum + backlog, 0),
      memoryBytes: this.memoryBytes,
    };
  }

  /** A member's host as it is stored with its leases. */
  originOf(clientHost: string): string {
    return this.options.groups.inProcessMembers.originOf(clientHost);
  }

  /** The partition of an attached member. Throws an ApiError if the member must attach again. */
  find(key: SharePartitionKey): LeaseLeader {
    const leader = this.#leaders.get(coordinatorKeyOf(key));
    if (leader === undefined) throw new ApiError('NOT_LEADER_OR_FOLLOWER', 'the lease partition is not loaded here');
    return leader;
  }

  /** The partition for a member that attaches. Starts to load it if necessary. Throws an ApiError. */
  open(key: SharePartitionKey, mode: LeaseMode, holdsLeases: boolean): LeaseLeader {
    if (this.options.isDraining()) throw new ApiError('NOT_LEADER_OR_FOLLOWER', 'the broker is shutting down');
    const partition = this.options.replicas.findById(key.topicId, key.partition);
    if (typeof partition === 'string')
      throw new ApiError(partition, `partition ${key.partition} of topic ${key.topicId}`);
    partition.mustLead();
    requireOrdinaryReader(key.groupId, partition);
    const id = coordinatorKeyOf(key);
    const current = this.#leaders.get(id);
    // While members disagree, the stricter order applies. Leases are stored, so they survive the reload.
    if (current !== undefined && current.mode.keyOrder !== mode.keyOrder) {
      if (mode.keyOrder || current.state?.members.size === 0) {
        current.close(new ApiError('NOT_LEADER_OR_FOLLOWER', 'the order of the share group has changed'));
      }
    }
    const isLoaded = current?.checkLeadership() === true;
    if (!isLoaded || !holdsLeases) this.#requireMemory();
    if (isLoaded) return current;
    const leader = new LeaseLeader(key, partition, mode, this.#services);
    this.#leaders.set(id, leader);
    return leader;
  }

  /** When the connection closes, the unordered leases of its members end after their grace period. */
  connectionOf({ connectionId, closed }: RequestContext): LeaseConnection {
    let connection = this.#connections.get(connectionId);
    if (connection !== undefined) return connection;
    connection = { interrupt: undefined };
    if (closed.aborted) return connection;
    this.#connections.set(connectionId, connection);
    closed.addEventListener('abort', () => this.#disconnected(connectionId), { once: true });
    return connection;
  }

  close(): void {
    for (const leader of this.all())
      leader.close(new ApiError('NOT_LEADER_OR_FOLLOWER', 'the broker is shutting down'));
  }

  #disconnected(connectionId: number): void {
    this.#connections.delete(connectionId);
    if (this.options.isDraining()) return;
    for (const leader of this.all()) {
      leader.state?.members.disconnected(connectionId, this.options.clock.monotonicMs());
      leader.changed();
    }
  }

  #requireMemory(): void {
    if (this.memoryBytes < ADMISSION_FACTOR * this.options.stateBytesMax) return;
    const message = 'the memory for leases is used up; raise --max-old-space-size or trunkline.group.state.max.bytes';
    this.options.onProblem('lease memory', message, true);
    throw new ApiError('SHARE_SESSION_LIMIT_REACHED', message);
  }
}

function describe({ key, partition }: LeaseLeader, problem: string): string {
  return `share group "${printable(key.groupId, 100)}" is stalled on ${partition.name}, because ${problem}`;
}
