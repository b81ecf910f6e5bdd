import type { Clock, Random } from '@trunkline/kernel';
import type { FetchPartition, PartitionFetchResult } from './fetch-partition.js';
import { epochAfter, FetchSession, partitionsOf, type SessionChanges } from './fetch-session.js';

export type SessionErrorName =
  'NONE' | 'FETCH_SESSION_ID_NOT_FOUND' | 'INVALID_FETCH_SESSION_EPOCH' | 'FETCH_SESSION_TOPIC_ID_ERROR';

/** The session part of a fetch request. */
export interface SessionRequest extends SessionChanges {
  readonly sessionId: number;
  readonly sessionEpoch: number;
}

type SessionResponse<Result> = {
  readonly error: SessionErrorName;
  readonly sessionId: number;
  readonly included: readonly Result[];
};

/** The partitions of one fetch, and how to reduce its response to what the client does not know yet. */
export interface FetchContext {
  readonly error: SessionErrorName;
  readonly partitions: readonly FetchPartition[];
  /** Call it once, with the results in the order of `partitions`. */
  finish<Result extends PartitionFetchResult & { readonly of: FetchPartition }>(
    results: readonly Result[],
  ): SessionResponse<Result>;
}

export interface FetchSessionLimits {
  /** max.incremental.fetch.session.cache.slots */
  readonly slotsMax: number;
  /** The limit on the partitions of all sessions together. */
  readonly partitionsMax: number;
  /** A session that is unused for this long may be evicted by any other (2 minutes in Kafka). */
  readonly evictionMs: number;
}

export const FETCH_SESSION_LIMITS: FetchSessionLimits = {
  slotsMax: 1000,
  partitionsMax: 500_000,
  evictionMs: 120_000,
};

const NO_SESSION = 0;
const NEW_SESSION_EPOCH = 0;
const NO_SESSION_EPOCH = -1;
const SESSION_ID_LIMIT = 0x7fff_ffff;

/**
 * The fetch sessions of this broker (KIP-227), least recently used first.
 *
 * A client is not guaranteed to get or keep a session. Without one it gets full responses with session id 0. After an
 * eviction it gets FETCH_SESSION_ID_NOT_FOUND, and sends a full fetch again.
 */
export class FetchSessions {
  readonly #sessions = new Map<number, FetchSession>();
  #partitions = 0;

  constructor(
    private readonly clock: Clock,
    private readonly random: Random,
    readonly limits: FetchSessionLimits = FETCH_SESSION_LIMITS,
  ) {}

  get size(): number {
    return this.#sessions.size;
  }
  /** Partitions in all sessions. */
  get partitionCount(): number {
    return this.#partitions;
  }

  /** Resolves the partitions of a request. `usesTopicIds` is true from Fetch 13 on. */
  begin(request: SessionRequest, usesTopicIds: boolean): FetchContext {
    const { sessionId, sessionEpoch } = request;
    if (sessionEpoch === NEW_SESSION_EPOCH || sessionEpoch === NO_SESSION_EPOCH) {
      const replaced = this.#sessions.get(sessionId);
      if (replaced !== undefined) this.#remove(replaced);
      return this.#full(partitionsOf(request.topics), sessionEpoch === NEW_SESSION_EPOCH, usesTopicIds);
    }
    const session = this.#sessions.get(sessionId);
    if (session === undefined) return failed('FETCH_SESSION_ID_NOT_FOUND', NO_SESSION);
    if (session.epoch !== sessionEpoch) return failed('INVALID_FETCH_SESSION_EPOCH', NO_SESSION);
    if (session.usesTopicIds !== usesTopicIds) return failed('FETCH_SESSION_TOPIC_ID_ERROR', NO_SESSION);
    return this.#incremental(session, request);
  }

  #full(partitions: readonly FetchPartition[], wantsSession: boolean, usesTopicIds: boolean): FetchContext {
    return {
      error: 'NONE',
      partitions,
      finish: (results) => {
        const session = wantsSession ? this.#create(partitions, usesTopicIds) : undefined;
        if (session !== undefined) for (const response of results) response.of.markSent(response);
        return { error: 'NONE', sessionId: session?.id ?? NO_SESSION, included: results };
      },
    };
  }

  #incremental(session: FetchSession, request: SessionRequest): FetchContext {
    const before = session.weight;
    session.change(request);
    this.#partitions += session.weight - before;
    if (session.size === 0 || this.#partitions > this.limits.partitionsMax) {
      this.#remove(session);
      if (session.size > 0) return failed('FETCH_SESSION_ID_NOT_FOUND', NO_SESSION);
      return this.#full([], false, session.usesTopicIds);
    }
    session.usedMs = this.clock.monotonicMs();
    this.#sessions.delete(session.id);
    this.#sessions.set(session.id, session);
    const epoch = (session.epoch = epochAfter(session.epoch));
    return {
      error: 'NONE',
      partitions: session.partitions,
      finish: (results) => {
        if (session.epoch !== epoch)
          return { error: 'INVALID_FETCH_SESSION_EPOCH', sessionId: session.id, included: [] };
        return { error: 'NONE', sessionId: session.id, included: session.selectChanged(results) };
      },
    };
  }

  #create(partitions: readonly FetchPartition[], usesTopicIds: boolean): FetchSession | undefined {
    if (partitions.length > this.limits.partitionsMax) return undefined;
    const now = this.clock.monotonicMs();
    // Sessions that clients have abandoned must not use up the partitions indefinitely.
    for (const stalest of this.#sessions.values()) {
      if (this.#partitions + partitions.length <= this.limits.partitionsMax) break;
      if (now - stalest.usedMs <= this.limits.evictionMs) return undefined;
      this.#remove(stalest);
    }
    if (this.#sessions.size >= this.limits.slotsMax && !this.#evict(partitions.length, now)) return undefined;
    let id = 1 + this.random.below(SESSION_ID_LIMIT - 1);
    while (this.#sessions.has(id)) id = 1 + this.random.below(SESSION_ID_LIMIT - 1);
    const session = new FetchSession(id, usesTopicIds, now, partitions);
    if (this.#partitions + session.weight > this.limits.partitionsMax) return undefined;
    this.#sessions.set(id, session);
    this.#partitions += session.weight;
    return session;
  }

  /** Evicts the session that has long been unused, or else the smallest old session if the new one is larger. */
  #evict(size: number, now: number): boolean {
    const { evictionMs } = this.limits;
    const [stalest] = this.#sessions.values();
    if (stalest === undefined) return false;
    let victim = now - stalest.usedMs > evictionMs ? stalest : undefined;
    if (victim === undefined) {
      for (const session of this.#sessions.values()) {
        const isOld = now - session.createdMs > evictionMs;
        if (isOld && session.size < (victim?.size ?? size)) victim = session;
      }
    }
    if (victim === undefined) return false;
    this.#remove(victim);
    return true;
  }

  #remove(session: FetchSession): void {
    this.#sessions.delete(session.id);
    this.#partitions -= session.weight;
  }
}

function failed(error: SessionErrorName, sessionId: number): FetchContext {
  return { error, partitions: [], finish: () => ({ error, sessionId, included: [] }) };
}
