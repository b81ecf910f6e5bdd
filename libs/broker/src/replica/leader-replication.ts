import { invariant, type NodeId, type Offset } from '@trunkline/kernel';
import {
  effectiveMinIsr,
  establishedReplicas,
  type FollowerFetch,
  FollowerState,
  highWatermark,
  UNKNOWN_BROKER_EPOCH,
  UNKNOWN_OFFSET,
} from './isr.js';

/** The metadata of a partition that its leader needs. */
export interface LeaderState {
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  readonly replicas: readonly NodeId[];
  readonly addingReplicas?: readonly NodeId[];
  readonly isr: readonly NodeId[];
}

/** What a leader needs to know of its cluster. */
export interface ReplicationRules {
  readonly nodeId: NodeId;
  /** replica.lag.time.max.ms */
  readonly lagMaxMs: number;
  /** This broker's own epoch. */
  brokerEpoch(): bigint;
  /** The epoch of a broker that may be in an ISR. Undefined if it is fenced, shutting down or unknown (KIP-841). */
  eligibleEpoch(id: NodeId): bigint | undefined;
}

/** The state at the start of a leader epoch: the log end, and the watermark that this replica knew. */
export interface EpochStart {
  readonly epochStart: Offset;
  readonly highWatermark: Offset;
  /** The leader's own durable end. */
  readonly ownEnd: Offset;
  /** min.insync.replicas of the topic. */
  readonly minIsr: number;
  readonly nowMs: number;
}

/** A request to the controller for a new ISR: a compare-and-set on both epochs (KIP-497, KIP-903). */
export interface IsrProposal {
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  /** The members, each with the broker epoch of its last fetch. */
  readonly isr: readonly { readonly brokerId: NodeId; readonly brokerEpoch: bigint }[];
}

/** The outcome of a proposal. */
export type IsrOutcome =
  | {
      readonly kind: 'state';
      readonly leaderEpoch: number;
      readonly partitionEpoch: number;
      readonly isr: readonly NodeId[];
    }
  /** `error` is a Kafka error name, or any other string if there was no response. */
  | { readonly kind: 'refused'; readonly error: string };

/** The controller definitely did not apply the proposal. It may be made again. */
const NOT_APPLIED: ReadonlySet<string> = new Set(['OPERATION_NOT_ATTEMPTED', 'INELIGIBLE_REPLICA']);
/** Newer metadata will decide. Until it arrives, the proposal may or may not have been applied. */
const SUPERSEDED: ReadonlySet<string> = new Set([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'FENCED_LEADER_EPOCH',
  'INVALID_UPDATE_VERSION',
  'INVALID_REQUEST',
  'NEW_LEADER_ELECTED',
]);
/**
 * After the controller rejects a replica, no addition is proposed for this long. Otherwise each fetch would propose it.
 */
const REJECTION_BACKOFF_MS = 250;

/** A follower outside the ISR is no longer waited for when it has not fetched for this long. */
const JOINING_SILENT_MS = 1_000;

interface Pending {
  readonly proposal: IsrProposal;
  /** The replica that is to join; undefined if the proposal shrinks the ISR. */
  readonly joins: NodeId | undefined;
  sent: boolean;
}

/**
 * Computes the ISR and the high watermark of a leader with followers, for one leader epoch.
 *
 * It does no I/O and has no clock. Its inputs are fetches, log ends, times, metadata and controller responses; its
 * outputs are {@link highWatermark} and {@link takeProposal}. A joining replica counts for the watermark as soon as it
 * is proposed, and a leaving one until the controller has agreed (KIP-497). The watermark does not advance while fewer
 * than min.insync.replicas are in sync (KIP-966).
 *
 * Counting joining and leaving replicas gives every electable replica every committed record. A caught-up follower that
 * is about to join also counts, or under load it would never reach the watermark. A replica that the controller removed
 * is ignored until it fetches again: after a disk failure it would look caught up, and block acknowledgements for
 * replica.lag.time.max.ms.
 */
export class LeaderReplication {
  readonly #followers = new Map<NodeId, FollowerState>();
  readonly #rules: ReplicationRules;
  readonly leaderEpoch: number;
  readonly epochStart: Offset;
  #partitionEpoch: number;
  #assignment: Pick<LeaderState, 'replicas' | 'addingReplicas'> = { replicas: [] };
  #isr: ReadonlySet<NodeId> = new Set();
  #minIsr: number;
  #ownEnd: Offset;
  #highWatermark: Offset;
  #nowMs: number;
  #pending: Pending | undefined;
  #expandsAgainMs = Number.NEGATIVE_INFINITY;

  constructor(rules: ReplicationRules, state: LeaderState, start: EpochStart) {
    this.#rules = rules;
    this.leaderEpoch = state.leaderEpoch;
    this.epochStart = start.epochStart;
    this.#partitionEpoch = state.partitionEpoch;
    this.#minIsr = start.minIsr;
    this.#ownEnd = start.ownEnd;
    this.#highWatermark = start.highWatermark;
    this.#nowMs = start.nowMs;
    this.#take(state);
    this.#advance();
  }

  /** Every in-sync replica has everything below this offset. It never decreases. */
  get highWatermark(): Offset {
    return this.#highWatermark;
  }
  /** The ISR that the controller has committed. */
  get isr(): readonly NodeId[] {
    return [...this.#isr];
  }
  get isrCount(): number {
    return this.#isr.size;
  }
  /** The committed ISR plus the replica that is proposed to join. */
  get maximalIsr(): readonly NodeId[] {
    const joins = this.#pending?.joins;
    return joins === undefined ? this.isr : [...this.#isr, joins];
  }
  /** Whether fewer than min.insync.replicas are in sync. */
  get isUnderMinIsr(): boolean {
    return this.#isr.size < effectiveMinIsr(this.#minIsr, establishedReplicas(this.#assignment));
  }
  /** Whether a proposal waits to be sent. */
  get hasProposal(): boolean {
    return this.#pending !== undefined && !this.#pending.sent;
  }

  /** The state of a follower, or undefined if that node has no replica. */
  follower(id: NodeId): FollowerState | undefined {
    return this.#followers.get(id);
  }

  /**
   * Whether another in-sync replica has fetched within `silentMs`, or there is none. If all are silent, this node may
   * be partitioned and one of them may have become the leader.
   */
  isFollowed(nowMs: number, silentMs: number): boolean {
    let isAlone = true;
    for (const id of this.#isr) {
      const follower = this.#followers.get(id);
      if (follower === undefined) continue;
      if (nowMs - follower.lastFetchMs <= silentMs) return true;
      isAlone = false;
    }
    return isAlone;
  }

  /** Whether a follower that the watermark has to wait for has not fetched within `silentMs`. */
  hasSilentFollower(nowMs: number, silentMs: number): boolean {
    return this.maximalIsr.some((id) => nowMs - (this.#followers.get(id)?.lastFetchMs ?? nowMs) > silentMs);
  }

  /** The lowest log start of the in-sync replicas; -1 while one has not reported its start. */
  lowWatermark(ownStart: Offset): Offset {
    let lowest = ownStart;
    for (const id of this.#isr) {
      const start = this.#followers.get(id)?.startOffset ?? ownStart;
      if (start < lowest) lowest = start;
    }
    return lowest;
  }

  /**
   * Records a follower's fetch. The caller has checked the leader epoch and that the logs agree (KIP-320). A follower
   * may join the ISR once it has reached both the watermark and the start of the epoch (KAFKA-7128). It must also have
   * nothing below `ownStart`, the leader's log start, because such records cannot be checked for divergence.
   */
  fetched(position: FollowerFetch, nowMs: number, ownStart: Offset): void {
    const follower = this.#followers.get(position.replica);
    invariant(follower !== undefined, 'a follower has a replica');
    this.#nowMs = nowMs;
    follower.fetched(position, this.#ownEnd, nowMs);
    const isComparable = position.startOffset >= ownStart;
    if (isComparable && this.#mayJoin(position.replica, follower))
      this.#propose([...this.#isr, position.replica], position.replica);
    this.#advance();
  }

  /** Records the durable end of the leader's own log. */
  reached(ownEnd: Offset, nowMs: number): void {
    this.#nowMs = nowMs;
    this.#ownEnd = ownEnd;
    this.#advance();
  }

  /** Proposes to remove the replicas that have lagged for too long. Call it periodically, and when brokers change. */
  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#pending === undefined) {
      const stay = [...this.#isr].filter((id) => this.#isInSync(id));
      if (stay.length < this.#isr.size) this.#propose(stay, undefined);
    }
    this.#advance();
  }

  /** Applies a new min.insync.replicas. */
  require(minIsr: number, nowMs: number): void {
    this.#minIsr = minIsr;
    this.#nowMs = nowMs;
    this.#advance();
  }

  /**
   * Applies metadata of the same leader epoch. Ignores an older partition epoch (KAFKA-13790), and then returns false.
   */
  become(state: LeaderState, nowMs: number): boolean {
    invariant(state.leaderEpoch === this.leaderEpoch, 'the leader epoch does not change');
    // The response to a proposal brings this epoch's ISR, but not its replicas.
    if (state.partitionEpoch === this.#partitionEpoch) this.#assignment = state;
    if (state.partitionEpoch <= this.#partitionEpoch) return false;
    this.#nowMs = nowMs;
    this.#partitionEpoch = state.partitionEpoch;
    this.#pending = undefined;
    this.#take(state);
    this.#advance();
    return true;
  }

  /** Returns the proposal to send, once. Report its outcome with {@link settle}. */
  takeProposal(): IsrProposal | undefined {
    if (this.#pending === undefined || this.#pending.sent) return undefined;
    this.#pending.sent = true;
    return this.#pending.proposal;
  }

  /** Applies the outcome of a proposal. It is ignored if newer metadata has arrived. */
  settle(proposal: IsrProposal, outcome: IsrOutcome, nowMs: number): void {
    if (this.#pending?.proposal !== proposal) return;
    this.#nowMs = nowMs;
    if (outcome.kind === 'refused') this.#onRejected(this.#pending, outcome.error);
    else if (outcome.leaderEpoch === this.leaderEpoch && outcome.partitionEpoch >= this.#partitionEpoch) {
      this.#partitionEpoch = outcome.partitionEpoch;
      this.#pending = undefined;
      this.#isr = new Set(outcome.isr);
      // The controller may have completed a reassignment, and then expects the higher minimum immediately.
      const { replicas, addingReplicas = [] } = this.#assignment;
      if (addingReplicas.every((id) => this.#isr.has(id))) this.#assignment = { replicas };
    }
    this.#advance();
  }

  #onRejected(pending: Pending, error: string): void {
    if (NOT_APPLIED.has(error)) {
      this.#pending = undefined;
      this.#expandsAgainMs = this.#nowMs + REJECTION_BACKOFF_MS;
    } else if (!SUPERSEDED.has(error)) pending.sent = false;
  }

  #take(state: LeaderState): void {
    const { replicas, isr } = state;
    const before = this.#isr;
    this.#assignment = state;
    this.#isr = new Set(isr);
    // A replica that the controller removed, say after a disk failure, is not joining until it fetches again.
    for (const id of before) if (!this.#isr.has(id)) this.#followers.delete(id);
    for (const id of this.#followers.keys()) if (!replicas.includes(id)) this.#followers.delete(id);
    for (const id of replicas) {
      if (id === this.#rules.nodeId || this.#followers.has(id)) continue;
      this.#followers.set(id, new FollowerState(this.#isr.has(id), this.#nowMs));
    }
  }

  #mayJoin(id: NodeId, follower: FollowerState): boolean {
    if (this.#pending !== undefined || this.#isr.has(id) || this.#nowMs < this.#expandsAgainMs) return false;
    const { endOffset } = follower;
    return endOffset >= this.#highWatermark && endOffset >= this.epochStart && this.#isEligible(id, follower);
  }

  /** Not fenced, not shutting down, and still in the run in which it fetched (KIP-841, KIP-903). */
  #isEligible(id: NodeId, { brokerEpoch }: FollowerState): boolean {
    const current = this.#rules.eligibleEpoch(id);
    return current !== undefined && (brokerEpoch === UNKNOWN_BROKER_EPOCH || brokerEpoch === current);
  }

  #isInSync(id: NodeId): boolean {
    const follower = this.#followers.get(id);
    return follower === undefined || follower.isCaughtUp(this.#ownEnd, this.#nowMs, this.#rules.lagMaxMs);
  }

  #propose(isr: readonly NodeId[], joins: NodeId | undefined): void {
    const { nodeId } = this.#rules;
    const epochOf = (id: NodeId): bigint =>
      id === nodeId ? this.#rules.brokerEpoch() : (this.#followers.get(id)?.brokerEpoch ?? UNKNOWN_BROKER_EPOCH);
    const { leaderEpoch } = this;
    const members = isr.map((brokerId) => ({ brokerId, brokerEpoch: epochOf(brokerId) }));
    const proposal = { leaderEpoch, partitionEpoch: this.#partitionEpoch, isr: members };
    this.#pending = { proposal, joins, sent: false };
  }

  #advance(): void {
    if (this.isUnderMinIsr) return;
    this.#highWatermark = highWatermark(this.#highWatermark, this.#ownEnd, this.#waitedFor());
  }

  /**
   * The maximal ISR, plus caught-up followers that are about to join. Under load they would otherwise never reach the
   * watermark.
   */
  *#waitedFor(): Generator<FollowerState, void, void> {
    for (const [id, follower] of this.#followers) {
      if (this.#isr.has(id) || this.#pending?.joins === id || this.#isJoining(id, follower)) yield follower;
    }
  }

  #isJoining(id: NodeId, follower: FollowerState): boolean {
    if (follower.endOffset === UNKNOWN_OFFSET || this.#nowMs - follower.lastFetchMs > JOINING_SILENT_MS) return false;
    return follower.isCaughtUp(this.#ownEnd, this.#nowMs, this.#rules.lagMaxMs) && this.#isEligible(id, follower);
  }
}
