import { offset as toOffset, type Offset } from '@trunkline/kernel';
import { endOf } from './log-batch.js';
import { ParkedFetches } from './fetches.js';
import { Membership } from './membership.js';
import type { FetchRequest, FetchSnapshotRequest, MembershipRequest, RaftErrorCode, RaftResponse } from './messages.js';
import { ProgressTable } from './progress.js';
import type { Replica, Sent } from './replica.js';
import { RoleState } from './role.js';
import { EpochAnnouncer } from './epoch-announcer.js';
import type { ReplicaKey } from './voters.js';

interface Proposal {
  readonly ticket: number;
  readonly baseOffset: Offset;
  readonly endOffset: Offset;
  readonly sizeBytes: number;
}

/** A leader resigns after this many fetch timeouts without fetches from a majority, as in Kafka. */
const CHECK_QUORUM_FACTOR = 1.5;
const NOT_APPENDED = toOffset(-1);

/**
 * The leader role. It appends proposals and responds to parked fetches immediately. A record of its own epoch is
 * committed once a majority has synced it.
 */
export class Leader extends RoleState {
  readonly kind = 'leader';
  readonly #startOffset: Offset;
  readonly #progress: ProgressTable;
  readonly #fetches: ParkedFetches;
  readonly #membership: Membership;
  readonly #announcer: EpochAnnouncer;
  #proposals: Proposal[] = [];
  #uncommittedBytes = 0;
  /** Whether the first record of this epoch has been appended. */
  #hasAppended = false;
  #isReady = false;
  #graceUntilMs = 0;
  /** The deadline of a requested resignation. */
  #resignsAtMs = Number.POSITIVE_INFINITY;

  constructor(
    replica: Replica,
    private readonly grantingVoters: readonly ReplicaKey[],
  ) {
    super(replica);
    this.#startOffset = replica.outline.endOffset;
    const isReady = (): boolean => this.#isReady;
    this.#progress = new ProgressTable(replica, replica.nowMs);
    this.#fetches = new ParkedFetches(replica, this.#progress, isReady);
    this.#membership = new Membership(replica, this.#progress, isReady);
    this.#announcer = new EpochAnnouncer(replica, this.#progress);
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  get progress(): ProgressTable {
    return this.#progress;
  }

  override get wakeAtMs(): number {
    return Math.min(
      this.#fetches.wakeAtMs,
      this.#membership.wakeAtMs,
      this.#announcer.wakeAtMs,
      this.#checkQuorumDeadlineMs(),
      this.#resignsAtMs,
    );
  }

  override start(): void {
    this.#appendLeaderChangeIfDue();
    this.#announcer.tick();
  }

  /**
   * Appends the first records of the epoch. The very first leader of a quorum waits until a majority follows it. If it
   * crashes before that, its log is still empty, so voters that do not yet know whether they are new
   * (`Replica.mayHaveForgotten`) can elect it again. Later leaders append immediately.
   */
  #appendLeaderChangeIfDue(): void {
    if (this.#hasAppended || (this.#startOffset === 0 && this.#progress.majorityEnd() < 0)) return;
    this.#hasAppended = true;
    const { outline, self } = this.replica;
    const voters = outline.voters.toArray();
    this.replica.appendControl({
      kind: 'leader-change',
      leaderId: self.id,
      voters: voters.map(({ id, directoryId }) => ({ id, directoryId })),
      grantingVoters: this.grantingVoters,
    });
    // The initial voters come from configuration. From here on the log is the only source of the voter set.
    if (outline.votersOffset < 0) this.replica.appendControl({ kind: 'voters', voters });
  }

  override tick(): void {
    const { nowMs, transitions } = this.replica;
    if (this.#checkQuorumDeadlineMs() <= nowMs || this.#resignsAtMs <= nowMs) {
      return transitions.resigned(this.#progress.successors());
    }
    this.#announcer.tick();
  }

  override extendTimeouts(untilMs: number): void {
    this.#graceUntilMs = untilMs;
  }

  override rejectsPreVoteFrom(): boolean {
    return true;
  }

  override onResponse(sent: Sent, response: RaftResponse): void {
    this.#announcer.onResponse(sent, response);
  }

  override onNoResponse(sent: Sent, _refused: boolean): void {
    this.#announcer.onNoResponse(sent);
  }

  fetch(ticket: number, request: FetchRequest): void {
    this.#fetches.handle(ticket, request);
  }

  fetchSnapshot(ticket: number, request: FetchSnapshotRequest): void {
    const { outline, config } = this.replica;
    const { snapshotId, position, maxBytes } = request;
    this.#progress.recordContact({ id: request.replicaId, directoryId: request.replicaDirectoryId });
    const isKnown = outline.snapshots.some(
      ({ endOffset, epoch }) => endOffset === snapshotId.endOffset && epoch === snapshotId.epoch,
    );
    const responseWith = (errorCode: RaftErrorCode): RaftResponse => ({
      api: 'fetch-snapshot',
      ...this.replica.leadership(errorCode),
      snapshotId,
      size: 0,
      position,
      unalignedRecords: new Uint8Array(0),
    });
    if (!isKnown) return this.replica.respond(ticket, responseWith('SNAPSHOT_NOT_FOUND'));
    if (position < 0) return this.replica.respond(ticket, responseWith('POSITION_OUT_OF_RANGE'));
    const readSnapshot = { id: snapshotId, position, bytesMax: Math.min(maxBytes, config.fetchBytesMax) };
    this.replica.effects.answers.push({ ticket, response: responseWith('NONE'), readSnapshot });
  }

  changeVoters(ticket: number, request: MembershipRequest): void {
    this.#membership.handle(ticket, request);
  }

  propose(ticket: number, epoch: number, count: number, bytes: Uint8Array): void {
    if (epoch !== this.replica.epoch || !this.#hasAppended || Number.isFinite(this.#resignsAtMs)) {
      return this.#settled(ticket, 'NOT_LEADER_OR_FOLLOWER');
    }
    const exceedsLimit = this.#uncommittedBytes + bytes.byteLength > this.replica.config.uncommittedBytesMax;
    if (exceedsLimit && this.#uncommittedBytes > 0) return this.#settled(ticket, 'THROTTLING_QUOTA_EXCEEDED');
    const batch = this.replica.append(count, bytes);
    const { baseOffset } = batch;
    this.#proposals.push({ ticket, baseOffset, endOffset: endOf(batch), sizeBytes: bytes.byteLength });
    this.#uncommittedBytes += bytes.byteLength;
  }

  /** Resigns once all records are committed, or after `resignWaitMsMax`. A single voter has no successor and stays. */
  resign(): void {
    const { nowMs, config } = this.replica;
    if (this.replica.otherVoters().length === 0 || Number.isFinite(this.#resignsAtMs)) return;
    this.#resignsAtMs = nowMs + config.resignWaitMsMax;
  }

  override afterStep(): void {
    this.#appendLeaderChangeIfDue();
    this.#commit();
    this.#membership.afterStep();
    this.#commit(); // A smaller voter set may have a majority that the larger one lacked.
    this.#fetches.afterStep();
    const { outline, highWatermark, transitions, isVoter } = this.replica;
    const isRemoved = !isVoter && highWatermark > outline.votersOffset;
    const isDone = Number.isFinite(this.#resignsAtMs) && highWatermark === outline.endOffset;
    if (isRemoved || isDone) transitions.resigned(this.#progress.successors());
  }

  override leave(): void {
    this.#fetches.abandon();
    this.#membership.abandon();
    for (const { ticket, baseOffset, endOffset } of this.#proposals) {
      this.#settled(ticket, 'NOT_LEADER_OR_FOLLOWER', baseOffset, toOffset(endOffset - 1));
    }
    this.#proposals = [];
    this.#uncommittedBytes = 0;
  }

  #checkQuorumDeadlineMs(): number {
    const { config } = this.replica;
    const limitMs = config.fetchTimeoutMs * CHECK_QUORUM_FACTOR;
    return Math.max(this.#progress.majorityContactAtMs() + limitMs, this.#graceUntilMs);
  }

  /**
   * Advances the high watermark. Records of earlier epochs are never committed by counting their replicas, only
   * indirectly through a later record of this epoch.
   */
  #commit(): void {
    const end = this.#progress.majorityEnd();
    if (end <= this.#startOffset || !this.replica.commitTo(toOffset(end))) return;
    const open = this.#proposals.findIndex(({ endOffset }) => endOffset > end);
    const done = this.#proposals.splice(0, open < 0 ? this.#proposals.length : open);
    for (const { ticket, baseOffset, endOffset, sizeBytes } of done) {
      this.#uncommittedBytes -= sizeBytes;
      this.#settled(ticket, 'NONE', baseOffset, toOffset(endOffset - 1));
    }
    if (this.#isReady) return;
    this.#isReady = true;
    this.#membership.updateSelf();
  }

  #settled(ticket: number, errorCode: RaftErrorCode, baseOffset = NOT_APPENDED, lastOffset = NOT_APPENDED): void {
    this.replica.effects.settled.push({ ticket, errorCode, baseOffset, lastOffset });
  }
}
