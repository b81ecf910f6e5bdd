import { afterActiveTime, asError, sleep } from '@trunkline/kernel';
import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { SessionLease } from './classic/session-lease.js';
import { Commits } from './commits/commits.js';
import { CommittedOffsets } from './commits/committed-offsets.js';
import { type GroupOptions, type GroupSettings, groupSettings } from './group-options.js';
import { GroupTopics } from './group-topics.js';
import type { MemberIdentity, MemberState } from './membership.js';
import { type Machine, type Driver, createClassicMembership, createConsumerMembership } from './create-membership.js';
import type { ReleasePartitions, MembershipOwner } from './membership-driver.js';
import type { CommitMembership, CommittedOffset, GroupOffset } from './offsets.js';
import { type TopicPartition, nameOfPartition } from '../topic-partition.js';

/** Rebalance callbacks. They are invoked one after another, and never after `close` has resolved. */
export interface GroupListener {
  /** Start consuming these from {@link GroupMember.committed}. An earlier `onRevoked` may still be running. */
  onAssigned(partitions: readonly TopicPartition[]): void | Promise<void>;
  /**
   * Finish and commit these partitions, then resolve; other members get them only after that, or after
   * `revokeTimeoutMs`. The member stays in the group meanwhile, and `commit` works. Call `release` for partitions that
   * are finished and committed early; each call triggers a rebalance. With the `consumer` protocol the broker still
   * waits for all of them.
   */
  onRevoked(partitions: readonly TopicPartition[], release: ReleasePartitions): void | Promise<void>;
  /** Stop consuming these partitions. Other members have them or soon will, and commits for them are rejected. */
  onLost(partitions: readonly TopicPartition[]): void;
  /** A rebalance has completed, possibly without changes. Called after `onAssigned`. */
  onRound?(): void;
  /**
   * With `leaseMs`: the coordinator has not responded for a session, so other members may have the partitions. It is
   * called repeatedly until `onConfirmed` or `onLost`.
   * @internal
   */
  onOverdue?(): void;
  /**
   * With `leaseMs`: the coordinator has accepted a request that was sent at this time of the monotonic clock.
   * @internal
   */
  onConfirmed?(sentMs: number): void;
  /** The membership has failed permanently. */
  onFailed?(error: KafkaError): void;
}

/** The member identity for transactional offset commits (KIP-447). */
export interface GroupMetadata extends MemberIdentity {
  readonly groupId: string;
}

/** How long a closing member waits for its last commits. A rebalance in progress may block them until it has left. */
const LAST_COMMITS_MS = 1_000;

/**
 * A consumer group member of either protocol. It joins immediately, maintains its membership and notifies its listener
 * of assignments. It does not fetch records.
 *
 * A handler that outlives `revokeTimeoutMs` or the session may run concurrently with the partition's next owner.
 */
export class GroupMember {
  /** Resolves with the first assignment, which may be empty. Rejects if the member fails or closes before that. */
  readonly ready: Promise<void>;
  readonly #settings: GroupSettings;
  readonly #topics: GroupTopics;
  readonly #machine: Machine;
  readonly #driver: Driver;
  readonly #lease: SessionLease | undefined;
  readonly #commits: Commits;
  readonly #committed: CommittedOffsets;
  /** For each running revocation, the partitions not yet released. */
  readonly #leaving = new Set<Map<string, TopicPartition>>();
  #membership: (CommitMembership & { readonly generation: number }) | undefined;
  readonly #readiness = Promise.withResolvers<void>();
  #callbackError: string | undefined;
  #isClosing = false;
  #closing: Promise<void> | undefined;
  #ended: () => void = () => {};
  #unstableSinceMs: number | undefined;

  constructor(
    private readonly cluster: Cluster,
    options: GroupOptions,
    private readonly listener: GroupListener,
  ) {
    this.#settings = groupSettings(options);
    this.ready = this.#readiness.promise;
    this.ready.catch(() => {}); // Awaiting `ready` is optional.
    this.#topics = new GroupTopics(cluster, this.#settings, (reason) => this.#changed(reason));
    const owner: MembershipOwner = {
      assigned: (partitions, isRebalance) => this.#assigned(partitions, isRebalance),
      revoke: (partitions, release) => this.#revoke(partitions, release),
      lost: (partitions) => {
        for (const left of this.#leaving) left.clear();
        this.#commits.lost(partitions);
        void this.#call('onLost', () => this.listener.onLost(partitions));
      },
      confirmed: (sentMs) => void this.#call('onConfirmed', () => this.listener.onConfirmed?.(sentMs)),
      overdue: () => void this.#call('onOverdue', () => this.listener.onOverdue?.()),
      ended: (error) => this.#onEnded(error),
      stepped: () => this.#stepped(),
    };
    const create = this.#settings.protocol === 'consumer' ? createConsumerMembership : createClassicMembership;
    const { machine, driver, lease } = create(cluster, this.#settings, this.#topics, owner);
    this.#machine = machine;
    this.#driver = driver;
    this.#lease = lease;
    this.#commits = new Commits(
      cluster,
      this.#settings,
      () => this.#currentMembership(),
      (generation, error) => this.#driver.step({ kind: 'fenced', nowMs: this.#nowMs(), generation, error }),
    );
    const fetchIdentity = () => (this.#settings.protocol === 'consumer' ? this.#currentMembership() : undefined);
    this.#committed = new CommittedOffsets(cluster, this.#settings, fetchIdentity);
    void this.#start();
  }

  get groupId(): string {
    return this.#settings.groupId;
  }

  get state(): MemberState {
    return this.#machine.state;
  }

  /** The owned partitions, including those being revoked. */
  get assigned(): readonly TopicPartition[] {
    return this.#machine.held;
  }

  get generation(): GroupMetadata {
    return { groupId: this.#settings.groupId, ...this.#machine.identity };
  }

  /** @internal Whether `lastError` only reports a change of coordinator that has not lasted long. */
  get isChangingCoordinator(): boolean {
    const { lastError, failingSinceMs } = this.#machine;
    return lastError?.isFailureAfter(this.#nowMs() - failingSinceMs) === false;
  }

  /** A description of the member's current problem; undefined while it is healthy. */
  get lastError(): string | undefined {
    const { lastError } = this.#machine;
    if (lastError !== undefined) return lastError.message;
    const unstableMs = this.#unstableSinceMs === undefined ? 0 : this.#nowMs() - this.#unstableSinceMs;
    if (unstableMs > this.#settings.sessionTimeoutMs && this.#machine.held.length === 0) {
      return `group ${this.groupId} has been rebalancing for ${Math.round(unstableMs / 1_000)} s`;
    }
    return this.#callbackError;
  }

  /**
   * Commits offsets, and resolves once they or later ones for the same partitions are committed. Retries for
   * `commitTimeoutMs` across rebalances and coordinator moves. An earlier commit never overwrites a later one.
   *
   * Rejects with ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH or FENCED_INSTANCE_ID if the partitions now
   * belong to others, including inside an `onRevoked` that has timed out. Other errors are OFFSET_METADATA_TOO_LARGE,
   * authorization errors, TIMED_OUT (the commit may have succeeded), MISUSE and CLOSED.
   */
  commit(offsets: readonly GroupOffset[]): Promise<void> {
    return this.#commits.commit(offsets);
  }

  /** Returns the committed offsets in the given order, with undefined where there is none. */
  committed(partitions: readonly TopicPartition[]): Promise<(CommittedOffset | undefined)[]> {
    return this.#committed.committed(partitions);
  }

  /**
   * Whether the coordinator applies `leaseMs`.
   * @internal
   */
  get isLeaseSupported(): boolean {
    return this.#lease?.isSupported === true;
  }

  /**
   * How long the coordinator waits for this member while it is disconnected.
   * @internal
   */
  get graceMs(): number {
    return this.#lease?.graceMs ?? this.#settings.sessionTimeoutMs;
  }

  /**
   * Raises `leaseMs`, if it is set. On a broker without leases, this raises the session timeout instead.
   * @internal
   */
  extendLease(leaseMs: number): void {
    // A member without partitions has been fenced, and is about to join anyway.
    if (this.#lease?.extend(leaseMs) === true && this.assigned.length > 0) this.#changed('its timeouts have changed');
  }

  /**
   * Stays in the group, but gives up all partitions in a rebalance. Only for the classic protocol with a list of topics.
   * @internal
   */
  unsubscribe(): void {
    this.#topics.clear();
  }

  /**
   * Whether the latest assignment includes a partition. If it is still being revoked, `onAssigned` follows its release.
   * @internal
   */
  isTarget(partition: TopicPartition): boolean {
    return this.#machine.isTarget(partition);
  }

  /** Triggers a rebalance. Added partitions are detected without it. */
  rejoin(reason: string): void {
    this.#changed(reason);
  }

  /**
   * Revokes everything (`onRevoked`), finishes commits and leaves the group, within `deadlineMs`. A static member stays
   * in the group until its session expires. Never rejects.
   */
  close(deadlineMs = 30_000): Promise<void> {
    this.#closing ??= this.#close(deadlineMs);
    return this.#closing;
  }

  /**
   * Ends a `close` immediately.
   * @internal
   */
  abandon(): void {
    this.#driver.abandon();
    this.#ended();
  }

  async #start(): Promise<void> {
    this.#unstableSinceMs = this.#nowMs();
    while (this.#closing === undefined) {
      try {
        await this.#topics.open();
        break;
      } catch (reason) {
        this.#callbackError = asError(reason).message;
        await sleep(this.cluster, this.#settings.retryBackoffMaxMs);
      }
    }
    this.#callbackError = undefined;
    if (this.#closing === undefined) this.#driver.step({ kind: 'start', nowMs: this.#nowMs() });
  }

  async #close(deadlineMs: number): Promise<void> {
    this.#isClosing = true;
    const ended = new Promise<void>((resolve) => (this.#ended = resolve));
    const timer = deadlineMs === Infinity ? undefined : this.cluster.after(deadlineMs, () => this.abandon());
    if (this.state === 'failed' || this.state === 'closed') this.#ended();
    else this.#driver.step({ kind: 'close', nowMs: this.#nowMs() });
    await ended;
    timer?.cancel();
    this.#commits.close();
    this.#committed.close();
    this.#topics.close();
    this.#readiness.reject(this.#closedError());
  }

  #assigned(partitions: readonly TopicPartition[], isRebalance: boolean): void {
    if (partitions.length > 0) {
      this.#commits.assigned(partitions);
      void this.#call('onAssigned', () => this.listener.onAssigned(partitions));
    }
    if (!isRebalance) return;
    const { memberId, generation } = this.#machine.identity;
    this.cluster.observer.rebalanced?.(this.groupId, memberId, generation, this.#machine.held.length);
    this.#readiness.resolve();
    void this.#call('onRound', () => this.listener.onRound?.());
  }

  /** Runs `onRevoked`, then waits for commits that it started but did not await. */
  async #revoke(partitions: readonly TopicPartition[], release: ReleasePartitions): Promise<void> {
    const { revokeTimeoutMs, commitTimeoutMs, groupId } = this.#settings;
    const commitsMs = revokeTimeoutMs === Infinity ? commitTimeoutMs : revokeTimeoutMs;
    const left = new Map(partitions.map((partition) => [nameOfPartition(partition), partition]));
    this.#leaving.add(left);
    const releaseSome: ReleasePartitions = (all) => {
      const done = all.filter((partition) => left.delete(nameOfPartition(partition)));
      this.#commits.lost(done);
      if (done.length > 0) release(done);
    };
    await new Promise<void>((resolve) => {
      const timer = afterActiveTime(this.cluster, revokeTimeoutMs, () => {
        this.cluster.ports.logger.warn('onRevoked did not finish in time', { group: groupId, revokeTimeoutMs });
        resolve();
      });
      void this.#call('onRevoked', () => this.listener.onRevoked(partitions, releaseSome))
        .then(() => this.#commits.settled(partitions, this.#isClosing ? LAST_COMMITS_MS : commitsMs))
        .then(() => {
          timer.cancel();
          resolve();
        });
    });
    // This must not wait for a late handler, because the partitions may have been reassigned here by then.
    this.#commits.lost([...left.values()]);
    left.clear();
    this.#leaving.delete(left);
  }

  /** An exception from a listener is reported in `lastError` and does not end the membership. */
  async #call(name: string, run: () => void | Promise<void>): Promise<void> {
    try {
      await run();
    } catch (reason) {
      this.#callbackError = `${name} failed: ${asError(reason).message}`;
      this.cluster.ports.logger.error(`the group listener's ${name} failed`, {
        group: this.groupId,
        reason: asError(reason).message,
      });
    }
  }

  #onEnded(error: KafkaError | undefined): void {
    this.#readiness.reject(error ?? this.#closedError());
    if (error !== undefined) {
      this.#commits.close();
      this.#topics.close();
      void this.#call('onFailed', () => this.listener.onFailed?.(error));
    }
    this.#ended();
  }

  #stepped(): void {
    this.#membership = undefined;
    const { state } = this.#machine;
    if (state === 'stable') this.#unstableSinceMs = undefined;
    else this.#unstableSinceMs ??= this.#nowMs();
    if (state === 'stable' && !this.#machine.isLeader) this.#topics.follow();
    this.#commits.pump();
  }

  #changed(reason: string): void {
    this.#driver.step({ kind: 'changed', nowMs: this.#nowMs(), reason });
  }

  #currentMembership(): CommitMembership {
    if (this.#membership === undefined) {
      const held = new Set(this.#machine.held.map(nameOfPartition));
      this.#membership = {
        ...this.#machine.identity,
        isStable: this.#machine.state === 'stable' || (this.#isClosing && !this.#machine.isJoining),
        holds: (partition) => held.has(nameOfPartition(partition)),
      };
    }
    return this.#membership;
  }

  #closedError(): KafkaError {
    return new KafkaError('CLOSED', 'the member has left its group', { about: `group ${this.groupId}` });
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }
}
