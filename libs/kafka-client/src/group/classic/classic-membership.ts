import { KafkaError } from '../../error.js';
import type { ClassicRequest, ClassicResponse } from './classic-requests.js';
import { type MemberIdentity, type MemberState, type MembershipInput, actionFor } from '../membership.js';
import { MembershipMachine, type MembershipOptions } from '../membership-machine.js';
import type { TopicPartition } from '../../topic-partition.js';

/** The time that JoinGroup may take beyond the rebalance timeout, like Java's JOIN_GROUP_TIMEOUT_LAPSE. */
const JOIN_TIMEOUT_MARGIN_MS = 5_000;
/** Consecutive rejoins without backoff, which allows for a new member ID, fencing or a concurrent join. */
const IMMEDIATE_REJOINS = 4;
/** The retry delay for errors that clear only when an operator changes permissions or limits. */
const SLOW_RETRY_MS = 5_000;

/** The settings of a classic member's state machine. */
export interface ClassicMembershipOptions extends MembershipOptions {
  /** Whether the member keeps its partitions during a rebalance (KIP-429). All its assignors must be cooperative. */
  readonly isCooperative: boolean;
  readonly rebalanceTimeoutMs: number;
  readonly heartbeatMs: number;
  /** If set, the member keeps its partitions until the coordinator fences it. */
  readonly leaseMs?: number | undefined;
}

type ClassicPhase =
  /** Not started yet. */
  | 'idle'
  /** Not a member at the moment; it joins at `#retryAtMs`. */
  | 'waiting'
  /** An eager member revokes everything before it joins, and still sends heartbeats. */
  | 'revoking'
  | 'joining'
  /** The leader is computing the assignment. */
  | 'assigning'
  | 'syncing'
  | 'stable'
  /** The member revokes everything before it leaves, and still sends heartbeats. */
  | 'closing'
  | 'leaving'
  | 'closed'
  | 'failed';

/** Maps the internal phase to the public state. */
function stateOf(phase: ClassicPhase, hadAssignment: boolean): MemberState {
  if (phase === 'closed' || phase === 'failed' || phase === 'stable') return phase;
  return hadAssignment ? 'rebalancing' : 'joining';
}

type Input = MembershipInput<ClassicResponse>;

/**
 * The state machine of a classic group member: it joins, syncs, sends heartbeats, revokes, rejoins and recovers from
 * errors. It is pure: each input carries the time, and the work to do is returned as ordered effects.
 *
 * Heartbeats depend only on time, not on what the owner is doing. See KIP-62, 345, 394, 429 and 814.
 */
export class ClassicMembership extends MembershipMachine<ClassicRequest, ClassicResponse> {
  #phase: ClassicPhase = 'idle';
  #memberId = '';
  #generation = -1;
  /** The generation in which it got its partitions, which is reported to the assignor. */
  #heldGeneration = -1;
  /** The partitions revoked for the current join, which are reported to an eager sticky assignor. */
  #heldBefore: readonly TopicPartition[] = [];
  #protocolName = '';
  #isLeader = false;
  #hadAssignment = false;
  /** It was closed during a rebalance, in which it stays until its partitions are released. */
  #isClosePending = false;
  #rejoinReason: string | undefined;
  #failedJoins = 0;
  #retryAtMs = Infinity;
  #reportedOverdueMs = -Infinity;

  constructor(
    private readonly options: ClassicMembershipOptions,
    private readonly lease?: { readonly graceMs: number },
  ) {
    super(options);
  }

  override get state(): MemberState {
    return stateOf(this.#phase, this.#hadAssignment);
  }

  override get identity(): MemberIdentity {
    return {
      memberId: this.#memberId,
      generation: this.#generation,
      instanceId: this.options.instanceId ?? null,
    };
  }

  /** Whether it led the last rebalance, in which case it watches the group's topics. */
  get isLeader(): boolean {
    return this.#isLeader;
  }

  override get isJoining(): boolean {
    return ['waiting', 'joining', 'assigning', 'syncing'].includes(this.#phase);
  }

  override get wakeAtMs(): number {
    switch (this.#phase) {
      case 'waiting':
        return Math.min(this.#retryAtMs, this.sessionExpiresAtMs);
      case 'stable':
      case 'revoking':
      case 'closing':
        return Math.min(this.hasRequestInFlight ? Infinity : this.heartbeatAtMs, this.sessionExpiresAtMs);
      default:
        return Infinity;
    }
  }

  /** Records that the pending heartbeat is sent again. Returns false if the member no longer waits for its result. */
  repeatHeartbeat(nowMs: number): boolean {
    if (!this.hasRequestInFlight || !this.#isMember) return false;
    this.requestedMs = nowMs;
    return true;
  }

  /**
   * Records a success of the pending heartbeat, which stays pending. It can only postpone `wakeAtMs`. Returns the time
   * to confirm to the owner of a lease.
   */
  acceptHeartbeat(nowMs: number): number | undefined {
    if (!this.hasRequestInFlight || !this.#isMember) return undefined;
    this.#onAccepted(nowMs);
    return this.options.leaseMs === undefined ? undefined : this.requestedMs;
  }

  protected override get sessionMs(): number {
    return this.lease?.graceMs ?? super.sessionMs;
  }

  protected override get sessionExpiresAtMs(): number {
    return Math.max(super.sessionExpiresAtMs, this.#reportedOverdueMs + this.options.heartbeatMs);
  }

  /** In these phases it sends heartbeats, so a failed request is a failed heartbeat. */
  get #isMember(): boolean {
    return this.#phase === 'stable' || this.#phase === 'revoking' || this.#phase === 'closing';
  }

  protected override handle(input: Input): void {
    switch (input.kind) {
      case 'start':
        this.lastContactMs = input.nowMs;
        this.#join('the member is starting');
        break;
      case 'wake':
        this.#onWake(input.nowMs);
        break;
      case 'response':
        if (!this.isCurrent(input.id)) return;
        this.lastContactMs = input.nowMs;
        this.#onResponse(input.response, input.nowMs);
        break;
      case 'failed':
        if (!this.isCurrent(input.id)) return;
        this.#failed(input.error, input.nowMs);
        break;
      case 'released':
        this.#released(input.revocation, input.partitions);
        break;
      case 'changed':
        this.#changed(input.reason);
        break;
      case 'fenced':
        if (input.generation !== this.#generation || !this.#isMember) return;
        if (actionFor(input.error) === 'fatal') this.#fail(input.error);
        else this.#fenced(input.error, input.nowMs);
        break;
      case 'close':
        this.#close(input.nowMs);
        break;
    }
    if (this.#isClosePending && this.isJoining && this.ownership.isEmpty) this.#close(input.nowMs);
  }

  #onWake(nowMs: number): void {
    if (nowMs >= this.sessionExpiresAtMs) {
      if (this.options.leaseMs === undefined) return this.#sessionExpired(nowMs);
      this.#reportedOverdueMs = nowMs;
      this.effects.push({ kind: 'overdue' });
    }
    if (this.#phase === 'waiting' && nowMs >= this.#retryAtMs) {
      return this.#join(this.#rejoinReason ?? 'retrying');
    }
    if (this.#isMember && !this.hasRequestInFlight && nowMs >= this.heartbeatAtMs) this.#heartbeat();
  }

  #confirm(): void {
    if (this.options.leaseMs !== undefined) this.effects.push({ kind: 'confirmed', sentMs: this.requestedMs });
  }

  #heartbeat(): void {
    this.request({
      api: 'heartbeat',
      memberId: this.#memberId,
      generation: this.#generation,
      timeoutMs: Math.max(this.options.heartbeatMs, Math.floor(this.options.sessionTimeoutMs / 3)),
    });
  }

  /** Joins the group. An eager member revokes all its partitions first. */
  #join(reason: string): void {
    this.#rejoinReason = reason;
    if (!this.options.isCooperative && !this.ownership.isEmpty) {
      this.#heldBefore = this.ownership.held;
      this.#phase = 'revoking';
      this.#startRevocation(this.ownership.revokeAll());
      return;
    }
    this.#sendJoin();
  }

  /** Rejoins immediately, but backs off after several failed attempts so that a broker cannot cause a busy loop. */
  #rejoin(reason: string, nowMs: number): void {
    this.#failedJoins += 1;
    if (this.#failedJoins <= IMMEDIATE_REJOINS) return this.#join(reason);
    this.#rejoinReason = reason;
    this.#phase = 'waiting';
    this.#retryAtMs = nowMs + this.backoff.next();
  }

  #sendJoin(): void {
    const reason = this.#rejoinReason ?? '';
    this.#rejoinReason = undefined;
    this.#phase = 'joining';
    this.#isLeader = false;
    this.request({
      api: 'join',
      memberId: this.#memberId,
      generation: this.#heldGeneration,
      owned: this.ownership.held,
      held: this.options.isCooperative ? this.ownership.held : this.#heldBefore,
      reason,
      timeoutMs: this.options.rebalanceTimeoutMs + JOIN_TIMEOUT_MARGIN_MS,
    });
  }

  #onResponse(response: ClassicResponse, nowMs: number): void {
    switch (response.api) {
      case 'join':
        return this.#joined(response, nowMs);
      case 'assign':
        return this.#sync(response.assignments);
      case 'sync':
        return this.#synced(response.assigned, nowMs);
      case 'heartbeat':
        this.#onAccepted(nowMs);
        return this.#confirm();
      case 'leave':
        return this.#end();
    }
  }

  #onAccepted(nowMs: number): void {
    this.lastContactMs = nowMs;
    this.heartbeatAtMs = nowMs + this.options.heartbeatMs;
    this.backoff.reset();
    if (this.#phase === 'stable') this.currentError = undefined;
  }

  #joined(response: Extract<ClassicResponse, { api: 'join' }>, nowMs: number): void {
    this.#memberId = response.memberId;
    if (response.isIdOnly) return this.#rejoin('the member has received its id', nowMs);
    this.#generation = response.generation;
    this.#protocolName = response.protocolName;
    this.#isLeader = response.leader === response.memberId;
    if (!this.#isLeader || response.skipAssignment) return this.#sync([]);
    this.#phase = 'assigning';
    this.request({ api: 'assign', protocolName: response.protocolName, peers: response.peers });
  }

  #sync(assignments: Extract<ClassicResponse, { api: 'assign' }>['assignments']): void {
    this.#phase = 'syncing';
    this.request({
      api: 'sync',
      memberId: this.#memberId,
      generation: this.#generation,
      protocolName: this.#protocolName,
      assignments,
      timeoutMs: this.options.rebalanceTimeoutMs + JOIN_TIMEOUT_MARGIN_MS,
    });
  }

  #synced(assigned: readonly TopicPartition[], nowMs: number): void {
    this.#phase = this.#isClosePending ? 'closing' : 'stable';
    this.currentError = undefined;
    this.#hadAssignment = true;
    this.backoff.reset();
    this.#failedJoins = 0;
    this.heartbeatAtMs = nowMs + this.options.heartbeatMs;
    this.#heldGeneration = this.#generation;
    this.#heldBefore = [];
    if (this.#isClosePending) return;
    const { added, revoked } = this.ownership.assign(assigned);
    this.effects.push({ kind: 'assigned', partitions: added, isRebalance: true });
    this.#startRevocation(revoked);
    this.#confirm();
    if (this.#rejoinReason !== undefined) this.#join(this.#rejoinReason);
  }

  #startRevocation(partitions: readonly TopicPartition[]): void {
    this.revoke(partitions);
    if (!this.ownership.isReleasing) this.#releasedAll();
  }

  #released(revocation: number, partitions: readonly TopicPartition[] | undefined): void {
    const before = this.ownership.held.length;
    const wasReleasing = this.ownership.isReleasing;
    const returned = this.ownership.released(revocation, partitions);
    if (returned.length > 0) this.effects.push({ kind: 'assigned', partitions: returned, isRebalance: false });
    if (this.#phase === 'revoking' || this.#phase === 'closing') {
      if (wasReleasing && !this.ownership.isReleasing) this.#releasedAll();
      return;
    }
    // Rejoin so that others can get the released partitions (KIP-429), even if more are still being revoked.
    if (this.ownership.held.length < before) this.#changed('partitions were revoked');
  }

  #releasedAll(): void {
    if (this.#phase === 'revoking') this.#sendJoin();
    else if (this.#phase === 'closing') this.#leave();
  }

  #changed(reason: string): void {
    if (this.#phase === 'stable') this.#join(reason);
    else if (this.#phase === 'joining' || this.#phase === 'assigning' || this.#phase === 'syncing') {
      this.#rejoinReason = reason;
    }
  }

  #failed(error: KafkaError, nowMs: number): void {
    if (this.#phase === 'leaving') return this.#end();
    const action = actionFor(error);
    if (action !== 'rebalance') this.currentError = error;
    switch (action) {
      case 'fatal':
        return this.#fail(error);
      case 'fenced':
        return this.#fenced(error, nowMs);
      case 'rebalance':
        return this.#onRebalance(nowMs);
      case 'findCoordinator':
        this.effects.push({ kind: 'forgetCoordinator' });
        return this.#retry(nowMs, this.backoff.next());
      case 'retry':
        return this.#retry(nowMs, this.backoff.next());
      case 'retrySlowly':
        return this.#retry(nowMs, Math.max(SLOW_RETRY_MS, this.backoff.next()));
    }
  }

  /** REBALANCE_IN_PROGRESS is a response from the coordinator, so it counts as contact. */
  #onRebalance(nowMs: number): void {
    this.#confirm();
    this.lastContactMs = nowMs;
    this.heartbeatAtMs = nowMs + this.options.heartbeatMs;
    if (this.#phase === 'revoking' || this.#phase === 'closing') return;
    this.#rejoin('the group is rebalancing', nowMs);
  }

  /** Retries a failed heartbeat, or restarts a failed join, after the delay. */
  #retry(nowMs: number, delayMs: number): void {
    if (this.#isMember) {
      this.heartbeatAtMs = nowMs + delayMs;
      return;
    }
    this.#phase = 'waiting';
    this.#retryAtMs = nowMs + delayMs;
  }

  /** The group has moved on without this member, and its partitions belong to others. */
  #fenced(error: KafkaError, nowMs: number): void {
    this.currentError = error;
    this.lose();
    if (error.code !== 'ILLEGAL_GENERATION') this.#memberId = '';
    if (this.#phase === 'closing' || this.#isClosePending) return this.#end();
    this.#rejoin(`the member was fenced: ${error.code}`, nowMs);
  }

  #sessionExpired(nowMs: number): void {
    this.expireSession(nowMs);
    if (this.#phase === 'closing') return this.#end();
    this.hasRequestInFlight = false;
    this.#phase = 'waiting';
    this.#retryAtMs = nowMs + this.backoff.next();
  }

  protected override lose(): void {
    this.#heldBefore = [];
    this.#generation = -1;
    this.#heldGeneration = -1;
    this.loseHeld();
  }

  #fail(error: KafkaError): void {
    this.lose();
    if (this.#phase === 'closing' || this.#isClosePending) return this.#end();
    this.#phase = 'failed';
    this.effects.push({ kind: 'failed', error });
  }

  #close(nowMs: number): void {
    if (this.#phase === 'closing' || this.#phase === 'leaving') return;
    if (this.#phase === 'idle') return this.#end();
    if (this.isJoining && !this.ownership.isEmpty) {
      // The coordinator may start the next generation at any time, and then accepts the last commits only in that one.
      this.#isClosePending = true;
      return this.revoke(this.ownership.revokeAll());
    }
    // Stop waiting for the request in flight: a join may be held for minutes, and a heartbeat no longer matters.
    this.hasRequestInFlight = false;
    if (this.#phase === 'joining' || this.#phase === 'syncing') this.effects.push({ kind: 'abortRequest' });
    this.#phase = 'closing';
    this.heartbeatAtMs = nowMs + this.options.heartbeatMs;
    this.#startRevocation(this.ownership.revokeAll());
  }

  /** A static member does not send LeaveGroup. It either returns or its session expires (KIP-345). */
  #leave(): void {
    if (this.options.instanceId !== undefined || this.#memberId === '') return this.#end();
    this.#phase = 'leaving';
    this.request({ api: 'leave', memberId: this.#memberId });
  }

  #end(): void {
    this.#phase = 'closed';
    this.#generation = -1;
    this.effects.push({ kind: 'left' });
  }
}
