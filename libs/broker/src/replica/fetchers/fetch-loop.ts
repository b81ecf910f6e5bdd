import {
  ApiError,
  asError,
  type Clock,
  type Crc32c,
  type Logger,
  type NodeId,
  backoffDelayMs,
} from '@trunkline/kernel';
import { errorName, Fetch } from '@trunkline/kafka-protocol';
import type { Peers, PeerResponse } from '../../peers/peers.js';
import type { ReplicationSettings } from '../replication-settings.js';
import type { ReplicaFlow } from '../throttle/replica-flow.js';
import { ResponseBuffer } from './response-buffer.js';
import { FollowedPartition } from './followed-partition.js';
import { type FollowerFetchRequest, LeaderSession } from './leader-session.js';
import { handleOutOfRange } from './out-of-range.js';

/** The dependencies that all fetch loops share. */
export interface FetchLoopContext {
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
export interface LoopSelection {
  readonly areBehind: boolean;
  readonly handOver: (followed: FollowedPartition) => void;
}

type FetchResponse = PeerResponse<typeof Fetch>;

/** Errors that are normal during leader changes, deletions and retention, and are not logged. */
const EXPECTED_ERRORS: ReadonlySet<string> = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'OFFSET_OUT_OF_RANGE',
]);
/** The maximum backoff of a partition without disk space. Each attempt transfers records that are then discarded. */
const DISK_FULL_BACKOFF_MS = 5_000;
/**
 * Producers wait for an in-sync follower, so its connection is replaced if a response is this late to start. The limit
 * doubles with each failure in a row, so that a leader with a slow disk is still followed.
 */
const OVERDUE_MS = 2_500;
const CONNECTIONS = ['a', 'b'] as const;
const INITIAL_BACKOFF_MS = 20;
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
  readonly #buffer = new ResponseBuffer();
  readonly #parkedUntilMs = [0, 0];
  #connection: 0 | 1 = 0;
  #isInFlight = false;
  /** Shared by successive fetches until it is aborted. */
  #abort = new AbortController();
  #joinedMs = -Infinity;
  #wake: (() => void) | undefined;
  #interrupted = false;
  #failures = 0;
  #closed = false;

  /** `selection` determines which partitions stay in this loop. */
  constructor(
    readonly leaderId: NodeId,
    private readonly name: string,
    private readonly context: FetchLoopContext,
    private readonly selection: LoopSelection,
  ) {
    void this.#run();
  }

  /** Adds a partition, in its current follower role. */
  follow(followed: FollowedPartition): void {
    if (this.#followed.get(followed.key)?.role === followed.role) return;
    this.#followed.set(followed.key, followed);
    this.#joinedMs = this.context.clock.monotonicMs();
    this.#interrupt();
  }

  close(): void {
    this.#closed = true;
    this.#abort.abort();
    this.#wake?.();
  }

  async #run(): Promise<void> {
    while (!this.#closed) {
      const nowMs = this.context.clock.monotonicMs();
      const requests = this.#nextPartitions(nowMs);
      const delayMs = this.#nextDelayMs(nowMs);
      if (requests.size === 0) {
        await this.#wait(delayMs);
        continue;
      }
      try {
        const response = await this.#request(requests, delayMs);
        this.#failures = 0;
        this.#interrupted = false; // The response arrived despite any abort.
        await this.#take(response, requests);
      } catch (reason) {
        await this.#onFetchFailed(reason);
      }
    }
  }

  /** The partitions of the next fetch. Drops those whose role has ended. */
  #nextPartitions(nowMs: number): Map<string, FollowerFetchRequest> {
    const requests = new Map<string, FollowerFetchRequest>();
    for (const [key, followed] of this.#followed) {
      if (followed.isStopped) this.#followed.delete(key);
      else if (!followed.isBusy && followed.isBehind !== this.selection.areBehind) {
        this.#followed.delete(key); // Everything that this loop fetched for it is on disk by now.
        this.selection.handOver(followed);
      } else if (!followed.isBusy && followed.retryAtMs <= nowMs && !this.#isThrottled(followed, nowMs)) {
        const work = followed.role.prepareFetch();
        if (work !== undefined) this.#await(followed, work);
        else requests.set(key, followed.nextRequest(this.context.settings.fetchBytesMax));
      }
    }
    return requests;
  }

  /** A lagging partition waits while the throttle is exhausted (KIP-73), and rechecks soon in case it was removed. */
  #isThrottled(followed: FollowedPartition, nowMs: number): boolean {
    const delayMs = this.context.flow.restMs(followed.partition);
    if (delayMs === 0 || followed.role.lag === 0) return false;
    followed.retryAtMs = nowMs + Math.min(delayMs, this.context.settings.fetchWaitMs);
    return true;
  }

  async #request(
    requests: ReadonlyMap<string, FollowerFetchRequest>,
    delayMs: number | undefined,
  ): Promise<FetchResponse> {
    const { nodeId, brokerEpoch, peers, clock, settings } = this.context;
    if (this.#abort.signal.aborted) this.#abort = new AbortController();
    this.#isInFlight = true;
    // Park no longer than the shortest backoff, so that the fetch returns in time even if the other connection is busy.
    const nowMs = clock.monotonicMs();
    const isJoining = nowMs - this.#joinedMs < settings.fetchWaitMs;
    const waitMsMax = isJoining ? Math.min(JOINING_WAIT_MS_MAX, settings.fetchWaitMs) : settings.fetchWaitMs;
    const waitMs = Math.min(waitMsMax, Math.ceil(delayMs ?? waitMsMax));
    this.#parkedUntilMs[this.#connection] = nowMs + waitMs;
    const request = {
      replicaState: { replicaId: nodeId, replicaEpoch: brokerEpoch() },
      maxWaitMs: waitMs,
      minBytes: settings.fetchMinBytes,
      maxBytes: settings.responseBytesMax,
      ...this.#session.next(requests),
    };
    const connectionName = `${this.name}${CONNECTIONS[this.#connection]}`;
    const timeoutMs = waitMs + settings.answerMsMax;
    const firstByteMs = this.selection.areBehind ? undefined : waitMs + OVERDUE_MS * 2 ** this.#failures;
    try {
      const how = { timeoutMs, firstByteMs, connectionName, signal: this.#abort.signal, into: this.#buffer.take };
      const response = await peers.request(this.leaderId, Fetch, request, how);
      this.#parkedUntilMs[this.#connection] = 0;
      return response;
    } finally {
      this.#isInFlight = false;
    }
  }

  async #onFetchFailed(reason: unknown): Promise<void> {
    this.#session.reset(); // The leader would not repeat what it sent in the lost response.
    if (this.#interrupted) {
      this.#interrupted = false;
      return;
    }
    this.#parkedUntilMs[this.#connection] = 0;
    const { settings, logger } = this.context;
    if (this.#failures === 0 && !this.#closed) {
      logger.warn(`cannot fetch from node ${this.leaderId}; retrying`, { why: asError(reason).message });
    }
    const delayMs = backoffDelayMs({ initialMs: INITIAL_BACKOFF_MS, maxMs: settings.backoffMsMax }, ++this.#failures);
    await this.#wait(delayMs);
  }

  /** The set of partitions has changed, so a parked fetch is abandoned if the other connection is free. */
  #interrupt(): void {
    this.#wake?.();
    const other = this.#connection === 0 ? 1 : 0;
    if (!this.#isInFlight || this.#parkedUntilMs[other]! > this.context.clock.monotonicMs()) return;
    this.#interrupted = true;
    this.#connection = other;
    this.#abort.abort();
  }

  async #take(response: FetchResponse, requests: ReadonlyMap<string, FollowerFetchRequest>): Promise<void> {
    if (response.errorCode !== 0) {
      this.#session.reset();
      return;
    }
    this.#session.onResponse(response.sessionId);
    const takers: FollowedPartition[] = [];
    const flushed: Promise<void>[] = [];
    for (const { topicId, partitions } of response.responses) {
      for (const data of partitions) {
        const key = `${topicId} ${data.partitionIndex}`;
        const followed = this.#followed.get(key);
        if (followed === undefined || followed.isStopped || followed.lastRequest !== requests.get(key)) continue;
        this.#takeOne(followed, data);
        takers.push(followed);
        const durable = followed.isBusy || data.records === null ? undefined : followed.role.whenDurable();
        if (durable !== undefined) flushed.push(durable);
      }
    }
    if (flushed.length > 0) await Promise.all(flushed);
    if (takers.every(({ hasStoredAll }) => hasStoredAll)) this.#buffer.release();
  }

  #takeOne(followed: FollowedPartition, data: FetchResponse['responses'][number]['partitions'][number]): void {
    try {
      if (data.errorCode === 0) {
        const work = followed.take(data, this.context.crc32c);
        const bytes = data.records?.length ?? 0;
        followed.succeeded(bytes);
        this.context.flow.moved(followed.partition, bytes);
        if (work !== undefined) this.#await(followed, work);
      } else if (errorName(data.errorCode) === 'OFFSET_OUT_OF_RANGE') {
        const { nodeId, peers, settings } = this.context;
        this.#await(followed, handleOutOfRange(followed, { nodeId, peers, timeoutMs: settings.answerMsMax }));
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
    const { clock, settings, logger } = this.context;
    const code = reason instanceof ApiError ? reason.code : undefined;
    const backoffMsMax = Math.max(settings.backoffMsMax, code === 'KAFKA_STORAGE_ERROR' ? DISK_FULL_BACKOFF_MS : 0);
    const isFirst = followed.failed(clock.monotonicMs(), backoffMsMax);
    const isExpected = code !== undefined && EXPECTED_ERRORS.has(code);
    if (!isFirst || isExpected || followed.isStopped) return;
    const facts = { leader: this.leaderId, why: asError(reason).message };
    logger.warn(`${followed.partition.name} cannot be replicated from its leader; retrying`, facts);
  }

  /** The time until the first backoff ends, or undefined if no partition is backing off. */
  #nextDelayMs(nowMs: number): number | undefined {
    let next: number | undefined;
    for (const { retryAtMs, isStopped: isOver } of this.#followed.values()) {
      if (isOver || retryAtMs <= nowMs) continue;
      next = Math.min(next ?? Number.POSITIVE_INFINITY, retryAtMs - nowMs);
    }
    return next;
  }

  /** Sleeps until the delay has passed, there is work, or the loop is closed. */
  async #wait(delayMs: number | undefined): Promise<void> {
    if (this.#closed) return;
    await new Promise<void>((resolve) => {
      const timer = delayMs === undefined ? undefined : this.context.clock.after(delayMs, resolve);
      this.#wake = () => {
        timer?.cancel();
        resolve();
      };
    });
    this.#wake = undefined;
  }
}
