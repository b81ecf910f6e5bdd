import { type Uuid, backoffDelayMs } from '@trunkline/kernel';
import type { Decoded, Encodable, ShareGroupHeartbeat } from '@trunkline/kafka-protocol';
import { retryPolicy } from '../backoff.js';
import { KafkaError } from '../error.js';

/** The effect of a heartbeat: a new assignment, the end of the membership, or nothing that concerns the caller. */
export type MembershipChange = 'assigned' | 'lost' | 'failed' | 'left' | 'none';

export type HeartbeatRequest = Encodable<(typeof ShareGroupHeartbeat)['request']>;
export type HeartbeatResponse = Decoded<(typeof ShareGroupHeartbeat)['response']>;
export type ShareAssignment = ReadonlyMap<Uuid, readonly number[]>;

export interface MembershipOptions {
  readonly groupId: string;
  readonly memberId: string;
  readonly rackId: string | undefined;
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
}

const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
/** The broker's heartbeat interval is clamped to this range. */
const INTERVAL_MS_MAX = 60_000;
const INTERVAL_MS_MIN = 50;
/**
 * The first interval of a member without partitions, which then doubles. The broker initializes a new group only after
 * its first response.
 */
const FIRST_INTERVAL_MS = 100;
const NONE: ShareAssignment = new Map();

/**
 * The pure state machine of a share group member (KIP-932): when a heartbeat is due, what it contains and what its
 * response means. The broker assigns partitions, and there is no revocation to wait for.
 *
 * Retriable errors are retried indefinitely with backoff. Other errors end the membership until the next `subscribe`.
 */
export class ShareMembership {
  #topics: readonly string[] | undefined;
  #epoch = JOIN_EPOCH;
  #dueAtMs = Infinity;
  #intervalMs = 0;
  #failures = 0;
  #emptyResponses = 0;
  #isInFlight = false;
  /** Whether the member is about to leave, and whether the request in flight says so. */
  #leaving = false;
  #isLeaveInFlight = false;
  /** The subscription that the broker has confirmed and remembers, and the one in flight. */
  #confirmedTopics: readonly string[] | undefined;
  #sentTopics: readonly string[] | undefined;
  assignment: ShareAssignment = NONE;
  error: KafkaError | undefined;
  /** The error of the latest heartbeat, also if it is retried. */
  lastError: KafkaError | undefined;
  /** While there is a `lastError`: when the uninterrupted errors began. */
  failingSinceMs = 0;

  constructor(readonly options: MembershipOptions) {}

  get memberEpoch(): number {
    return this.#epoch;
  }

  /** When to call `next`; Infinity while it waits for a response or a call. */
  get wakeAtMs(): number {
    return this.#isInFlight ? Infinity : this.#dueAtMs;
  }

  /** Whether the broker may consider this a member. */
  get isMember(): boolean {
    return this.#epoch > JOIN_EPOCH || this.#isInFlight;
  }

  subscribe(topics: readonly string[], nowMs: number): void {
    this.#topics = topics;
    this.#leaving = false;
    this.error = undefined;
    this.#failures = 0;
    this.#emptyResponses = 0;
    this.#dueAtMs = nowMs;
  }

  /** Leaves with the next heartbeat. Returns false if it never joined, in which case there is nothing to send. */
  leave(nowMs: number): boolean {
    const wasMember = this.isMember;
    this.#topics = undefined;
    this.assignment = NONE;
    this.#leaving = wasMember;
    this.#dueAtMs = wasMember ? nowMs : Infinity;
    if (!wasMember) this.#epoch = JOIN_EPOCH;
    return wasMember;
  }

  /** Returns the request that is due and marks it as sent. */
  next(nowMs: number): HeartbeatRequest | undefined {
    if (this.#isInFlight || this.#dueAtMs > nowMs) return undefined;
    this.#isInFlight = true;
    const { groupId, memberId, rackId } = this.options;
    this.#isLeaveInFlight = this.#leaving;
    if (this.#leaving) return { groupId, memberId, memberEpoch: LEAVE_EPOCH };
    const joins = this.#epoch === JOIN_EPOCH;
    this.#sentTopics = this.#topics;
    return {
      groupId,
      memberId,
      memberEpoch: this.#epoch,
      rackId: joins ? (rackId ?? null) : null,
      subscribedTopicNames: joins || this.#confirmedTopics !== this.#topics ? (this.#topics ?? null) : null,
    };
  }

  onResponse(response: HeartbeatResponse, nowMs: number): MembershipChange {
    const { errorCode, errorMessage } = response;
    if (errorCode !== 0) {
      return this.failed(KafkaError.ofCode(errorCode, `share group ${this.options.groupId}`, errorMessage)!, nowMs);
    }
    this.#isInFlight = false;
    this.#failures = 0;
    this.lastError = undefined;
    if (this.#topics === undefined || this.#isLeaveInFlight) return this.#left(nowMs);
    this.#epoch = Math.max(response.memberEpoch, JOIN_EPOCH);
    this.#confirmedTopics = this.#sentTopics;
    this.#intervalMs = Math.min(Math.max(response.heartbeatIntervalMs, INTERVAL_MS_MIN), INTERVAL_MS_MAX);
    const { assignment } = response;
    if (assignment !== null) {
      this.assignment = new Map(assignment.topicPartitions.map(({ topicId, partitions }) => [topicId, partitions]));
    }
    // A subscription that changed meanwhile is sent immediately.
    this.#dueAtMs = this.#confirmedTopics === this.#topics ? nowMs + this.#delayMs() : nowMs;
    return assignment === null ? 'none' : 'assigned';
  }

  /** Handles an error response or a missing response. */
  failed(error: KafkaError, nowMs: number): MembershipChange {
    this.#isInFlight = false;
    this.#failures += 1;
    // A leaving member does not retry, because the session timeout removes it anyway.
    if (this.#topics === undefined || this.#isLeaveInFlight) return this.#left(nowMs);
    this.#dueAtMs = nowMs + this.#backoffMs();
    if (error.is('FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID')) {
      this.#rejoin();
      if (this.#failures === 1) this.#dueAtMs = nowMs;
      return 'lost';
    }
    if (this.lastError === undefined) this.failingSinceMs = nowMs;
    this.lastError = error;
    if (error.retriable) return 'none';
    this.#rejoin();
    this.#dueAtMs = Infinity;
    this.error = error;
    return 'failed';
  }

  /** Handles a response while leaving. If it belongs to an earlier heartbeat, the leave request is sent next. */
  #left(nowMs: number): MembershipChange {
    this.#dueAtMs = nowMs;
    if (this.#leaving && !this.#isLeaveInFlight) return 'none';
    this.#isLeaveInFlight = false;
    this.#leaving = false;
    this.#rejoin();
    if (this.#topics === undefined) this.#dueAtMs = Infinity;
    return 'left';
  }

  #delayMs(): number {
    if (this.assignment.size > 0) return this.#intervalMs;
    this.#emptyResponses += 1;
    return backoffDelayMs({ initialMs: FIRST_INTERVAL_MS, maxMs: this.#intervalMs }, this.#emptyResponses);
  }

  #rejoin(): void {
    this.#epoch = JOIN_EPOCH;
    this.#confirmedTopics = undefined;
    this.assignment = NONE;
  }

  #backoffMs(): number {
    return backoffDelayMs(retryPolicy(this.options), this.#failures);
  }
}
