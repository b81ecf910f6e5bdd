import { type Compression, type Crc32c, type Uuid, backoffDelayMs } from '@trunkline/kernel';
import type { Decoded, ShareAcknowledge, ShareFetch } from '@trunkline/kafka-protocol';
import { retryPolicy } from '../backoff.js';
import { KafkaError } from '../error.js';
import type { AcknowledgementBatch } from './acknowledgements.js';
import { AcquiredRecords, acquiredRanges } from './acquired.js';
import { aboutRecord, acknowledgeCodeOf, ShareBuffer } from './share-buffer.js';
import { ShareEvents } from './share-events.js';
import type { ShareConsumerSettings } from './share-options.js';
import { ACKNOWLEDGE, type AcknowledgeType, type SharePartition, type ShareRecord } from './share-record.js';
import {
  type FetchLimits,
  type ShareAcknowledgeRequest,
  type ShareFetchRequest,
  ShareSession,
} from './share-session.js';

export type ShareFetchResponse = Decoded<(typeof ShareFetch)['response']>;
export type ShareAcknowledgeResponse = Decoded<(typeof ShareAcknowledge)['response']>;
type FetchedPartition = ShareFetchResponse['responses'][number]['partitions'][number];

/** An assigned partition and its leader, which is -1 if there is none. */
export interface LedPartition {
  readonly topicId: Uuid;
  readonly topic: string;
  readonly partition: number;
  readonly leader: number;
}

/** A request that is due. Each node has at most one in flight. */
export type ShareRequest = { readonly nodeId: number } & (
  | { readonly kind: 'fetch'; readonly body: ShareFetchRequest }
  | { readonly kind: 'acknowledge'; readonly body: ShareAcknowledgeRequest }
);

export interface ShareSessionsOptions extends Omit<ShareConsumerSettings, 'memberId'> {
  readonly memberId: string;
  readonly crc32c: Crc32c;
  readonly compression: Compression | undefined;
}

const LOCK_MS_MAX = 3_600_000;
/** How often an acknowledgement is retried after a transient error. */
const ACKNOWLEDGE_TRIES_MAX = 5;
/** The shortest wait of a fetch when several leaders are polled in round-robin order. */
const MIN_ROUND_ROBIN_WAIT_MS = 20;
/** The base of the backoff after an early empty response. */
const EMPTY_BACKOFF_MS = 10;
/** Brokers return UNKNOWN_SERVER_ERROR while a topic is being deleted, so it is reported only if it persists. */
const UNKNOWN_ERRORS_MAX = 8;
/** After these errors the broker has no session, or releases its records by itself. */
const SESSIONLESS = ['SHARE_SESSION_NOT_FOUND', 'SHARE_SESSION_LIMIT_REACHED', 'DISCONNECTED', 'UNREACHABLE'] as const;
const LEADERSHIP = ['NOT_LEADER_OR_FOLLOWER', 'FENCED_LEADER_EPOCH'] as const;

/**
 * The pure state machine of the share sessions with all leaders: which requests are due, and what their responses mean
 * (KIP-932, KIP-1206, KIP-1222).
 *
 * Records are fetched only during a poll and never ahead, because buffered records are locked for all other members.
 * Time is in monotonic milliseconds.
 */
export class ShareSessions {
  readonly #sessions = new Map<number, ShareSession>();
  #generations = 0;
  #wantedUntilMs = -Infinity;
  #closing = false;
  readonly events = new ShareEvents();
  readonly buffer = new ShareBuffer(this.events);
  /** The lock duration that a broker last reported; undefined before the first response. */
  lockTimeoutMs: number | undefined;

  /** The most records that the current poll takes. */
  pollRecords: number;

  constructor(readonly options: ShareSessionsOptions) {
    this.pollRecords = options.maxPollRecords;
  }

  get lastError(): KafkaError | undefined {
    return [...this.#sessions.values()].find(({ lastError }) => lastError !== undefined)?.lastError;
  }

  /** Like `lastError`, but without a brief change of leader. */
  failure(nowMs: number): KafkaError | undefined {
    const sessions = this.#sessions.values();
    return sessions.find(({ lastError, failingSinceMs }) => lastError?.isFailureAfter(nowMs - failingSinceMs))
      ?.lastError;
  }

  get isClosed(): boolean {
    return this.#closing && this.#sessions.size === 0;
  }

  /** Replaces the assignment. Buffered records of other partitions are released. */
  assign(partitions: readonly LedPartition[]): void {
    const wanted = new Map<number, Set<SharePartition>>();
    const read = new Set<SharePartition>();
    for (const { topicId, topic, partition, leader } of partitions) {
      const known = this.buffer.partition(topicId, topic, partition);
      read.add(known);
      if (leader < 0) this.events.invalidateLeader(known);
      else wanted.getOrInsert(leader, new Set()).add(known);
    }
    for (const nodeId of wanted.keys()) {
      if (!this.#sessions.has(nodeId) && !this.#closing) {
        this.#sessions.set(nodeId, new ShareSession(nodeId, () => ++this.#generations));
      }
    }
    for (const session of this.#sessions.values()) {
      session.wanted = wanted.get(session.nodeId) ?? new Set();
      // A fetch in flight may acquire records of a revoked partition. If they were ignored, they would stay locked.
      for (const partition of session.mentioned()) read.add(partition);
    }
    this.buffer.keep(read);
  }

  /** Starts a poll that waits for records until the given time. */
  startPoll(untilMs: number, nowMs: number): void {
    this.#wantedUntilMs = untilMs;
    this.buffer.sweep(nowMs);
  }

  /** Ends the poll. A fetch in flight still delivers into the buffer. */
  endPoll(): void {
    this.#wantedUntilMs = -Infinity;
  }

  /**
   * Queues an acknowledgement for the next request. Throws INVALID_RECORD_STATE if the record is no longer held,
   * UNSUPPORTED_VERSION if the broker does not support renewals, or MISUSE.
   */
  acknowledge(record: ShareRecord, type: AcknowledgeType): void {
    const number = acknowledgeCodeOf(type, record);
    const { partition, held } = this.buffer.heldOf(record);
    const session = this.#sessions.get(held.nodeId);
    if (session === undefined || session.generation !== held.generation) {
      this.buffer.drop(partition, record.offset);
      const detail = `the share session with node ${held.nodeId} has ended, which released the record's lock`;
      const lost = new KafkaError('SHARE_SESSION_NOT_FOUND', detail, { about: aboutRecord(record) });
      const { offset } = record;
      this.events.result(partition, [{ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [number] }], lost);
      return;
    }
    if (type === 'renew' && session.version < 2) {
      const detail = `node ${held.nodeId} does not support lock renewal`;
      throw new KafkaError('UNSUPPORTED_VERSION', detail, { about: aboutRecord(record) });
    }
    session.pendingOf(partition).set(record.offset, number);
    if (type === 'renew') session.flushes = true;
    else this.buffer.drop(partition, record.offset);
  }

  /** Accepts every delivered record. */
  acceptHeld(): void {
    for (const record of this.buffer.held()) this.acknowledge(record, 'accept');
  }

  /** Sends pending acknowledgements without waiting for a poll. Pass the result to `isSettled`. */
  flush(): ReadonlyMap<ShareSession, number> {
    const flushed = new Map<ShareSession, number>();
    for (const session of this.#sessions.values()) {
      if (session.hasPending) session.flushes = true;
      if (session.hasUnsettled) flushed.set(session, session.completingRequest);
    }
    return flushed;
  }

  /** Whether every flushed acknowledgement has its result. */
  isSettled(flushed: ReadonlyMap<ShareSession, number>): boolean {
    for (const [session, request] of flushed) {
      if (this.#sessions.get(session.nodeId) === session && !session.hasSettled(request)) return false;
    }
    return true;
  }

  /** Stops fetching. Each session closes with its next request, and the broker releases its records. */
  close(): void {
    this.#closing = true;
    this.buffer.dropWaiting();
    this.endPoll();
  }

  /** Returns the requests that are due and marks them as sent. */
  next(nowMs: number): readonly ShareRequest[] {
    const due: ShareRequest[] = [];
    const fetching: ShareSession[] = [];
    let isFetching = false;
    for (const session of this.#sessions.values()) {
      if (session.hasRequestInFlight) isFetching ||= session.fetchesRecords && !session.isSilent;
      else if (this.#ends(session) && !session.isOpen && !session.mustEnd) this.#sessions.delete(session.nodeId);
      else if (session.notBeforeMs > nowMs && !this.#closing) continue;
      else if (this.#ends(session) || (session.flushes && session.hasPending)) due.push(this.#acknowledgement(session));
      else if (this.#wantsFrom(session, nowMs)) fetching.push(session);
      else if (session.hasPending && this.#wantedUntilMs > nowMs) due.push(this.#acknowledgement(session));
    }
    for (const session of this.#selectFetches(fetching, isFetching))
      due.push(this.#fetch(session, fetching.length, nowMs));
    return due;
  }

  /** When to call `next`; Infinity while it waits for a response or a call. */
  wakeAtMs(nowMs: number): number {
    let wakeAtMs = Infinity;
    for (const session of this.#sessions.values()) {
      const { hasRequestInFlight, notBeforeMs, flushes } = session;
      if (hasRequestInFlight || notBeforeMs <= nowMs || notBeforeMs >= wakeAtMs) continue;
      if (flushes || this.#wantedUntilMs > notBeforeMs || this.#ends(session)) wakeAtMs = notBeforeMs;
    }
    return wakeAtMs;
  }

  fetched(nodeId: number, version: number, response: ShareFetchResponse, nowMs: number): void {
    const session = this.#sessions.get(nodeId);
    if (session === undefined) return;
    session.throttle(response.throttleTimeMs, nowMs);
    if (this.#isRejected(session, response, nowMs)) return;
    session.version = version;
    const sent = new Map(session.settled(true));
    this.#learnLock(response.acquisitionLockTimeoutMs);
    let hasRecords = false;
    for (const { topicId, partitions } of response.responses) {
      for (const result of partitions) {
        const partition = this.buffer.known(topicId, result.partitionIndex);
        if (partition === undefined) continue;
        const batches = sent.get(partition);
        sent.delete(partition);
        const { acknowledgeErrorCode: code, acknowledgeErrorMessage: message } = result;
        if (batches !== undefined) this.#settle(session, partition, batches, { code, message, nowMs });
        if (result.errorCode !== 0) this.#fetchFailed(session, partition, result, response);
        else if (this.#acquire(session, partition, result, nowMs)) hasRecords = true;
      }
    }
    this.#failOmitted(sent);
    this.#pace(session, hasRecords, nowMs);
  }

  acknowledged(nodeId: number, version: number, response: ShareAcknowledgeResponse, nowMs: number): void {
    const session = this.#sessions.get(nodeId);
    if (session === undefined) return;
    session.throttle(response.throttleTimeMs, nowMs);
    if (this.#isRejected(session, response, nowMs)) return;
    const sent = new Map(session.settled(true));
    if (version >= 2) this.#learnLock(response.acquisitionLockTimeoutMs);
    for (const { topicId, partitions } of response.responses) {
      for (const { partitionIndex, errorCode: code, errorMessage: message, currentLeader } of partitions) {
        const partition = this.buffer.known(topicId, partitionIndex);
        const batches = partition === undefined ? undefined : sent.get(partition);
        if (partition === undefined || batches === undefined) continue;
        sent.delete(partition);
        const error = KafkaError.ofCode(code, '');
        if (error?.is(...LEADERSHIP)) this.events.leader(partition, currentLeader, response.nodeEndpoints);
        this.#settle(session, partition, batches, { code, message, nowMs });
      }
    }
    this.#failOmitted(sent);
    if (!session.isLast) return;
    // The session has ended even if its partitions were assigned again meanwhile.
    if (session.wanted.size === 0 || this.#closing) this.#sessions.delete(nodeId);
    else session.reset();
  }

  /** Handles a missing response. The request may have taken effect, so the session restarts. */
  failed(nodeId: number, error: KafkaError, nowMs: number): void {
    const session = this.#sessions.get(nodeId);
    if (session === undefined) return;
    if (session.lastError === undefined) session.failingSinceMs = nowMs;
    for (const partition of session.wanted) this.events.invalidateLeader(partition);
    this.#restart(session, error, nowMs);
  }

  #fetch(session: ShareSession, others: number, nowMs: number): ShareRequest {
    const { fetchMaxWaitMs, maxPollRecords, fetchMinBytes, fetchMaxBytes, acquireMode } = this.options;
    const isRoundRobin = acquireMode === 'record_limit' && others > 1;
    const longestMs = isRoundRobin
      ? Math.max(Math.floor(fetchMaxWaitMs / others), MIN_ROUND_ROBIN_WAIT_MS)
      : fetchMaxWaitMs;
    const limits: FetchLimits = {
      maxWaitMs: Math.max(0, Math.min(longestMs, Math.ceil(this.#wantedUntilMs - nowMs))),
      minBytes: fetchMinBytes,
      maxBytes: fetchMaxBytes,
      maxRecords: Math.min(this.pollRecords, this.#capacity()),
      batchSize: maxPollRecords,
      shareAcquireMode: acquireMode === 'record_limit' ? 1 : 0,
    };
    const body = session.fetch(this.#member(), limits, nowMs);
    return { nodeId: session.nodeId, kind: 'fetch', body };
  }

  #acknowledgement(session: ShareSession): ShareRequest {
    const body = session.acknowledge(this.#member(), this.#ends(session));
    return { nodeId: session.nodeId, kind: 'acknowledge', body };
  }

  /**
   * In `record_limit` mode, only one leader is fetched from at a time: the one that has waited longest. Silent leaders
   * are tried outside that order, or the others would wait for their timeouts.
   */
  #selectFetches(fetching: ShareSession[], isFetching: boolean): ShareSession[] {
    if (this.options.acquireMode !== 'record_limit') return fetching;
    const [next] = fetching.filter(({ isSilent }) => !isSilent).sort((left, right) => left.sentAtMs - right.sentAtMs);
    return fetching.filter((session) => session.isSilent || (session === next && !isFetching));
  }

  #wantsFrom(session: ShareSession, nowMs: number): boolean {
    const isWanted = this.#wantedUntilMs > nowMs && session.wanted.size > 0 && !this.#closing;
    return isWanted && this.#capacity() > 0 && !this.buffer.hasWaiting(session);
  }

  #capacity(): number {
    return this.options.maxInFlightRecords - this.buffer.heldCount;
  }

  /** Whether the session's next request must close it, because it has no work left or must restart. */
  #ends(session: ShareSession): boolean {
    if (this.#closing || session.mustEnd) return true;
    return session.wanted.size === 0 && !session.hasPending && !this.buffer.hasHeld(session);
  }

  /** Handles a top-level error code. Returns whether there was one. */
  #isRejected(
    session: ShareSession,
    { errorCode, errorMessage }: { readonly errorCode: number; readonly errorMessage: string | null },
    nowMs: number,
  ): boolean {
    const about = `share group ${this.options.groupId}, node ${session.nodeId}`;
    const error = KafkaError.ofCode(errorCode, about, errorMessage);
    if (session.lastError === undefined) session.failingSinceMs = nowMs;
    session.lastError = undefined;
    if (error === undefined) return false;
    for (const partition of session.wanted) this.events.invalidateLeader(partition);
    this.#restart(session, error, nowMs);
    return true;
  }

  #restart(session: ShareSession, error: KafkaError, nowMs: number): void {
    for (const sent of [session.settled(false), session.reset()]) {
      for (const [partition, batches] of sent) this.events.result(partition, batches, error);
    }
    session.lastError = error;
    if (!this.#isTransient(session, error) && !this.#closing) this.events.addError(error);
    session.backOffUntil(nowMs + this.#backoffMs(++session.emptyResponses));
    // Records acquired by a partly failed request would stay locked, unless the broker has dropped the session.
    session.mustEnd = !session.isLast && !error.is(...SESSIONLESS);
    if (this.#closing) this.#sessions.delete(session.nodeId);
  }

  #settle(
    session: ShareSession,
    partition: SharePartition,
    batches: readonly AcknowledgementBatch[],
    { code, message, nowMs }: { readonly code: number; readonly message: string | null; readonly nowMs: number },
  ): void {
    const error = KafkaError.ofCode(code, `topic ${partition.topic}/${partition.partition}`, message);
    const isTransient = error !== undefined && error.retriable && !error.is(...LEADERSHIP) && !session.isLast;
    if (isTransient && session.attemptsOf(partition) < ACKNOWLEDGE_TRIES_MAX) {
      session.backOffUntil(nowMs + this.#backoffMs(session.restore(partition, batches)));
      return;
    }
    session.forgetAttempts(partition);
    for (const { firstOffset, lastOffset, acknowledgeTypes } of batches) {
      if (acknowledgeTypes[0] !== ACKNOWLEDGE.renew) continue;
      const lockedUntilMs = error === undefined ? nowMs + (this.lockTimeoutMs ?? 0) : undefined;
      this.buffer.renewed(partition, firstOffset, lastOffset, lockedUntilMs);
    }
    this.events.result(partition, batches, error);
  }

  /** Fails acknowledgements that the response omits, since their outcome is unknown. */
  #failOmitted(sent: ReadonlyMap<SharePartition, readonly AcknowledgementBatch[]>): void {
    for (const [partition, batches] of sent) {
      const about = `topic ${partition.topic}/${partition.partition}`;
      const detail = "the broker's response has no result for these acknowledgements";
      this.events.result(partition, batches, new KafkaError('UNKNOWN_SERVER_ERROR', detail, { about }));
    }
  }

  #fetchFailed(
    session: ShareSession,
    partition: SharePartition,
    result: FetchedPartition,
    { nodeEndpoints }: ShareFetchResponse,
  ): void {
    const about = `topic ${partition.topic}/${partition.partition}`;
    const error = KafkaError.ofCode(result.errorCode, about, result.errorMessage);
    if (error === undefined) return;
    session.lastError = error;
    if (error.is(...LEADERSHIP)) this.events.leader(partition, result.currentLeader, nodeEndpoints);
    else if (this.#isTransient(session, error)) this.events.invalidateLeader(partition);
    else this.events.addError(error);
  }

  #isTransient({ emptyResponses }: ShareSession, error: KafkaError): boolean {
    return error.retriable || (error.is('UNKNOWN_SERVER_ERROR') && emptyResponses < UNKNOWN_ERRORS_MAX);
  }

  /** Buffers the acquired records. Returns false if there are none or the ranges are invalid. */
  #acquire(session: ShareSession, partition: SharePartition, result: FetchedPartition, nowMs: number): boolean {
    if (result.acquiredRecords.length === 0 || this.#closing) return false;
    try {
      const ranges = acquiredRanges(result.acquiredRecords, `topic ${partition.topic}/${partition.partition}`);
      const { checkCrcs, crc32c, compression, maxDecompressedBytes: maxBatchBytes } = this.options;
      const { generation } = session;
      const options = { crc32c: checkCrcs ? crc32c : undefined, compression, maxBatchBytes };
      const records = new AcquiredRecords(result.records, ranges, options, (firstOffset, lastOffset, type) => {
        if (generation === session.generation) session.pendingOf(partition).addRange(firstOffset, lastOffset, type);
      });
      const lockedUntilMs = nowMs + (this.lockTimeoutMs ?? LOCK_MS_MAX);
      this.buffer.add({ partition, session, generation, lockedUntilMs, records });
      return true;
    } catch (reason) {
      this.events.addError(KafkaError.from(reason, 'PROTOCOL_VIOLATION'));
      return false;
    }
  }

  /** Backs off after consecutive early empty responses. */
  #pace(session: ShareSession, hasRecords: boolean, nowMs: number): void {
    const isEarly = nowMs - session.sentAtMs < session.waitMs / 2;
    session.emptyResponses = hasRecords || !isEarly ? 0 : session.emptyResponses + 1;
    if (session.emptyResponses === 0) return;
    const policy = { initialMs: EMPTY_BACKOFF_MS, maxMs: this.options.retryBackoffMaxMs };
    session.backOffUntil(nowMs + backoffDelayMs(policy, session.emptyResponses + 1));
  }

  #backoffMs(failures: number): number {
    return backoffDelayMs(retryPolicy(this.options), failures);
  }

  #learnLock(timeoutMs: number): void {
    if (timeoutMs > 0) this.lockTimeoutMs = Math.min(timeoutMs, LOCK_MS_MAX);
  }

  #member(): { readonly groupId: string; readonly memberId: string } {
    return { groupId: this.options.groupId, memberId: this.options.memberId };
  }
}
