import {
  epoch as toEpoch,
  invariant,
  offset as toOffset,
  type Epoch,
  type NodeId,
  type Offset,
} from '@trunkline/kernel';
import type { RaftConfig } from './config.js';
import { EffectsBuilder } from './effects-builder.js';
import type { HardState } from './hard-state.js';
import type { ControlRecord, LogBatch, LogShape } from './log-batch.js';
import { LogOutline } from './log-outline.js';
import { NO_LEADER, type Leadership, type RaftErrorCode, type RaftRequest, type RaftResponse } from './messages.js';
import type { Peer, ReplicaKey } from './voters.js';

/** An outbound request that has no response yet. */
export interface Sent {
  readonly to: Peer;
  readonly request: RaftRequest;
  readonly deadlineMs: number;
}

/** The role transitions. The calling role is no longer current when a transition returns. */
export interface Transitions {
  /** @param electionInMs When a voter starts an election. Default: after the election timeout. */
  unattached(epoch: Epoch, electionInMs?: number): void;
  prospective(): void;
  candidate(): void;
  lead(grantingVoters: readonly ReplicaKey[]): void;
  follow(leader: Peer, epoch: Epoch): void;
  resigned(preferred: readonly ReplicaKey[]): void;
}

const NO_BYTES = new Uint8Array(0);
/** The election timeout doubles at most this often. */
const DOUBLINGS_MAX = 3;

/**
 * The state that all roles of a replica share: hard state, log outline, high watermark and the current step's effects.
 */
export class Replica {
  nowMs = 0;
  effects = new EffectsBuilder();
  /** The leader that this replica currently recognises. The one in the hard state may have resigned or timed out. */
  leader: Peer | undefined;
  /** The latest epoch whose leader has resigned. Later reports of that leader are stale. */
  endedEpoch = -1;
  /** The number of elections since the last leader, both its own and those that it observed. */
  attempts = 0;
  transitions!: Transitions;
  readonly outline: LogOutline;
  readonly sent = new Map<number, Sent>();
  readonly #knownPeers = new Map<NodeId, Peer>();
  #hard: HardState;
  #highWatermark: Offset;
  #correlation = 0;

  constructor(
    readonly config: RaftConfig,
    restored: HardState,
    log: LogShape,
  ) {
    this.#hard = restored;
    this.outline = new LogOutline(log, config.initialVoters);
    this.#highWatermark = log.snapshots.at(-1)?.endOffset ?? toOffset(0);
    const lastEpoch = this.outline.lastEpoch;
    if (lastEpoch <= restored.epoch) return;
    this.#hard = { ...restored, epoch: lastEpoch, votedFor: undefined, leaderId: undefined };
  }

  get hard(): HardState {
    return this.#hard;
  }

  get epoch(): Epoch {
    return this.#hard.epoch;
  }

  get self(): ReplicaKey {
    return this.config.self;
  }

  get highWatermark(): Offset {
    return this.#highWatermark;
  }

  /** Whether every appended record is synced. */
  get isSynced(): boolean {
    return this.outline.stableEnd === this.outline.endOffset;
  }

  get isVoter(): boolean {
    return this.outline.voters.has(this.self);
  }

  /**
   * True for an initial voter with an empty log. Either this is its first start, or its disk was wiped and given the
   * same directory id again. In the second case it has lost its votes and acknowledged records, so neither may count.
   * Until it is confirmed as new, it only takes part in a first election among equally empty logs.
   */
  get mayHaveForgotten(): boolean {
    const { voters, endOffset } = this.outline;
    return this.#hard.mayHaveForgotten && endOffset === 0 && voters.size > 1 && voters.has(this.self);
  }

  /**
   * Whether the replica may start an election: it is a voter and needs no repair. A voter whose removal is not known to
   * be committed may too, because it may be needed to commit that removal (Ongaro's thesis, 4.2.2).
   */
  get canStartElection(): boolean {
    if (this.#hard.needsRepair) return false;
    const { outline } = this;
    return (
      this.isVoter || (outline.votersOffset >= this.#highWatermark && outline.earlierVoters?.has(this.self) === true)
    );
  }

  persist(change: Partial<HardState>): void {
    const before = this.#hard;
    this.#hard = { ...before, ...change };
    invariant(this.#hard.epoch >= before.epoch, 'the epoch never decreases');
    this.effects.persist = this.#hard;
  }

  /** Moves to a later epoch, with no leader and no vote. */
  enterEpoch(epoch: Epoch): void {
    if (epoch <= this.epoch) return;
    this.attempts += 1;
    this.persist({ epoch, votedFor: undefined, leaderId: undefined });
  }

  send(to: Peer, request: RaftRequest): void {
    const correlation = ++this.#correlation;
    this.sent.set(correlation, { to, request, deadlineMs: this.nowMs + this.config.requestTimeoutMs });
    this.effects.send.push({ to, correlation, request });
  }

  respond(ticket: number, response: RaftResponse): void {
    this.effects.answers.push({ ticket, response });
  }

  /** Returns the leader information that every response carries. */
  leadership(errorCode: RaftErrorCode): Leadership {
    const { leader } = this;
    const nodeEndpoints = leader !== undefined && leader.endpoints.length > 0 ? [leader] : [];
    return { errorCode, leaderId: leader?.id ?? NO_LEADER, leaderEpoch: this.epoch, nodeEndpoints };
  }

  append(count: number, bytes: Uint8Array, control?: ControlRecord): LogBatch {
    const { epoch } = this;
    const batch = {
      baseOffset: this.outline.endOffset,
      epoch,
      count,
      bytes,
      ...(control !== undefined && { control }),
    };
    this.outline.append(batch);
    this.effects.append.push(batch);
    return batch;
  }

  appendControl(control: ControlRecord): LogBatch {
    return this.append(1, NO_BYTES, control);
  }

  /** Advances the high watermark and returns whether it moved. A lower value is ignored. */
  commitTo(highWatermark: Offset): boolean {
    if (highWatermark <= this.#highWatermark) return false;
    invariant(highWatermark <= this.outline.endOffset, 'the high watermark is not beyond the log end');
    this.#highWatermark = highWatermark;
    this.effects.committedTo = highWatermark;
    return true;
  }

  /** Truncates records that the leader does not have. The log is never truncated below the high watermark. */
  truncateTo(endOffset: Offset): void {
    invariant(endOffset >= this.#highWatermark, 'committed records are never truncated');
    this.outline.truncateTo(endOffset);
    this.effects.truncateTo = endOffset;
  }

  learn(peer: Peer): void {
    if (peer.endpoints.length > 0) this.#knownPeers.set(peer.id, peer);
  }

  /** Returns a node's endpoints. Those learned from messages take precedence over those in the voter set. */
  peerOf(id: NodeId): Peer {
    return this.#knownPeers.get(id) ?? { id, endpoints: this.outline.voters.byId(id)?.endpoints ?? [] };
  }

  /** Returns the voters other than this node. */
  otherVoters(): readonly ReplicaKey[] {
    return this.outline.voters.toArray().filter(({ id }) => id !== this.self.id);
  }

  /** Returns a random duration between `ms` and twice that. */
  jittered(ms: number): number {
    return ms + this.config.random.below(Math.max(1, Math.ceil(ms)));
  }

  /**
   * Returns how long to wait for an election. It doubles after each failed one: on an overloaded disk or machine a vote
   * can take longer than the timeout, and no election would ever complete.
   */
  electionWaitMs(): number {
    return this.jittered(this.config.electionTimeoutMs * 2 ** Math.min(this.attempts, DOUBLINGS_MAX));
  }

  nextEpoch(): Epoch {
    return toEpoch(this.epoch + 1);
  }
}
