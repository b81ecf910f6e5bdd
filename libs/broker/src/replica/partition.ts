import { ApiError, type Epoch, type NodeId, type Offset, type Uuid } from '@trunkline/kernel';
import type { AppendInfo, CommittedRead, Log, LogRead } from '@trunkline/broker-log';
import type { TopicConfig } from '@trunkline/broker-metadata';
import { isQueueBatch, type ProduceRules, RecordBatch } from '@trunkline/kafka-records';
import { CommitTracker, type WaitsFor } from './commit-tracker.js';
import { deletionStart } from './deletion.js';
import { FollowerRole } from './follower-role.js';
import { effectiveMinIsr, establishedReplicas, type FollowerFetch, lastStableOffset } from './isr.js';
import { type IsrOutcome, type IsrProposal, LeaderReplication } from './leader-replication.js';
import type {
  PartitionOptions,
  PartitionState,
  PartitionWatcher,
  IsrProposer,
  ReplicationContext,
} from './partition-types.js';
import { produceRules } from './produce-rules.js';
import { SavedEnd } from './saved-end.js';
import type { QueueHooks } from './queue-hooks.js';
import { TransactionGate } from './transactions/transaction-gate.js';
import type { CommitWaiter } from './uncommitted.js';

/** The leader epoch of a client that sent none. */
export const NO_EPOCH = -1;

const NOTHING: CommittedRead = { chunks: [], sizeBytes: 0, nextOffset: 0 as Offset, aborted: [] };

/**
 * A replica of a partition on this node: its log, its watermarks and their waiters.
 *
 * Everything here is synchronous. When the log reports an append as durable, or a follower reports its position, the
 * high watermark advances, the produces below it complete in offset order, and watchers are notified before the call
 * returns. An append in flush mode `os` and the fetches parked on it therefore complete in one tick.
 *
 * The watermark of a leader without followers is the durable end of its log. With followers, `LeaderReplication`
 * computes it. A follower takes it from its leader, up to its own durable end.
 */
export class Partition implements IsrProposer {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly index: number;
  readonly log: Log;
  /** Defined on the leader of a queue of the job store. */
  queue: QueueHooks | undefined;
  readonly #context: ReplicationContext;
  readonly #commits: CommitTracker;
  readonly #savedEnd: SavedEnd;
  readonly #watchers = new Set<PartitionWatcher>();
  /** Followers' fetches, which read up to the log end. */
  readonly #followerWatchers = new Set<PartitionWatcher>();
  #config: TopicConfig;
  #rules: ProduceRules;
  #state: PartitionState;
  /** False while a new leader epoch is being persisted. No request is served meanwhile. */
  #serves = false;
  #replication: LeaderReplication | undefined;
  #follower: FollowerRole | undefined;
  #gate: TransactionGate | undefined;
  #epochStart: Offset;
  /** Set while this leader can neither commit nor shrink its ISR. */
  #isolation: ApiError | undefined;
  #ended: ApiError | undefined;

  private constructor(options: PartitionOptions, state: PartitionState) {
    const { log } = options;
    this.topic = options.topic;
    this.topicId = options.topicId;
    this.index = options.index;
    this.log = log;
    this.#context = options.context;
    this.#config = options.config;
    this.#rules = produceRules(options.config);
    this.#state = state;
    this.#epochStart = log.endOffset;
    const known = state.replicas.length === 1 ? log.durableEnd : (options.knownWatermark ?? log.startOffset);
    this.#commits = new CommitTracker(this.name, log, known, {
      moved: () => this.#notify(),
      isRead: () => this.#watchers.size > 0,
      losesCommitted: (to) => options.keepCommitted?.(to),
    });
    this.#savedEnd = new SavedEnd(log, () => this.#context.checkpoint?.());
    log.onDurable = (end) => this.#reached(end);
    log.replicatedEnd = () => this.highWatermark;
    log.isFullyReplicated = () => this.#state.isr.length >= this.#state.replicas.length;
    log.onFailed = (reason) => {
      this.#end(new ApiError('KAFKA_STORAGE_ERROR', `the log of ${this.name} failed`, { cause: reason }));
      this.#context.logFailed?.();
    };
  }

  /** Puts a log into service. A leader's epoch is on disk before the promise resolves (KAFKA-7415). */
  static async open(options: PartitionOptions, state: PartitionState): Promise<Partition> {
    const partition = new Partition(options, state);
    await partition.#begin();
    return partition;
  }

  get name(): string {
    return `${this.topic}-${this.index}`;
  }
  /** The effective config of the topic. */
  get config(): TopicConfig {
    return this.#config;
  }
  /** The rules by which produced batches are validated. */
  get rules(): ProduceRules {
    return this.#rules;
  }
  get leaderEpoch(): Epoch {
    return this.#state.leaderEpoch;
  }
  get isReplicated(): boolean {
    return this.#state.replicas.length > 1;
  }
  get leader(): NodeId {
    return this.#state.leader;
  }
  get isLeader(): boolean {
    return this.#state.leader === this.#context.nodeId;
  }
  get isr(): readonly NodeId[] {
    return this.#replication?.isr ?? this.#state.isr;
  }
  /** Defined only on a leader with followers. */
  get replication(): LeaderReplication | undefined {
    return this.#replication;
  }
  /** Defined only on a follower that has a leader. Each leader epoch has a new role. */
  get follower(): FollowerRole | undefined {
    return this.#follower;
  }
  /** Every in-sync replica has everything below this offset. It bounds what consumers see. */
  get highWatermark(): Offset {
    return Math.max(this.#commits.highWatermark, this.log.startOffset) as Offset; // Deleted records were committed.
  }
  /** No transaction is open below this offset. It bounds `read_committed`. */
  get lastStableOffset(): Offset {
    const { highWatermark, log } = this;
    const stable = lastStableOffset(highWatermark, log.transactions?.firstUnstableOffset(highWatermark));
    return Math.max(stable, log.startOffset) as Offset; // The start of an open transaction may have been deleted.
  }
  /** The checks that transactional batches and markers must pass before they are appended. */
  get transactions(): TransactionGate {
    return (this.#gate ??= new TransactionGate(this.log));
  }
  /** The offset at which this leader's epoch started. */
  get epochStartOffset(): Offset {
    return this.#epochStart;
  }
  /** The bytes that have been committed since the log was opened. Never decreases. */
  get committedBytes(): number {
    return this.#commits.committedBytes;
  }
  /** Why the partition is out of service, for example because its log failed or it was deleted. */
  get ended(): ApiError | undefined {
    return this.#ended;
  }

  /**
   * Throws an ApiError unless this replica may serve as the leader: KAFKA_STORAGE_ERROR, FENCED_LEADER_EPOCH,
   * UNKNOWN_LEADER_EPOCH (KIP-320), NOT_LEADER_OR_FOLLOWER, or UNKNOWN_TOPIC_OR_PARTITION after its deletion.
   */
  mustLead(currentLeaderEpoch: number = NO_EPOCH): void {
    this.mustServe(currentLeaderEpoch);
    if (!this.isLeader) throw new ApiError('NOT_LEADER_OR_FOLLOWER', `this node does not lead ${this.name}`);
  }

  /** Like {@link mustLead}, but also passes on a follower. */
  mustServe(currentLeaderEpoch: number = NO_EPOCH): void {
    if (this.#ended !== undefined) throw this.#ended;
    const { leaderEpoch } = this.#state;
    if (currentLeaderEpoch !== NO_EPOCH && currentLeaderEpoch !== leaderEpoch) {
      const code = currentLeaderEpoch < leaderEpoch ? 'FENCED_LEADER_EPOCH' : 'UNKNOWN_LEADER_EPOCH';
      throw new ApiError(code, `${this.name} is in leader epoch ${leaderEpoch}, not ${currentLeaderEpoch}`);
    }
    if (!this.#serves) throw new ApiError('NOT_LEADER_OR_FOLLOWER', `the leader of ${this.name} is changing`);
  }

  /** Throws ApiError NOT_ENOUGH_REPLICAS if too few replicas are in sync for `acks=all`. */
  mustHaveMinIsr(): void {
    const present = this.#replication?.isrCount ?? this.#state.isr.length;
    const needed = effectiveMinIsr(this.#config.minInSyncReplicas, establishedReplicas(this.#state));
    if (present >= needed) return;
    throw new ApiError('NOT_ENOUGH_REPLICAS', `${this.name} has ${present} of ${needed} replicas in sync`);
  }

  /**
   * Appends a validated batch; the log takes ownership of its bytes. `waiter` is notified when the batch is committed
   * or, with `waitsFor: 'disk'`, durable on this node. For a duplicate that already is, this happens synchronously.
   * Throws the errors of {@link mustLead} and of the log.
   */
  append(batch: RecordBatch, waiter: CommitWaiter | undefined, waitsFor: WaitsFor = 'commit'): AppendInfo {
    this.mustLead();
    const { leaderEpoch } = this.#state;
    const queue = this.queue === undefined || isQueueBatch(batch) ? undefined : this.queue;
    if (queue !== undefined && !batch.isControl) queue.admit(batch);
    const appended =
      this.#gate !== undefined && batch.isTransactional
        ? this.#gate.append(batch, leaderEpoch)
        : this.log.appendAsLeader(batch, leaderEpoch);
    const nextOffset = (appended.lastOffset + 1) as Offset;
    const until = this.#replication === undefined ? 'commit' : waitsFor;
    if (!appended.duplicate) this.#commits.appended(nextOffset, batch.sizeBytes, waiter, until);
    else if (waiter !== undefined) this.#commits.await(nextOffset, waiter, until);
    if (appended.duplicate) return appended;
    queue?.appended();
    this.#notifyAll(this.#followerWatchers);
    return appended;
  }

  /** Notifies `waiter` when everything below `end` is committed. If it already is, this happens synchronously. */
  awaitCommit(end: Offset, waiter: CommitWaiter): void {
    this.#commits.await(end, waiter, 'commit');
  }

  /** Stops or resumes commits and acknowledgements, for the cut of a backup. Appends and replication continue. */
  holdCommits(isHeld: boolean): void {
    this.#commits.isHeld = isHeld;
    if (!isHeld && this.#ended === undefined) this.#reached(this.log.durableEnd);
  }

  /**
   * Appends a coordinator's batch. `whenCommitted` is called once: without an error when the batch is committed, or
   * with one if this replica cannot commit it. Throws as {@link append} does.
   */
  appendInternal(bytes: Uint8Array, whenCommitted: (error?: Error) => void): AppendInfo {
    const waiter = { committed: () => whenCommitted(), failed: whenCommitted, ignoresMinIsr: true };
    return this.append(RecordBatch.parse(bytes), waiter);
  }

  /**
   * Records a fetch from a follower whose log agrees with this one. Throws the errors of {@link mustLead}, and ApiError
   * NOT_LEADER_OR_FOLLOWER if the follower is not a known replica or its broker has restarted since.
   */
  followerFetched(position: FollowerFetch): void {
    this.mustLead();
    const replication = this.#replication;
    const follower = replication?.follower(position.replica);
    if (replication === undefined || follower === undefined || follower.isStale(position.brokerEpoch)) {
      throw new ApiError('NOT_LEADER_OR_FOLLOWER', `node ${position.replica} is not a current replica of ${this.name}`);
    }
    const { startOffset } = follower;
    replication.fetched(position, this.#context.monotonicMs(), this.log.startOffset);
    this.#applyReplication(replication);
    if (follower.startOffset !== startOffset) this.#notifyAll(this.#followerWatchers);
  }

  /** Checks for lagging followers. Call it periodically, and when brokers change. */
  tick(): void {
    if (this.#replication === undefined || !this.#serves || this.#ended !== undefined) return;
    this.#replication.tick(this.#context.monotonicMs());
    this.#applyReplication(this.#replication);
  }

  /**
   * A leader that reaches neither the controller nor an in-sync follower cannot commit, and would not learn that it has
   * been replaced. It fails the produces that wait, so that their clients look for the new leader.
   */
  checkIsolation(isCutOffFromController: boolean, silentMs: number): void {
    const nowMs = this.#context.monotonicMs();
    if (!isCutOffFromController || this.#replication?.hasSilentFollower(nowMs, silentMs) !== true) {
      this.#isolation = undefined;
      return;
    }
    const wasIsolated = this.#isolation !== undefined;
    this.#isolation ??= new ApiError(
      'NOT_LEADER_OR_FOLLOWER',
      `the leader of ${this.name} is cut off from the cluster`,
    );
    this.#commits.failClients(this.#isolation);
    if (!wasIsolated) this.#notifyAll(this.#watchers);
  }

  /** Throws ApiError NOT_LEADER_OR_FOLLOWER while this leader is isolated. Call it before a client waits for a commit. */
  mustNotBeIsolated(): void {
    if (this.#isolation !== undefined) throw this.#isolation;
  }

  /** Returns the ISR proposal for the controller. Report its outcome with {@link settleProposal}. */
  takeProposal(): IsrProposal | undefined {
    return this.#replication?.takeProposal();
  }

  settleProposal(proposal: IsrProposal, outcome: IsrOutcome): void {
    const replication = this.#replication;
    if (replication?.leaderEpoch !== proposal.leaderEpoch || this.#ended !== undefined) return;
    replication.settle(proposal, outcome, this.#context.monotonicMs());
    this.#applyReplication(replication);
  }

  /**
   * Reads whole batches, from the one that contains `from` up to `until`. If `from` is at or beyond `until`, the result
   * is empty. Throws ApiError OFFSET_OUT_OF_RANGE if `from` is outside the log.
   */
  read(from: Offset, until: Offset, bytesMax: number, atLeastOne: boolean): LogRead | Promise<LogRead> {
    this.mustHold(from);
    return from >= until ? NOTHING : this.log.read(from, until, bytesMax, atLeastOne);
  }

  /** Like {@link read} up to the last stable offset, with the aborted transactions among the batches. */
  readCommitted(from: Offset, bytesMax: number, atLeastOne: boolean): CommittedRead | Promise<CommittedRead> {
    this.mustHold(from);
    const { lastStableOffset: until, log } = this;
    if (from >= until) return NOTHING;
    if (log.transactions !== undefined) return log.transactions.read(from, until, bytesMax, atLeastOne);
    return Promise.resolve(log.read(from, until, bytesMax, atLeastOne)).then((read) => ({ ...NOTHING, ...read }));
  }

  /** Throws ApiError OFFSET_OUT_OF_RANGE for an offset outside the log. */
  mustHold(at: Offset): void {
    const { startOffset, endOffset } = this.log;
    if (at >= startOffset && at <= endOffset) return;
    throw new ApiError('OFFSET_OUT_OF_RANGE', `${this.name} holds offsets ${startOffset} to ${endOffset}, not ${at}`);
  }

  /**
   * Advances the log start to `before` (-1: the high watermark), and resolves with the new start. A lower offset has no
   * effect. Throws OFFSET_OUT_OF_RANGE above the high watermark, POLICY_VIOLATION for a compact-only topic or for
   * records that a queue still needs, and the errors of {@link mustLead}.
   */
  async deleteRecords(before: Offset): Promise<Offset> {
    this.mustLead();
    const start = deletionStart(this, before);
    if (this.#config.isQueue === true && start > this.log.startOffset) {
      if (this.queue === undefined) throw new ApiError('NOT_LEADER_OR_FOLLOWER', `${this.name} is not loaded yet`);
      await this.queue.release(start);
    }
    await this.advanceStart(start);
    return this.log.startOffset;
  }

  /** Deletes the committed records below `start` on the leader. Its followers do the same after their next fetch. */
  async advanceStart(start: Offset): Promise<void> {
    this.mustLead();
    if (start > this.log.startOffset) await this.log.advanceStartOffset(start);
    this.#notifyAll(this.#followerWatchers);
  }

  /** The lowest log start of the in-sync replicas; -1 while one has not reported its start. */
  get lowWatermark(): Offset {
    return this.#replication?.lowWatermark(this.log.startOffset) ?? this.log.startOffset;
  }

  /** Notifies `watcher` until {@link unwatch}. With `asFollower`, also of appends above the watermark. */
  watch(watcher: PartitionWatcher, asFollower = false): void {
    (asFollower ? this.#followerWatchers : this.#watchers).add(watcher);
  }

  unwatch(watcher: PartitionWatcher): void {
    this.#watchers.delete(watcher);
    this.#followerWatchers.delete(watcher);
  }

  /**
   * Applies new metadata, and ignores an older leader or partition epoch (KAFKA-13790). A new leader epoch is on disk
   * before the promise resolves (KAFKA-7415), and no request is served until then. Calls must not overlap.
   */
  async become(state: PartitionState): Promise<void> {
    const before = this.#state;
    const isSame = state.leaderEpoch === before.leaderEpoch && state.leader === before.leader;
    if (state.leaderEpoch < before.leaderEpoch || (isSame && state.partitionEpoch <= before.partitionEpoch)) return;
    this.#state = state;
    if (isSame) return this.#changeReplicas(state);
    this.#serves = false;
    this.#isolation = undefined;
    this.#gate?.revokeAll();
    const wasFollower = this.#follower;
    this.#follower = undefined;
    this.#replication = undefined;
    if (!this.isLeader) {
      this.#commits.fail(new ApiError('NOT_LEADER_OR_FOLLOWER', `this broker is no longer the leader of ${this.name}`));
    }
    await wasFollower?.end();
    await this.#begin();
    this.#notify();
  }

  /** Returns the log end to store in the node's checkpoint, if any. */
  takeCheckpointEnd(isShutdown: boolean): Offset | undefined {
    // Only elections need the end after a crash, and only a log that syncs is sure to reach it.
    const isNeeded = isShutdown || (this.isReplicated && this.#config.flush === 'group-commit');
    return isNeeded ? this.#savedEnd.take() : undefined;
  }

  /** Applies a new config from the next request on. */
  reconfigure(config: TopicConfig): void {
    this.#config = config;
    this.#rules = produceRules(config);
    this.log.reconfigure(config);
    this.#replication?.require(config.minInSyncReplicas, this.#context.monotonicMs());
    if (this.#replication !== undefined) this.#applyReplication(this.#replication);
  }

  /** Fails all waiters, because the broker is shutting down. */
  close(): void {
    this.#end(new ApiError('NOT_LEADER_OR_FOLLOWER', `the broker is shutting down and no longer serves ${this.name}`));
  }

  /** Takes the replica out of service on this node. Resolves when nothing touches its log any more. */
  async leave(): Promise<void> {
    this.#end(new ApiError('NOT_LEADER_OR_FOLLOWER', `partition ${this.name} is no longer hosted on this broker`));
    await this.#follower?.end();
  }

  /** Fails all waiters immediately, because the topic was deleted. */
  delete(): void {
    this.#end(new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `${this.name} was deleted`));
  }

  /** Starts the role that the state assigns to this node. */
  async #begin(): Promise<void> {
    const { leaderEpoch, leader } = this.#state;
    if (this.isLeader) {
      this.#epochStart = this.log.endOffset;
      // Nothing would retry a failed start as the leader. The periodic checkpoint retries the write, and logs its failure.
      await this.#savedEnd.saveIfRequired()?.catch(() => {});
      await this.log.beginEpoch(leaderEpoch, this.#epochStart);
      if (this.log.copyEpoch !== undefined) await this.log.setCopyEpoch?.(undefined); // After an unclean election.
      this.#lead();
    } else if (leader >= 0) {
      this.#commits.resetLeaderWatermark();
      this.#follower = new FollowerRole(
        this.#commits,
        leader,
        leaderEpoch,
        () => this.#config.compacts,
        this.#savedEnd,
      );
    }
    this.#serves = true;
  }

  /** Starts ISR tracking if there are followers. */
  #lead(): void {
    if (this.#state.replicas.length === 1) return this.#commits.updateSingleReplicaWatermark();
    this.#replication = new LeaderReplication(this.#context, this.#state, {
      epochStart: this.#epochStart,
      highWatermark: this.highWatermark,
      ownEnd: this.log.durableEnd,
      minIsr: this.#config.minInSyncReplicas,
      nowMs: this.#context.monotonicMs(),
    });
    this.#applyReplication(this.#replication);
  }

  /** Applies a change of the replicas or the ISR within a leader epoch. */
  #changeReplicas(state: PartitionState): void {
    if (!this.isLeader) return;
    const isAlone = state.replicas.length === 1;
    if (this.#replication === undefined || isAlone) {
      this.#replication = undefined;
      if (isAlone) this.#commits.flushed(this.log.durableEnd);
      return this.#lead();
    }
    this.#replication.become(state, this.#context.monotonicMs());
    this.#applyReplication(this.#replication);
  }

  /** Handles a new durable end of the log. */
  #reached(end: Offset): void {
    const replication = this.#replication;
    if (replication !== undefined) {
      this.#commits.flushed(end);
      replication.reached(end, this.#context.monotonicMs());
      this.#applyReplication(replication);
    } else if (!this.isLeader) this.#commits.updateFollowerWatermark();
    else if (this.#state.replicas.length === 1) this.#commits.updateSingleReplicaWatermark();
  }

  /** Applies the current watermark, ISR size and proposal of `replication`. */
  #applyReplication(replication: LeaderReplication): void {
    if (replication.isUnderMinIsr) this.#commits.failBelowMinIsr();
    this.#commits.advance(replication.highWatermark);
    if (replication.hasProposal) this.#context.hasProposal(this);
  }

  #end(reason: ApiError): void {
    if (this.#ended !== undefined) return;
    this.#ended = reason;
    void this.#follower?.end();
    this.#commits.fail(reason);
    this.#notify();
  }

  #notify(): void {
    this.#notifyAll(this.#watchers);
    this.#notifyAll(this.#followerWatchers);
  }

  #notifyAll(watchers: ReadonlySet<PartitionWatcher>): void {
    for (const watcher of watchers) watcher.moved();
  }
}
