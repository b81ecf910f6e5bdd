import {
  type AssignedPartition,
  type CrashRecord,
  NO_CRASH_RECORD,
  type PendingRetry,
  type Progress,
  type SubscriptionOptions,
  revokedError,
} from '@trunkline/bus/engine';
import {
  type Cluster,
  type GroupMetadata,
  GroupMember,
  type GroupOffset,
  type ReleasePartitions,
  KafkaError,
  type TopicPartition,
  nameOfPartition,
  routedMemberAssignor,
} from '@trunkline/kafka-client';
import { type Timer, type Uuid, ZERO_UUID, asError, ExponentialBackoff, sleep } from '@trunkline/kernel';
import { decodeCrashRecord, encodeCrashRecord } from './crash-record.js';
import { FinalCommits } from './final-commits.js';
import { FENCED, GroupSession } from './group-session.js';
import { committedProgress } from './leases/journal-progress.js';
import type { MembershipOptions } from './membership-options.js';
import type { KafkaSettings } from './options.js';
import { type PartitionState, hasChanged, hasFinished } from './partition-state.js';
import { NO_PROGRESS, ownMetadata, withProgress } from './progress-codec.js';
import type { PartitionReader } from './reader.js';
import { Revocations } from './revocations.js';
import { startOffsets } from './start-offsets.js';
import { isRecreated } from './topic-watch.js';
import type { TransactionalMember } from './transactions/context.js';
import { reachableFirst } from './unreachable-leaders.js';

/**
 * A group member: it starts assigned partitions at their committed offsets, commits finished messages, and releases
 * revoked partitions. Periodic commits never reject: a failed one is retried, unless the partition has a new owner.
 */
export class Membership implements TransactionalMember {
  /** Resolves when the member first consumes. Rejects if it cannot join the group. */
  readonly ready: Promise<void>;
  readonly session: GroupSession;
  readonly #member: GroupMember;
  readonly #revocations: Revocations;
  #revokeDeadlineMs: number;
  readonly #committed = new Map<string, PartitionState>();
  /** By partition, the ID of the topic that its offsets belong to. */
  readonly #topicIds = new Map<string, Uuid>();
  /** Maps each partition to a token for its assignment, so that a superseded assignment cannot add the partition. */
  readonly #granted = new Map<string, object>();
  readonly #finalCommits: FinalCommits;
  readonly #readiness = Promise.withResolvers<void>();
  #assignError: string | undefined;
  #commitError: string | undefined;
  #failure: KafkaError | undefined;
  #commitTimer: Timer | undefined;
  #isClosing = false;
  #adding = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: KafkaSettings,
    private readonly reader: PartitionReader,
    private readonly options: MembershipOptions,
  ) {
    this.ready = this.#readiness.promise;
    this.ready.catch(() => {}); // Callers that await it still get the rejection.
    const { sessionTimeoutMs, heartbeatMs, rebalanceTimeoutMs, metadataMaxAgeMs } = settings;
    this.#revokeDeadlineMs = settings.revokeDeadlineMs;
    this.#finalCommits = new FinalCommits(cluster);
    this.#revocations = new Revocations({
      clock: cluster.ports.clock,
      dispatcher: options.dispatcher,
      reader,
      isServing: (partition) => reader.has(partition) && !this.session.isRetained(partition),
      release: (partition) => this.#release(partition),
    });
    const group = {
      groupId: options.group,
      topics: options.topics,
      sessionTimeoutMs,
      leaseMs: options.leaseMs,
      preferredSessionMs: options.preferredSessionMs,
      heartbeatMs,
      rebalanceTimeoutMs,
      revokeTimeoutMs: Infinity,
      patternRefreshMs: metadataMaxAgeMs,
      ...(options.isRouted === true && { assignors: [routedMemberAssignor] }),
      ...(options.transactions !== undefined && { isolationLevel: 'read_committed' as const }),
    };
    this.#member = new GroupMember(cluster, group, {
      onAssigned: (partitions) => this.#assigned(partitions),
      onRevoked: (partitions, releasePartitions) => this.#revoked(partitions, releasePartitions),
      onLost: (partitions) => this.#lost(partitions),
      // If other members joined during the offset lookup, the next rebalance makes this member ready, even if it
      // assigns no partition.
      onRound: () => {
        this.#revocations.cancelReturned((partition) => this.#member.isTarget(partition));
        this.#dropUngranted();
        this.#settle();
      },
      onOverdue: () => this.session.overdue(),
      onConfirmed: (sentMs) => this.session.confirmed(sentMs),
      onFailed: (error) => this.#failed(error),
    });
    this.session = new GroupSession(cluster, sessionTimeoutMs, this.#member, reader, options);
    this.#member.ready.catch((reason: unknown) => this.#readiness.reject(asError(reason)));
  }

  /** The current membership, assignment or commit error, if any. */
  get lastError(): string | undefined {
    return this.#failure?.message ?? this.#member.lastError ?? this.#assignError ?? this.#commitError;
  }

  /** For health: like `lastError`, but without a brief change of coordinator. */
  get problem(): string | undefined {
    if (!this.#member.isChangingCoordinator) return this.lastError;
    return this.#failure?.message ?? this.#assignError ?? this.#commitError;
  }

  /** Whether a completed rebalance has left this member without partitions. */
  get isIdle(): boolean {
    return this.#member.state === 'stable' && this.#granted.size === 0;
  }

  get generation(): GroupMetadata {
    return this.#member.generation;
  }

  async committed(partition: TopicPartition): Promise<number | undefined> {
    const [found] = await this.#member.committed([partition]);
    return found?.offset;
  }

  reportCommit(
    partition: TopicPartition,
    offset: number,
    topicId = this.#topicIds.get(nameOfPartition(partition)),
  ): void {
    this.options.positions?.committed(partition.topic, partition.partition, offset, topicId);
  }

  metadataOf(partition: TopicPartition, retry: PendingRetry | undefined): string {
    const record = this.options.crashTracker?.recordOf(nameOfPartition(partition));
    // A message that waits for its retry is not running, so a crash must not be charged to it.
    const owner = encodeCrashRecord(record !== undefined && retry !== undefined ? { ...record, begun: [] } : record);
    return retry === undefined ? owner : withProgress(owner, retry.offset, { finished: [], retries: [retry] });
  }

  /** Commits a partition to update its metadata, even if its position is unchanged. Rejects if the commit fails. */
  async commitPartition(partition: TopicPartition): Promise<void> {
    if (this.session.isRetained(partition)) throw revokedError();
    const assigned = this.reader.assignedOf(partition);
    if (assigned !== undefined) await this.#commitHeld([this.#offsetOf(partition, this.#stateOf(assigned))]);
  }

  /** Schedules a commit within `commitMs`. */
  moved(delayMs = this.options.commitMs): void {
    if (this.#commitTimer !== undefined || this.#isClosing) return;
    this.#commitTimer = this.cluster.after(delayMs, () => {
      this.#commitTimer = undefined;
      const { transactions } = this.options;
      if (transactions === undefined) return void this.#commitMoved();
      for (const [, { channel: topic, partition, position }] of this.reader.assigned()) {
        transactions.of({ topic, partition })?.advance(position);
      }
    });
  }

  /**
   * Call this when the reader has returned to an earlier offset. The committed offset must follow, or the next owner
   * would skip messages.
   */
  rewound(partition: TopicPartition, isOtherTopic: boolean): void {
    const name = nameOfPartition(partition);
    const assigned = this.reader.assignedOf(partition);
    if (assigned === undefined || !this.#committed.has(name)) return;
    this.options.transactions?.of(partition)?.truncate(assigned.position);
    if (isOtherTopic) this.#topicIds.set(name, this.cluster.image.topics.get(partition.topic)?.topicId ?? ZERO_UUID);
    const inherited = { position: assigned.position, progress: NO_PROGRESS, record: NO_CRASH_RECORD, aliveUntilMs: 0 };
    this.options.crashTracker?.assign(name, inherited);
    if (isOtherTopic) void this.options.repeats?.assign([partition], [NO_CRASH_RECORD]);
    // No real progress is encoded as this text, so the partition counts as changed and the next commit includes it.
    this.#committed.set(name, { ...this.#stateOf(assigned), text: 'rewound' });
    this.moved();
  }

  /**
   * Passes each partition to the other members once its running handlers have ended. This member stays in the group
   * meanwhile.
   */
  unsubscribe(): void {
    this.#revokeDeadlineMs = Infinity; // A shutdown has its own deadline.
    this.#member.unsubscribe();
  }

  /** Commits once more and leaves the group. The caller must have stopped the reader and drained its work. */
  async close(deadlineMs: number, awaitAcks?: SubscriptionOptions['awaitAcks']): Promise<void> {
    this.#isClosing = true;
    this.#commitTimer?.cancel();
    this.session.close();
    this.#readiness.reject(new KafkaError('CLOSED', `closed while joining the group ${this.options.group}`));
    await this.#finalCommits.close(this.#member, deadlineMs, awaitAcks);
  }

  async #assigned(partitions: readonly TopicPartition[]): Promise<void> {
    const grant = {};
    for (const partition of partitions) this.#granted.set(nameOfPartition(partition), grant);
    const remaining = (): readonly TopicPartition[] =>
      partitions.filter(
        (partition) =>
          this.#granted.get(nameOfPartition(partition)) === grant &&
          (!this.reader.has(partition) || this.session.isRetained(partition)),
      );
    const backoff = new ExponentialBackoff({ initialMs: 20, maxMs: 1_000 });
    this.#adding += 1;
    while (remaining().length > 0 && !this.#isClosing) {
      try {
        const next = new Set(reachableFirst(this.cluster, remaining()));
        await this.#add([...next], () => remaining().filter((partition) => next.has(partition)));
        this.#assignError = undefined;
      } catch (reason) {
        this.#assignError = asError(reason).message;
        for (const { topic, partition } of remaining()) this.cluster.invalidateLeader(topic, partition);
        await sleep(this.cluster, backoff.next());
      }
    }
    this.#adding -= 1;
    if (this.#adding === 0) this.#assignError = undefined;
    this.#settle();
  }

  #settle(): void {
    if (this.#adding === 0 && this.#member.state === 'stable') this.#readiness.resolve();
  }

  async #add(added: readonly TopicPartition[], remaining: () => readonly TopicPartition[]): Promise<void> {
    const aliveUntilMs = this.session.previousOwnerAliveUntilMs;
    await this.options.transactions?.assign(added); // This ends any open transaction of the previous owner.
    const topicIds = added.map(({ topic }) => this.cluster.image.topics.get(topic)?.topicId ?? ZERO_UUID);
    const committed = await this.#member.committed(added);
    const uncommitted = added.filter((_, index) => committed[index] === undefined);
    const starts = await startOffsets(this.cluster, uncommitted, this.options);
    const progresses = await committedProgress(this.cluster, this.options.group, added, committed);
    const records = committed.map((each) => decodeCrashRecord(ownMetadata(each)));
    await this.options.repeats?.assign(added, records);
    const wanted = new Set(remaining());
    const first: GroupOffset[] = [];
    added.forEach((partition, index) => {
      if (!wanted.has(partition)) return;
      const name = nameOfPartition(partition);
      const { offset, leaderEpoch } = committed[index] ?? starts.get(name)!;
      const state = this.#stateAt(offset, leaderEpoch, progresses[index]);
      const record = records[index]!;
      this.#committed.set(name, state);
      if (this.session.isRetained(partition) && this.#resume(partition, state, record)) return;
      this.#topicIds.set(name, topicIds[index]!);
      const inherited = { position: offset, progress: state.progress, record, aliveUntilMs };
      const crashRecord = this.options.crashTracker?.assign(name, inherited) ?? this.options.repeats?.record;
      this.options.transactions?.of(partition)?.start(offset, record.holder !== undefined);
      this.options.started(partition, offset, committed[index] !== undefined, topicIds[index]!);
      // The offset that "latest" has resolved to is committed, because a later owner would skip messages by resolving
      // it again.
      const isLatest = committed[index] === undefined && this.options.from === 'latest';
      if (crashRecord !== undefined || isLatest)
        first.push(this.#offsetOf(partition, state, crashRecord ?? NO_CRASH_RECORD));
    });
    await this.#commit(first);
    for (const partition of remaining()) {
      if (!wanted.has(partition)) continue;
      if (this.#isObsolete(partition)) throw new Error(`topic ${partition.topic} was re-created during the assignment`);
      const { offset, leaderEpoch, progress } = this.#committed.get(nameOfPartition(partition))!;
      if (this.options.crashTracker?.hasLastRun(nameOfPartition(partition)) === true) this.session.prepareLastRun();
      this.reader.add(partition, offset, leaderEpoch, progress);
    }
  }

  /** Whether the offsets held for a partition belong to a deleted topic, or the re-created topic lacks the partition. */
  #isObsolete(partition: TopicPartition): boolean {
    const topic = this.cluster.image.topics.get(partition.topic);
    const topicId = this.#topicIds.get(nameOfPartition(partition));
    if (topic === undefined || topicId === undefined) return false;
    return isRecreated(topicId, topic) || partition.partition >= topic.partitions.length;
  }

  #revoked(partitions: readonly TopicPartition[], releasePartitions: ReleasePartitions): Promise<void> {
    if (this.#revokeDeadlineMs < Infinity) this.options.crashTracker?.revoke(partitions.map(nameOfPartition));
    return this.#revocations.run(partitions, releasePartitions, this.#revokeDeadlineMs);
  }

  async #release(partition: TopicPartition): Promise<void> {
    const { transactions, crashTracker, repeats } = this.options;
    crashTracker?.revoke([nameOfPartition(partition)]);
    this.#granted.delete(nameOfPartition(partition));
    this.#dropUngranted();
    const assigned = this.reader.assignedOf(partition);
    this.reader.revoke([partition]);
    const isInterrupted =
      assigned?.busy === true && this.options.isRequests !== true && this.#revokeDeadlineMs < Infinity;
    if (isInterrupted && this.#committed.has(nameOfPartition(partition)) && !this.#isClosing) {
      const cause = `handlers were still running after revokeDeadlineMs (${this.#revokeDeadlineMs}) or their timeoutMs`;
      const text = `${nameOfPartition(partition)} revoked: ${cause}; uncommitted messages will be redelivered`;
      this.cluster.ports.logger.warn(text, { group: this.options.group });
    }
    const before = this.#committed.get(nameOfPartition(partition));
    this.#forget(partition);
    const committed = transactions === undefined ? -1 : await transactions.release(partition);
    const crashRecord =
      crashTracker?.remove(nameOfPartition(partition)) ??
      repeats?.remove(partition, assigned?.position ?? before?.offset);
    // After transactions, a plain commit only removes this process from the metadata.
    if (committed === undefined || (transactions !== undefined && crashRecord === undefined)) return;
    const now = assigned === undefined ? before : this.#stateOf(assigned);
    const known = (now?.offset ?? -1) < (before?.offset ?? -1) ? before : now;
    const last =
      committed > (known?.offset ?? -1) ? this.#stateAt(committed, this.reader.leaderEpochOf(partition)) : known;
    if (this.#isObsolete(partition)) return;
    if (last === undefined || (crashRecord === undefined && !hasChanged(last, before))) return;
    // If this commit fails, the next owner handles the messages again.
    const commit = this.#commit([this.#offsetOf(partition, last, crashRecord ?? NO_CRASH_RECORD)]);
    if (transactions === undefined && hasFinished(last, before)) this.#finalCommits.add(partition.topic, commit);
    await commit.catch(() => {});
  }

  #stateOf({ channel: topic, partition, position, progress }: AssignedPartition): PartitionState {
    return this.#stateAt(position, this.reader.leaderEpochOf({ topic, partition }), progress);
  }

  /** Builds a partition's state. With transactions, only messages before the position count as finished. */
  #stateAt(offset: number, leaderEpoch: number, known: Progress = NO_PROGRESS): PartitionState {
    const progress = this.options.transactions === undefined ? known : { finished: [], retries: known.retries };
    return { offset, leaderEpoch, progress, text: withProgress('', offset, progress) };
  }

  /** Builds the offset to commit. Its metadata is `crashRecord` followed by the progress. */
  #offsetOf(
    partition: TopicPartition,
    state: PartitionState,
    crashRecord = this.options.crashTracker?.recordOf(nameOfPartition(partition)) ?? this.options.repeats?.record,
  ): GroupOffset {
    const { topic, partition: index } = partition;
    const metadata = withProgress(encodeCrashRecord(crashRecord), state.offset, state.progress, state.leaderEpoch);
    const topicId = this.#topicIds.get(nameOfPartition(partition));
    return { topic, partition: index, offset: state.offset, leaderEpoch: state.leaderEpoch, metadata, topicId };
  }

  /** Whether messages of a partition are running, or are finished and not committed. */
  #hasWork(partition: TopicPartition): boolean {
    const assigned = this.reader.assignedOf(partition);
    if (assigned === undefined) return false;
    if (assigned.busy) return true;
    const before = this.#committed.get(nameOfPartition(partition));
    const { transactions } = this.options;
    if (transactions !== undefined) return (transactions.of(partition)?.uncommitted ?? 0) > 0;
    return hasChanged(this.#stateOf(assigned), before);
  }

  #lost(partitions: readonly TopicPartition[]): void {
    const { leaseMs, crashTracker, transactions } = this.options;
    const interrupted = this.#isClosing ? [] : partitions.filter((partition) => this.#hasWork(partition));
    this.session.interrupted(interrupted);
    // Retaining a partition needs crash records, which alone show whether another member has owned it meanwhile. It is
    // not possible with transactions, because a fenced member cannot commit them.
    const canRetain = leaseMs !== undefined && crashTracker !== undefined && transactions === undefined;
    for (const partition of partitions) {
      const wasGranted = this.#granted.delete(nameOfPartition(partition));
      this.#forget(partition);
      if (canRetain && wasGranted && interrupted.includes(partition)) this.session.retain(partition);
    }
    this.#drop(partitions.filter((partition) => !this.session.isRetained(partition)));
    this.#drop(this.#revocations.cancelAll());
  }

  #drop(partitions: readonly TopicPartition[]): void {
    if (partitions.length === 0) return;
    this.options.crashTracker?.revoke(partitions.map(nameOfPartition));
    this.reader.revoke(partitions);
    for (const partition of partitions) {
      this.options.crashTracker?.remove(nameOfPartition(partition));
      this.options.repeats?.remove(partition);
      this.session.resolve(partition);
    }
    this.options.transactions?.revoke(partitions);
  }

  #dropUngranted(): void {
    this.#drop(this.session.retained.filter((partition) => !this.#granted.has(nameOfPartition(partition))));
  }

  /** Continues a retained partition and returns true, or drops it if another member has had it. */
  #resume(partition: TopicPartition, { offset }: PartitionState, record: CrashRecord): boolean {
    const position = this.reader.assignedOf(partition)?.position ?? -1;
    if (this.options.crashTracker?.isOwnRecord(record) !== true || position < offset || this.#isObsolete(partition)) {
      this.#drop([partition]);
      return false;
    }
    this.session.resolve(partition);
    this.moved();
    return true;
  }

  /**
   * Forgets a partition's committed state, and clears the commit error, which may have been this partition's. If it was
   * another's, the next commit sets it again.
   */
  #forget(partition: TopicPartition): void {
    this.#committed.delete(nameOfPartition(partition));
    this.#commitError = undefined;
  }

  #failed(error: KafkaError): void {
    this.#failure = error;
    this.#dropUngranted();
    this.#readiness.reject(error);
  }

  async #commit(offsets: readonly GroupOffset[]): Promise<void> {
    try {
      await this.#member.commit(offsets);
    } catch (reason) {
      if (!(reason instanceof KafkaError) || !reason.is('OFFSET_METADATA_TOO_LARGE')) throw reason;
      // The broker has a lower metadata limit than Kafka's default, so the offsets are committed without metadata.
      await this.#member.commit(offsets.map((offset) => ({ ...offset, metadata: '' })));
    }
    for (const each of offsets) this.reportCommit(each, each.offset, each.topicId);
  }

  /** Commits partitions that this member keeps, and records a failure in `lastError`. */
  async #commitHeld(offsets: readonly GroupOffset[]): Promise<void> {
    try {
      await this.#commit(offsets);
      this.#commitError = undefined;
    } catch (reason) {
      // After fencing the partition has a new owner, and the group member reports that itself.
      const isTransient = reason instanceof KafkaError && reason.is(...FENCED, 'INCONSISTENT_TOPIC_ID');
      if (!isTransient) this.#commitError = asError(reason).message;
      throw reason;
    }
  }

  async #commitMoved(): Promise<void> {
    const moved: GroupOffset[] = [];
    const states = new Map<AssignedPartition, PartitionState>();
    for (const [name, assigned] of this.reader.assigned()) {
      const before = this.#committed.get(name);
      if (before === undefined || assigned.position < before.offset) continue;
      const state = this.#stateOf(assigned);
      const partition = { topic: assigned.channel, partition: assigned.partition };
      if (!hasChanged(state, before) || this.#isObsolete(partition)) continue;
      moved.push(this.#offsetOf(partition, state));
      states.set(assigned, state);
    }
    if (moved.length === 0) return;
    try {
      await this.#commitHeld(moved);
      for (const [name, assigned] of this.reader.assigned()) {
        const state = states.get(assigned); // Missing for a partition that was rewound meanwhile.
        if (state === undefined) continue;
        if ((this.#committed.get(name)?.offset ?? Infinity) <= state.offset) this.#committed.set(name, state);
      }
    } catch {
      this.moved(this.settings.commitMs);
    }
  }
}
