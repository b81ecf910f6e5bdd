import { invariant, type Epoch, type NodeId, type Offset } from '@trunkline/kernel';
import { Candidate, successorRank } from './candidate.js';
import type { RaftConfig } from './config.js';
import { EffectsBuilder } from './effects-builder.js';
import type { Effects, Input, Role, StableMark } from './effects.js';
import { Follower } from './follower.js';
import type { HardState } from './hard-state.js';
import type { LogShape, SnapshotId } from './log-batch.js';
import { Leader } from './leader.js';
import { NO_LEADER, type BeginQuorumEpochRequest, type EndQuorumEpochRequest, type RaftResponse } from './messages.js';
import { Replica, type Sent } from './replica.js';
import { Requests } from './requests.js';
import { Resigned } from './resigned.js';
import type { RoleState } from './role.js';
import type { RaftStatus } from './status.js';
import { Unattached } from './unattached.js';
import { isSame, type Peer, type ReplicaKey, type Voter } from './voters.js';

/**
 * One replica of a replicated log. It implements Kafka's KRaft variant of Raft (KIP-595, 630, 853, 996, 1166), in which
 * followers pull.
 *
 * The class is synchronous and pure: it has no clock, disk or network, and uses only the configured random source.
 * `step` takes one input and returns the {@link Effects} to perform. Start it with a `tick`.
 *
 * Its guarantees hold only if effects are performed in order and `stable` is reported only for synced records. It does
 * not offer linearizable reads without an append.
 */
export class Raft {
  readonly #replica: Replica;
  readonly #requests: Requests;
  #role: RoleState;
  #reportedRole: Role;
  #requestedMark: StableMark | undefined;
  #wakeAtMs = 0;
  /** The last tick was late, and peers were given a grace period for it. */
  #wasLate = false;
  /** While set, the next input must be the outcome of installing this snapshot. */
  #installing: SnapshotId | undefined;
  /** A known leader that this replica may not follow yet, because it may have lost state. */
  #pendingLeader: { readonly leader: Peer; readonly epoch: Epoch } | undefined;

  /** `restored` and `log` come from the storage. Build `config` with `raftConfig`. */
  constructor(config: RaftConfig, restored: HardState, log: LogShape) {
    this.#replica = new Replica(config, restored, log);
    this.#replica.transitions = {
      unattached: (epoch, electionInMs) => this.#unattached(epoch, electionInMs),
      prospective: () => this.#enter(new Candidate(this.#replica, 'prospective'), undefined),
      candidate: () => this.#candidate(),
      lead: (grantingVoters) => this.#lead(grantingVoters),
      follow: (leader, epoch) => this.#follow(leader, epoch),
      resigned: (preferred) => this.#resigned(preferred),
    };
    this.#requests = new Requests(this.#replica, () => this.#role, {
      onBeginEpoch: (request) => this.#onBeginEpoch(request),
      onEndEpoch: (request) => this.#onEndEpoch(request),
    });
    this.#role = new NotStarted(this.#replica);
    this.#reportedRole = this.#currentRole();
  }

  /**
   * Processes one input. `nowMs` must be monotonic. Throws InvariantViolated on an internal error, after which the
   * replica must be stopped.
   */
  step(input: Input, nowMs: number): Effects {
    const replica = this.#replica;
    invariant(nowMs >= replica.nowMs, 'time never goes backwards');
    const isOutcome = input.kind === 'snapshot-installed' || input.kind === 'snapshot-refused';
    invariant((this.#installing !== undefined) === isOutcome, 'a snapshot is installed before anything else happens');
    replica.nowMs = nowMs;
    replica.effects = new EffectsBuilder();
    if (this.#role instanceof NotStarted) this.#initialise();
    this.#dispatch(input);
    this.#role.afterStep();
    this.#installing = replica.effects.installSnapshot;
    this.#requestSync();
    this.#reportRole();
    this.#wakeAtMs = this.#nextWakeMs();
    return replica.effects.build(this.#wakeAtMs);
  }

  /** Returns the voters for a snapshot that ends at `endOffset`, which must be committed. */
  votersAt(endOffset: Offset): readonly Voter[] {
    invariant(endOffset <= this.#replica.highWatermark, 'a snapshot contains only committed records');
    return this.#replica.outline.votersAt(endOffset).toArray();
  }

  /** Returns the id of a snapshot that ends at `endOffset`, which must be committed. */
  snapshotIdAt(endOffset: Offset): SnapshotId {
    invariant(endOffset <= this.#replica.highWatermark, 'a snapshot contains only committed records');
    return this.#replica.outline.snapshotIdAt(endOffset);
  }

  status(): RaftStatus {
    const { self, isVoter, epoch, leader, highWatermark, outline, hard } = this.#replica;
    const role = this.#role;
    const isLeader = role instanceof Leader;
    return {
      self,
      role: role.kind,
      isVoter,
      isReady: isLeader && role.isReady,
      hasQuorum: isLeader ? role.isReady : role instanceof Follower && role.isLeaderAlive,
      epoch,
      leaderId: leader?.id,
      highWatermark,
      logStartOffset: outline.startOffset,
      logEndOffset: outline.endOffset,
      stableEndOffset: outline.stableEnd,
      snapshots: [...outline.snapshots],
      voters: outline.voters.toArray(),
      needsRepair: hard.needsRepair,
      mayHaveForgotten: this.#replica.mayHaveForgotten,
      voterProgress: isLeader ? role.progress.voters() : [],
      observerProgress: isLeader ? role.progress.observers() : [],
    };
  }

  #dispatch(input: Input): void {
    const replica = this.#replica;
    switch (input.kind) {
      case 'tick':
        return this.#tick();
      case 'request':
        return this.#requests.handle(input.ticket, input.request);
      case 'response':
        return this.#onResponse(input.correlation, input.response);
      case 'unanswered':
        return this.#onNoResponse(input.correlation, input.refused);
      case 'propose':
        if (this.#role instanceof Leader) {
          return this.#role.propose(input.ticket, input.epoch, input.count, input.bytes);
        }
        replica.effects.settled.push({ ticket: input.ticket, errorCode: 'NOT_LEADER_OR_FOLLOWER', ...NOT_APPENDED });
        return;
      case 'stable':
        if (replica.outline.confirm(input, replica.epoch)) this.#role.stable();
        return;
      case 'snapshot-taken':
        invariant(input.id.endOffset <= replica.highWatermark, 'a snapshot contains only committed records');
        replica.effects.startAt = replica.outline.addSnapshot(input.id);
        return;
      case 'snapshot-installed':
        invariant(this.#role instanceof Follower, 'only a follower loads a snapshot');
        return this.#role.installed(input.id, input.voters);
      case 'snapshot-refused':
        invariant(this.#role instanceof Follower, 'only a follower loads a snapshot');
        return this.#role.snapshotRefused();
      case 'is-new':
        return this.#confirmNew();
      case 'resign':
        if (this.#role instanceof Leader) this.#role.resign();
        return;
    }
  }

  /**
   * A very late tick means that this process was stalled, not that its peers were silent: their messages may be waiting
   * to be read. They get one grace period.
   */
  #tick(): void {
    const { nowMs, config } = this.#replica;
    const graceMs = config.fetchTimeoutMs / 4;
    const isLate = nowMs - this.#wakeAtMs > graceMs;
    if (isLate && !this.#wasLate) this.#role.extendTimeouts(nowMs + graceMs);
    this.#wasLate = isLate;
    for (const [correlation, sent] of this.#replica.sent) {
      if (sent.deadlineMs > nowMs) continue;
      this.#replica.sent.delete(correlation);
      this.#role.onNoResponse(sent, false);
    }
    this.#role.tick();
  }

  #nextWakeMs(): number {
    let first = this.#role.wakeAtMs;
    for (const { deadlineMs } of this.#replica.sent.values()) first = Math.min(first, deadlineMs);
    return first;
  }

  /**
   * Chooses the initial role. A replica that was leader or candidate before a restart cannot be so again in that epoch.
   */
  #initialise(): void {
    const { hard, self, isVoter, outline } = this.#replica;
    this.#wakeAtMs = this.#replica.nowMs;
    if (isVoter && outline.voters.size === 1) return this.#unattached(hard.epoch, 0);
    if (hard.leaderId === self.id) return this.#resigned(this.#replica.otherVoters());
    if (hard.leaderId !== undefined) return this.#follow(this.#replica.peerOf(hard.leaderId), hard.epoch);
    this.#unattached(hard.epoch);
  }

  #onResponse(correlation: number, response: RaftResponse): void {
    const replica = this.#replica;
    const sent = replica.sent.get(correlation);
    if (sent === undefined) return;
    replica.sent.delete(correlation);
    for (const peer of response.nodeEndpoints) replica.learn(peer);
    if (response.errorCode === 'INCONSISTENT_CLUSTER_ID') return this.#role.onNoResponse(sent, false);
    if (this.#learnLeader(sent, response)) return;
    this.#role.onResponse(sent, response);
  }

  /**
   * Changes role if a response reveals a new leader or epoch, and returns whether it did.
   *
   * A candidate ignores reports of the leader that it has just lost. Other voters may still reach that leader, or name
   * it while granting a vote, and a candidate that returned to it each time would never be elected (KAFKA-17641). Only
   * a response from the leader itself shows that it is reachable again.
   */
  #learnLeader({ to }: Sent, response: RaftResponse): boolean {
    const { leaderId, leaderEpoch } = response;
    const { epoch, leader, self, endedEpoch } = this.#replica;
    if (response.api === 'vote' && response.voteGranted && leaderEpoch === epoch) return false;
    if (leaderEpoch === epoch && this.#hasLost(leaderId) && to.id !== leaderId) return false;
    const hasLeader = leaderId !== NO_LEADER && leaderId !== self.id;
    if (leaderEpoch > epoch) {
      if (hasLeader) this.#follow(this.#replica.peerOf(leaderId), leaderEpoch);
      else this.#unattached(leaderEpoch);
      return true;
    }
    const isNewInformation = hasLeader && leaderEpoch === epoch && leader === undefined && endedEpoch !== epoch;
    if (isNewInformation && !(this.#role instanceof Resigned)) {
      this.#follow(this.#replica.peerOf(leaderId), leaderEpoch);
      return true;
    }
    return false;
  }

  /** Whether this replica started its election because this leader of the current epoch timed out. */
  #hasLost(leaderId: NodeId): boolean {
    return this.#role instanceof Candidate && this.#replica.hard.leaderId === leaderId;
  }

  #onNoResponse(correlation: number, refused: boolean): void {
    const sent = this.#replica.sent.get(correlation);
    if (sent === undefined) return;
    this.#replica.sent.delete(correlation);
    this.#role.onNoResponse(sent, refused);
  }

  #onBeginEpoch({ leaderId, leaderEpoch, leaderEndpoints }: BeginQuorumEpochRequest): void {
    this.#replica.learn({ id: leaderId, endpoints: leaderEndpoints });
    const { epoch, leader } = this.#replica;
    if (leaderEpoch === epoch && (leader?.id === leaderId || this.#hasLost(leaderId))) return;
    this.#follow(this.#replica.peerOf(leaderId), leaderEpoch);
  }

  /** Handles a resignation. The first preferred successor starts an election immediately, the others at intervals. */
  #onEndEpoch({ leaderEpoch, preferredCandidates }: EndQuorumEpochRequest): void {
    const { config, self } = this.#replica;
    this.#replica.endedEpoch = Math.max(this.#replica.endedEpoch, leaderEpoch);
    const preferred = preferredCandidates.map(({ candidateId, candidateDirectoryId }) => ({
      id: candidateId,
      directoryId: candidateDirectoryId,
    }));
    const rank = successorRank(preferred, self);
    this.#unattached(leaderEpoch, rank < 0 ? undefined : rank * config.electionTimeoutMs);
  }

  #unattached(epoch: Epoch, electionInMs?: number): void {
    this.#replica.enterEpoch(epoch);
    this.#enter(new Unattached(this.#replica, electionInMs), undefined);
  }

  #candidate(): void {
    this.#replica.persist({ epoch: this.#replica.nextEpoch(), votedFor: this.#replica.self, leaderId: undefined });
    this.#enter(new Candidate(this.#replica, 'candidate'), undefined);
  }

  #lead(grantingVoters: readonly ReplicaKey[]): void {
    const { self, config, hard } = this.#replica;
    invariant(hard.votedFor !== undefined && isSame(hard.votedFor, self), 'a leader voted for itself');
    this.#replica.attempts = 0;
    this.#replica.persist({ leaderId: self.id, mayHaveForgotten: false });
    this.#enter(new Leader(this.#replica, grantingVoters), { id: self.id, endpoints: config.endpoints });
  }

  #follow(leader: Peer, epoch: Epoch): void {
    const { hard, self, mayHaveForgotten } = this.#replica;
    const isChosen = epoch === hard.epoch && (hard.leaderId ?? hard.votedFor?.id) === leader.id;
    if (mayHaveForgotten && !isChosen) {
      if (epoch > hard.epoch) this.#unattached(epoch);
      this.#pendingLeader = { leader, epoch };
      return;
    }
    invariant(leader.id !== self.id, 'a replica does not follow itself');
    invariant(!(this.#role instanceof Leader) || epoch > this.#replica.epoch, 'an epoch has one leader');
    const isKnown = epoch === hard.epoch && hard.leaderId !== undefined;
    invariant(!isKnown || hard.leaderId === leader.id, 'an epoch has one leader');
    this.#replica.enterEpoch(epoch);
    if (!isKnown) this.#replica.persist({ leaderId: leader.id, mayHaveForgotten: false });
    this.#replica.attempts = 0;
    this.#enter(new Follower(this.#replica, leader), leader);
  }

  /** Handles the confirmation that the replica is new, after which it may follow a known leader. */
  #confirmNew(): void {
    const { epoch, endedEpoch, leader, hard } = this.#replica;
    if (hard.mayHaveForgotten) this.#replica.persist({ mayHaveForgotten: false });
    const found = this.#pendingLeader;
    this.#pendingLeader = undefined;
    if (found?.epoch === epoch && endedEpoch !== epoch && leader === undefined) this.#follow(found.leader, epoch);
  }

  #resigned(preferred: readonly ReplicaKey[]): void {
    this.#replica.endedEpoch = this.#replica.epoch;
    this.#enter(new Resigned(this.#replica, preferred), undefined);
  }

  #enter(role: RoleState, leader: Peer | undefined): void {
    const before = this.#role;
    this.#replica.sent.clear();
    this.#replica.leader = leader;
    this.#role = role;
    before.leave();
    role.start();
  }

  /** Requests a sync of the unsynced records. It does so again in each new epoch, because older marks are ignored. */
  #requestSync(): void {
    const mark = this.#replica.outline.mark(this.#replica.epoch);
    const before = this.#requestedMark;
    this.#requestedMark = mark;
    if (mark === undefined) return;
    const isSameMark =
      before?.endOffset === mark.endOffset && before.lastEpoch === mark.lastEpoch && before.epoch === mark.epoch;
    if (!isSameMark || this.#replica.effects.append.length > 0) this.#replica.effects.sync = mark;
  }

  #currentRole(): Role {
    const role = this.#role;
    const { epoch, leader } = this.#replica;
    return { kind: role.kind, epoch, leaderId: leader?.id, isReady: role instanceof Leader && role.isReady };
  }

  #reportRole(): void {
    const now = this.#currentRole();
    const { kind, epoch, leaderId, isReady } = this.#reportedRole;
    if (now.kind === kind && now.epoch === epoch && now.leaderId === leaderId && now.isReady === isReady) return;
    this.#reportedRole = now;
    this.#replica.effects.role = now;
  }
}

const NOT_APPENDED = { baseOffset: -1 as Offset, lastOffset: -1 as Offset };

/** The role before the first step. */
class NotStarted extends Unattached {
  constructor(replica: Replica) {
    super(replica, Number.POSITIVE_INFINITY);
  }
}
