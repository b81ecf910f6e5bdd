import { type Clock, type NodeId, type Offset, type Random, ZERO_UUID } from '@trunkline/kernel';
import type { Purgatory, WaitingConnection } from '../replica/purgatory.js';
import type { Partition } from '../replica/partition.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { Access } from '../authorization/access.js';
import type { MemoryBudget } from '../server/memory-budget.js';
import { DelayedFetch } from './delayed-fetch.js';
import { type FetchContext, FETCH_SESSION_LIMITS, FetchSessions, type SessionRequest } from './fetch-sessions.js';
import { ParkedFetches } from './parked-fetches.js';
import type { FetchingReplica, FindPartition, PartitionRead } from './partition-read.js';

export interface FetchesOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly replicas: ReplicaManager;
  readonly delayed: Purgatory;
  /** fetch.max.bytes: the limit on the records of a response. A single larger batch is still returned. */
  readonly bytesMax: number;
  /** The budget of unsent responses. Connections charge what they write, and fetches what they read from disk. */
  readonly memory: MemoryBudget;
  /** max.incremental.fetch.session.cache.slots */
  readonly sessionSlotsMax: number;
  /** Partitions in all sessions. Default: 500,000. */
  readonly sessionPartitionsMax?: number;
  /** Partitions in all parked fetches. Default: no limit. */
  readonly parkedPartitionsMax?: number;
  /** The replica that a client in this rack should read (KIP-392), or undefined for the leader. */
  readonly nearest: (rack: string, partition: Partition, fetchOffset: Offset) => NodeId | undefined;
}

type Wanted = [partition: Partition, fetchOffset: Offset];
const HERE = (): undefined => undefined;

/** The parameters of a fetch request, apart from its session. */
export interface FetchParameters {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly readCommitted: boolean;
  /** The client does not support fetching from followers. */
  readonly leaderOnly: boolean;
  /** Set if a follower sent the request. */
  readonly replica: FetchingReplica | undefined;
  /** The client's rack; empty if it gave none. */
  readonly rack: string;
  /** Set if the client needs Read on each topic. */
  readonly access?: Access | undefined;
}

/** The state that fetch requests share: the sessions, the response limit and the partition lookup. */
export class Fetches {
  readonly sessions: FetchSessions;
  readonly #parked: ParkedFetches;

  /** The budget of responses that clients have not read yet. */
  get memory(): MemoryBudget {
    return this.options.memory;
  }

  constructor(private readonly options: FetchesOptions) {
    const { clock, random, sessionSlotsMax } = options;
    const partitionsMax = options.sessionPartitionsMax ?? FETCH_SESSION_LIMITS.partitionsMax;
    const limits = { ...FETCH_SESSION_LIMITS, slotsMax: sessionSlotsMax, partitionsMax };
    this.sessions = new FetchSessions(clock, random, limits);
    this.#parked = new ParkedFetches(options.parkedPartitionsMax ?? Infinity);
  }

  /** Resolves the session of a request. `usesTopicIds` is true from Fetch 13 on. */
  begin(request: SessionRequest, usesTopicIds: boolean): FetchContext {
    return this.sessions.begin(request, usesTopicIds);
  }

  /** Reads, or parks until there is something to read. */
  run(
    { partitions }: FetchContext,
    requested: FetchParameters,
    connection: WaitingConnection,
    onParked?: (fetch: DelayedFetch) => void,
  ): readonly PartitionRead[] | Promise<readonly PartitionRead[]> {
    const bytesMax = Math.max(0, Math.min(requested.maxBytes, this.options.bytesMax));
    const params = {
      maxWaitMs: requested.maxWaitMs,
      minBytes: requested.minBytes,
      bytesMax,
      reader: {
        readCommitted: requested.readCommitted,
        leaderOnly: requested.leaderOnly,
        replica: requested.replica,
        nearest: requested.rack === '' ? HERE : (...of: Wanted) => this.options.nearest(requested.rack, ...of),
      },
    };
    const { delayed, memory } = this.options;
    const { access } = requested;
    const find = access === undefined ? this.#find : this.#authorizedFind(access);
    return new DelayedFetch(
      partitions,
      params,
      { find, delayed, memory, parked: this.#parked, onParked },
      connection,
    ).run();
  }

  /** Every read checks the ACLs, so a revocation also stops sessions and parked fetches. */
  #authorizedFind(access: Access): FindPartition {
    return (of) => {
      if (of.topicId !== ZERO_UUID) of.topic ??= this.options.replicas.topicName(of.topicId);
      if (of.topic === undefined) return 'UNKNOWN_TOPIC_ID';
      return access.check('Read', 'Topic', of.topic) === undefined ? this.#find(of) : 'TOPIC_AUTHORIZATION_FAILED';
    };
  }

  /** A session remembers the name of each topic id, which distinguishes a deleted topic from a re-created one. */
  readonly #find: FindPartition = (of) => {
    const { replicas } = this.options;
    if (of.topicId === ZERO_UUID) {
      return of.topic === undefined ? 'UNKNOWN_TOPIC_ID' : replicas.find(of.topic, of.index);
    }
    const found = replicas.findById(of.topicId, of.index);
    if (found !== 'UNKNOWN_TOPIC_ID') {
      of.topic ??= replicas.topicName(of.topicId);
      return found;
    }
    if (of.topic === undefined) return found;
    return replicas.topicId(of.topic) === undefined ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'INCONSISTENT_TOPIC_ID';
  };
}
