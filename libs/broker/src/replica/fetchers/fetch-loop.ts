import { ApiError, asError, type Clock, type Crc32c, type Logger, type NodeId, backoffDelayMs } from '@trunkline/kernel';
import { errorName, Fetch } from '@trunkline/protocol';
import type { Peers, Told } from '../../peers/peers.js';
import type { ReplicationSettings } from '../replication-settings.js';
import type { ReplicaFlow } from '../throttle/replica-flow.js';
import { AnswerMemory } from './answer-memory.js';
import { FollowedPartition } from './followed-partition.js';
import { type FollowerWish, LeaderSession } from './leader-session.js';
import { comeIntoRange } from './out-of-range.js';

/** The dependencies that all fetch loops share. */
export interface FetchWorld {
  readonly nodeId: NodeId;
  /** This broker's epoch. The leader counts only fetches from the current run (KIP-903). */
  readonly brokerEpoch: () => bigint;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  readonly settings: ReplicationSettings;
  /** The replication traffic from leaders to this node. */
  readonly flow: ReplicaFlow;
}

/** Whether a loop handles partitions that are far behind or those that keep up, and how to hand over the others. */
export interface FetchPace {
  readonly areBehind: boolean;
  readonly pass: (followed: FollowedPartition) => void;
}

type Answer = Told<typeof Fetch>;

/** Errors that are normal during leader changes, deletions and retention, and are not logged. */
const USUAL: ReadonlySet<string> = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'OFFSET_OUT_OF_RANGE',
]);
/** The maximum backoff of a partition without disk space. Each attempt transfers records that are then discarded. */
const FULL_REST_MS = 5_000;
const LANES = ['a', 'b'] as const;
const REST_MS_MIN = 20;
/** Partitions join in bursts. During a burst, fetches park only this long, or both connections would end up parked. */
const JOINING_WAIT_MS_MAX = 20;

/**
 * Replicates partitions from one leader with one long-polling fetch at a time.
 *
 * A failing partition backs off without affecting the others, and one whose log is being truncated is skipped. When a
 * partition joins while a fetch is parked, that fetch is abandoned and the next uses a second connection, so the new
 * partition does not wait. A response applies to a partition only if its role is still the one that requested it
 * (KAFKA-13207).
 */
export class FetchLoop {
  readonly #followed = new Map<string, FollowedPartition>();
  readonly #session = new LeaderSession();
  readonly #memory = new AnswerMemory();
  readonly #parkedUntilMs = [0, 0];
  #lane: 0 | 1 = 0;
  #isAsking = false;
  /** Shared by successive fetches until it is aborted. */
  #giveUp = new AbortController();
  #joinedMs = -Infinity;
  #wake: (() => void) | undefined;
  #interrupted = false;
  #failures = 0;
  #closed = false;

  /** `selection` determines which partitions stay in this loop. */
  constructor(
    readonly leaderId: NodeId,
    private readonly name: string,
    private readonly world: FetchWorld,
    private readonly copies: FetchPace,
  ) {
    void this.#run();
  }

  /** The number of partitions in this loop. */
  get size(): number {
    return this.#followed.size;
  }

  /** Adds a partition, in its current follower role. */
  follow(followed: FollowedPartition): void {
    if (this.#followed.get(followed.key)?.role === followed.role) return;
    this.#followed.set(followed.key, followed);
    this.#joinedMs = this.world.clock.monotonicMs();
    this.#interrupt();
  }

  close(): void {
    this.#closed = true;
    this.#giveUp.abort();
    this.#wake?.();
  }

  async #run(): Promise<void> {
    while (!this.#closed) {
      const nowMs = this.world.clock.monotonicMs();
      const wishes = this.#wishes(nowMs);
      const restMs = this.#nextRestMs(nowMs);
      if (wishes.size === 0) {
        await this.#rest(restMs);
        continue;
      }
      try {
        const answer = await this.#ask(wishes, restMs);
        this.#failures = 0;
        this.#interrupted = false; // The response arrived despite any abort.
        await this.#take(answer, wishes);
      } catch (reason) {
        await this.#askingFailed(reason);
      }
    }
  }

  /** The partitions of the next fetch. Drops those whose role has ended. */
  #wishes(nowMs: number): Map<string, FollowerWish> {
    const wishes = new Map<string, FollowerWish>();
    for (const [key, followed] of this.#followed) {
      if (followed.isOver) this.#followed.delete(key);
      else if (!followed.isBusy && followed.isBehind !== this.copies.areBehind) {
        this.#followed.delete(key); // Everything that this loop fetched for it is on disk by now.
        this.copies.pass(followed);
      } else if (!followed.isBusy && followed.restUntilMs <= nowMs && !this.#isThrottled(followed, nowMs)) {
        wishes.set(key, followed.wish(this.world.settings.fetchBytesMax));
      }
    }
    return wishes;
  }

  /** A lagging partition waits while the throttle is exhausted (KIP-73), and rechecks soon in case it was removed. */
  #isThrottled(followed: FollowedPartition, nowMs: number): boolean {
    const restMs = this.world.flow.restMs(followed.partition);
    if (restMs === 0 || followed.role.lag === 0) return false;
    followed.restUntilMs = nowMs + Math.min(restMs, this.world.settings.fetchWaitMs);
    return true;
  }

  async #ask(wishes: ReadonlyMap<string, FollowerWish>, restMs: number | undefined): Promise<Answer> {
    const { nodeId, brokerEpoch, peers, clock, settings } = this.world;
    if (this.#giveUp.signal.aborted) this.#giveUp = new AbortController();
    this.#isAsking = true;
    // Park no longer than the shortest backoff, so that the fetch returns in time even if the other connection is busy.
    const nowMs = clock.monotonicMs();
    const isJoining = nowMs - this.#joinedMs < settings.fetchWaitMs;
    const waitMsMax = isJoining ? Math.min(JOINING_WAIT_MS_MAX, settings.fetchWaitMs) : settings.fetchWaitMs;
    const waitMs = Math.min(waitMsMax, Math.ceil(restMs ?? waitMsMax));
    this.#parkedUntilMs[this.#lane] = nowMs + waitMs;
    const request = {
      replicaState: { replicaId: nodeId, replicaEpoch: brokerEpoch() },
      maxWaitMs: waitMs,
      minBytes: settings.fetchMinBytes,
      maxBytes: settings.responseBytesMax,
      ...this.#session.next(wishes),
    };
    const lane = `${this.name}${LANES[this.#lane]}`;
    const timeoutMs = waitMs + settings.answerMsMax;
    try {
      const how = { timeoutMs, lane, signal: this.#giveUp.signal, into: this.#memory.take };
      const answer = await peers.ask(this.leaderId, Fetch, request, how);
      this.#parkedUntilMs[this.#lane] = 0;
      return answer;
    } finally {
      this.#isAsking = false;
    }
  }

  async #askingFailed(reason: unknown): Promise<void> {
    this.#session.reset(); // The leader would not repeat what it sent in the lost response.
    if (this.#interrupted) {
      this.#interrupted = false;
      return;
    }
    this.#parkedUntilMs[this.#lane] = 0;
    const { settings, logger } = this.world;
    if (this.#failures === 0 && !this.#closed) {
      logger.warn(`cannot fetch from node ${this.leaderId}; retrying`, { why: asError(reason).message });
    }
    const restMs = backoffDelayMs({ initialMs: REST_MS_MIN, maxMs: settings.backoffMsMax }, ++this.#failures);
    await this.#rest(restMs);
  }

  /** The set of partitions has changed, so a parked fetch is abandoned if the other connection is free. */
  #interrupt(): void {
    this.#wake?.();
    const other = this.#lane === 0 ? 1 : 0;
    if (!this.#isAsking || this.#parkedUntilMs[other]! > this.world.clock.monotonicMs()) return;
    this.#interrupted = true;
    this.#lane = other;
    this.#giveUp.abort();
  }

  async #take(answer: Answer, wishes: ReadonlyMap<string, FollowerWish>): Promise<void> {
    if (answer.errorCode !== 0) {
      this.#session.reset();
      return;
    }
    this.#session.answered(answer.sessionId);
    const takers: FollowedPartition[] = [];
    const flushed: Promise<void>[] = [];
    for (const { topicId, partitions } of answer.responses) {
      for (const data of partitions) {
        const key = `${topicId} ${data.partitionIndex}`;
        const followed = this.#followed.get(key);
        if (followed === undefined || followed.isOver || followed.asked !== wishes.get(key)) continue;
        this.#takeOne(followed, data);
        takers.push(followed);
        const durable = followed.isBusy || data.records === null ? undefined : followed.role.whenDurable();
        if (durable !== undefined) flushed.push(durable);
      }
    }
    if (flushed.length > 0) await Promise.all(flushed);
    if (takers.every(({ hasStoredAll }) => hasStoredAll)) this.#memory.giveBack();
  }

  #takeOne(followed: FollowedPartition, data: Answer['responses'][number]['partitions'][number]): void {
    try {
      if (data.errorCode === 0) {
        const work = followed.take(data, this.world.crc32c);
        const bytes = data.records?.length ?? 0;
        followed.succeeded(bytes);
        this.world.flow.moved(followed.partition, bytes);
        if (work !== undefined) this.#await(followed, work);
      } else if (errorName(data.errorCode) === 'OFFSET_OUT_OF_RANGE') {
        const { nodeId, peers, settings } = this.world;
        this.#await(followed, comeIntoRange(followed, { nodeId, peers, timeoutMs: settings.answerMsMax }));
      } else throw new ApiError(errorName(data.errorCode), `returned by node ${this.leaderId}`);
    } catch (reason) {
      this.#failed(followed, reason);
    }
  }

  /** Excludes the partition from fetches during slow work, while the others continue. */
  #await(followed: FollowedPartition, work: Promise<void>): void {
    followed.isBusy = true;
    void work
      .catch((reason: unknown) => this.#failed(followed, reason))
      .finally(() => {
        followed.isBusy = false;
        this.#interrupt();
      });
  }

  #failed(followed: FollowedPartition, reason: unknown): void {
    const { clock, settings, logger } = this.world;
    const code = reason instanceof ApiError ? reason.code : undefined;
    const restMsMax = Math.max(settings.backoffMsMax, code === 'KAFKA_STORAGE_ERROR' ? FULL_REST_MS : 0);
    const isFirst = followed.failed(clock.monotonicMs(), restMsMax);
    const isUsual = code !== undefined && USUAL.has(code);
    if (!isFirst || isUsual || followed.isOver) return;
    const facts = { leader: this.leaderId, why: asError(reason).message };
    logger.warn(`${followed.partition.name} cannot be replicated from its leader; retrying`, facts);
  }

  /** The time until the first backoff ends, or undefined if no partition is backing off. */
  #nextRestMs(nowMs: number): number | undefined {
    let next: number | undefined;
    for (const { restUntilMs, isOver } of this.#followed.values()) {
      if (isOver || restUntilMs <= nowMs) continue;
      next = Math.min(next ?? Number.POSITIVE_INFINITY, restUntilMs - nowMs);
    }
    return next;
  }

  /** Sleeps until the delay has passed, there is work, or the loop is closed. */
  async #rest(restMs: number | undefined): Promise<void> {
    if (this.#closed) return;
    await new Promise<void>((resolve) => {
      const timer = restMs === undefined ? undefined : this.world.clock.after(restMs, resolve);
      this.#wake = () => {
        timer?.cancel();
        resolve();
      };
    });
    this.#wake = undefined;
  }
}
