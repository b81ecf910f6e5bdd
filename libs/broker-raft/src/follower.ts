import type { NodeId, Offset } from '@trunkline/kernel';
import { endOf, type LogBatch, type SnapshotId } from './log-batch.js';
import {
  NO_RECORDS,
  type FetchResponse,
  type FetchSnapshotResponse,
  type RaftRequest,
  type RaftResponse,
} from './messages.js';
import type { Replica, Sent } from './replica.js';
import { RoleState } from './role.js';
import { fetchRequest } from './unattached.js';
import { sameEndpoints, type Peer, type Voter } from './voters.js';

/** The number of consecutive refused connections after which the leader is considered down. */
const REFUSALS_MAX = 2;

/**
 * Fetches the leader's log. Only one fetch is in flight, and the next is sent only once the received records are
 * synced, because a fetch offset acknowledges everything before it. While its disk is slow, the follower sends
 * keep-alives.
 */
export class Follower extends RoleState {
  readonly kind = 'follower';
  #electionAtMs: number;
  #fetchAtMs = Number.POSITIVE_INFINITY;
  #hasFetched = false;
  #refusals = 0;
  /** A fetch is in flight. */
  #isFetching = false;
  #snapshot: { readonly id: SnapshotId; readonly position: number } | undefined;
  #isInstalling = false;
  /** The high watermark from the leader's last response; -1 if the leader does not know it yet. */
  #leaderHighWatermark = -1;
  #updateAtMs = 0;

  constructor(
    replica: Replica,
    private readonly leader: Peer,
  ) {
    super(replica);
    this.#electionAtMs = this.#nextElectionAtMs();
  }

  override get wakeAtMs(): number {
    return Math.min(this.#electionAtMs, this.#fetchAtMs);
  }

  get isLeaderAlive(): boolean {
    return this.#hasFetched && this.#refusals < REFUSALS_MAX;
  }

  override start(): void {
    this.#fetch();
  }

  override tick(): void {
    const { nowMs, transitions, epoch, canStartElection, isSynced } = this.replica;
    if (this.#electionAtMs <= nowMs)
      return canStartElection ? transitions.prospective() : transitions.unattached(epoch);
    if (this.#fetchAtMs > nowMs) return;
    if (isSynced) this.#fetch();
    else this.#sendKeepAlive();
  }

  override extendTimeouts(untilMs: number): void {
    this.#electionAtMs = Math.max(this.#electionAtMs, untilMs);
  }

  /** Rejects pre-votes while the leader is alive. A pre-vote from the leader itself shows that it no longer leads. */
  override rejectsPreVoteFrom(candidate: NodeId): boolean {
    return this.isLeaderAlive && candidate !== this.leader.id;
  }

  override stable(): void {
    this.#repairIfCaughtUp();
    this.#fetch();
  }

  override onResponse({ request }: Sent, response: RaftResponse): void {
    if (response.api === 'update-raft-voter' || request.api === 'update-raft-voter') return;
    const isKeepAlive = isKeepAliveRequest(request);
    if (!isKeepAlive) this.#isFetching = false;
    if (response.errorCode === 'NOT_LEADER_OR_FOLLOWER') return this.#onLeaderResigned();
    if (response.errorCode !== 'NONE') {
      if (isKeepAlive) return;
      this.#snapshot = undefined;
      return this.#fetchLater();
    }
    this.#hasFetched = true;
    this.#refusals = 0;
    this.#electionAtMs = this.#nextElectionAtMs();
    if (isKeepAlive) return;
    if (response.api === 'fetch') this.#onFetchResponse(response);
    else if (response.api === 'fetch-snapshot') this.#onSnapshotChunk(response);
    this.#updateEndpoints();
  }

  override onNoResponse({ request }: Sent, refused: boolean): void {
    if (request.api !== 'fetch' && request.api !== 'fetch-snapshot') return;
    const isKeepAlive = isKeepAliveRequest(request);
    if (!isKeepAlive) this.#isFetching = false;
    this.#refusals = refused ? this.#refusals + 1 : 0;
    if (this.#refusals === REFUSALS_MAX) {
      const { nowMs, config } = this.replica;
      // The leader refuses connections, so there is no need to wait for the fetch timeout.
      this.#electionAtMs = Math.min(
        this.#electionAtMs,
        nowMs + config.random.below(Math.ceil(config.electionTimeoutMs / 2)),
      );
    }
    if (!isKeepAlive) this.#fetchLater();
  }

  /** Continues after the fetched snapshot was installed and the log was reset to its end offset. */
  installed(id: SnapshotId, voters: readonly Voter[]): void {
    this.#isInstalling = false;
    this.replica.outline.reset(id, voters);
    this.replica.commitTo(id.endOffset);
    this.#electionAtMs = this.#nextElectionAtMs();
    this.#fetch();
  }

  snapshotRefused(): void {
    this.#isInstalling = false;
    this.#fetchLater();
  }

  #nextElectionAtMs(): number {
    const { nowMs, config } = this.replica;
    return nowMs + config.fetchTimeoutMs + config.random.below(Math.ceil(config.electionTimeoutMs / 2));
  }

  #fetch(): void {
    const { config, nowMs, isSynced } = this.replica;
    this.#fetchAtMs = Number.POSITIVE_INFINITY;
    if (this.#isFetching || this.#isInstalling) return;
    if (!isSynced) {
      this.#fetchAtMs = nowMs + config.fetchMaxWaitMs;
      return;
    }
    this.#isFetching = true;
    if (this.#snapshot === undefined) {
      return this.replica.send(this.leader, fetchRequest(this.replica, config.fetchMaxWaitMs));
    }
    this.replica.send(this.leader, {
      api: 'fetch-snapshot',
      clusterId: config.clusterId,
      replicaId: this.replica.self.id,
      replicaDirectoryId: this.replica.self.directoryId,
      currentLeaderEpoch: this.replica.epoch,
      snapshotId: this.#snapshot.id,
      position: this.#snapshot.position,
      maxBytes: config.fetchBytesMax,
    });
  }

  /**
   * Sends a fetch for no bytes while a sync is slow. Without it the leader's check-quorum would count this follower as
   * lost, and the follower would time out too. It acknowledges only synced records, and its response carries none.
   */
  #sendKeepAlive(): void {
    this.#fetchAtMs = this.replica.nowMs + this.replica.config.fetchMaxWaitMs;
    this.replica.send(this.leader, { ...fetchRequest(this.replica, 0), maxBytes: NO_RECORDS });
  }

  #fetchLater(): void {
    this.#fetchAtMs = this.replica.nowMs + this.replica.config.retryBackoffMs;
  }

  /** Handles a response in which the leader of this epoch says that it no longer leads. */
  #onLeaderResigned(): void {
    this.replica.endedEpoch = this.replica.epoch;
    this.replica.transitions.unattached(this.replica.epoch);
  }

  #onFetchResponse(response: FetchResponse): void {
    const { divergingEpoch, snapshotId, records } = response;
    if (divergingEpoch !== undefined) {
      if (!this.#truncate(divergingEpoch)) return this.#fetchLater();
    } else if (snapshotId !== undefined) {
      if (snapshotId.endOffset <= this.replica.highWatermark) return this.#fetchLater();
      this.#snapshot = { id: snapshotId, position: 0 };
    } else {
      if (!this.#continuesLog(records)) return this.#fetchLater();
      for (const batch of records) {
        this.replica.outline.append(batch);
        this.replica.effects.append.push(batch);
      }
      this.#commitTo(response.highWatermark);
      this.#repairIfCaughtUp();
    }
    this.#fetch();
  }

  /** Whether the batches continue the log without gaps, with non-decreasing epochs up to the current one. */
  #continuesLog(records: readonly LogBatch[]): boolean {
    let { endOffset, lastEpoch } = this.replica.outline;
    for (const batch of records) {
      if (batch.baseOffset !== endOffset || batch.epoch < lastEpoch || batch.epoch > this.replica.epoch) return false;
      if (batch.count <= 0) return false;
      endOffset = endOf(batch);
      lastEpoch = batch.epoch;
    }
    return true;
  }

  #commitTo(highWatermark: Offset): void {
    const { endOffset } = this.replica.outline;
    this.#leaderHighWatermark = highWatermark;
    this.replica.commitTo(highWatermark < endOffset ? highWatermark : endOffset);
  }

  /** Clears `needsRepair` once every committed record is synced again, after which the replica may vote. */
  #repairIfCaughtUp(): void {
    const { hard, outline } = this.replica;
    if (!hard.needsRepair || this.#leaderHighWatermark < 0) return;
    if (outline.stableEnd >= this.#leaderHighWatermark) this.replica.persist({ needsRepair: false });
  }

  /** Truncates the log to the end of the last epoch that both logs share (KIP-101, KIP-595). Returns whether it did. */
  #truncate(diverging: NonNullable<FetchResponse['divergingEpoch']>): boolean {
    const { outline } = this.replica;
    const own = outline.endOffsetFor(diverging.epoch);
    const leaderEndsEarlier = own.epoch === diverging.epoch && diverging.endOffset < own.endOffset;
    const target = leaderEndsEarlier ? diverging.endOffset : own.endOffset;
    if (target >= outline.endOffset) return false;
    this.replica.truncateTo(target);
    return true;
  }

  #onSnapshotChunk(response: FetchSnapshotResponse): void {
    const expected = this.#snapshot;
    const isExpected =
      expected !== undefined &&
      expected.id.endOffset === response.snapshotId.endOffset &&
      expected.id.epoch === response.snapshotId.epoch &&
      expected.position === response.position;
    if (!isExpected) return this.#fetchLater();
    const { id, position } = expected;
    const bytes = response.unalignedRecords;
    const end = position + bytes.byteLength;
    if (end < response.size && bytes.byteLength === 0) return this.#fetchLater();
    this.replica.effects.snapshotChunk = { id, position, bytes };
    if (end < response.size) {
      this.#snapshot = { id, position: end };
      return this.#fetch();
    }
    this.#snapshot = undefined;
    this.#isInstalling = true;
    this.replica.effects.installSnapshot = id;
  }

  /** Sends UpdateRaftVoter if this voter's endpoints differ from those in the voter set (KIP-853). */
  #updateEndpoints(): void {
    const { config, nowMs, outline, self, epoch } = this.replica;
    const ownVoter = outline.voters.byId(self.id);
    if (ownVoter === undefined || !outline.voters.has(self) || nowMs < this.#updateAtMs) return;
    if (config.endpoints.length === 0 || sameEndpoints(ownVoter.endpoints, config.endpoints)) return;
    this.#updateAtMs = nowMs + config.fetchTimeoutMs;
    this.replica.send(this.leader, {
      api: 'update-raft-voter',
      clusterId: config.clusterId,
      currentLeaderEpoch: epoch,
      voterId: self.id,
      voterDirectoryId: self.directoryId,
      listeners: config.endpoints,
    });
  }
}

function isKeepAliveRequest(request: RaftRequest): boolean {
  return request.api === 'fetch' && request.maxBytes === NO_RECORDS;
}
