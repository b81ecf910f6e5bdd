import { ApiError, type Offset, offset } from '@trunkline/kernel';
import type { Log } from '@trunkline/broker-log';
import type { FollowingPartition } from './follower-role.js';
import { highWatermark } from './isr.js';
import { type CommitWaiter, UncommittedAppends } from './uncommitted.js';

/** What a produce waits for: the high watermark (acks=all), or this node's own disk (acks=1). */
export type WaitsFor = 'commit' | 'disk';

/** Observes a {@link CommitTracker}. */
export interface CommitListener {
  /** Called when the high watermark has moved. It moves back only on truncation. */
  moved(): void;
  /** Whether a consumer is waiting for the high watermark to move. */
  isRead(): boolean;
  /** Called before a follower truncates below its high watermark. The truncation waits for the result. */
  losesCommitted?(to: Offset): Promise<void> | undefined;
}

const NONE: readonly [] = [];

/**
 * Tracks a partition's high watermark, as this replica knows it, and the appends that wait for it.
 *
 * The watermark only advances, unless a follower truncates below it. That happens after an unclean election, which
 * loses committed records.
 */
export class CommitTracker implements FollowingPartition {
  /** While this is set, the watermark stays and no append is acknowledged. */
  isHeld = false;
  readonly #uncommitted = new UncommittedAppends();
  /** Produces with acks=1 on a replicated partition, which wait only for this node's disk. */
  readonly #unflushed = new UncommittedAppends();
  #flushes: (() => void)[] = [];
  #highWatermark: Offset;
  /** The leader's high watermark, as last seen by this follower. */
  #leaderWatermark: Offset;

  constructor(
    readonly name: string,
    readonly log: Log,
    known: Offset,
    private readonly listener: CommitListener,
  ) {
    this.#highWatermark = offset(Math.max(log.startOffset, Math.min(known, log.durableEnd)));
    this.#leaderWatermark = this.#highWatermark;
  }

  get highWatermark(): Offset {
    return this.#highWatermark;
  }
  /** The bytes that have been committed since the log was opened. Never decreases. */
  get committedBytes(): number {
    return this.#uncommitted.committedBytes;
  }

  get leaderWatermark(): Offset {
    return this.#leaderWatermark;
  }
  get isRead(): boolean {
    return this.listener.isRead();
  }

  /** Advances the high watermark. A lower value is ignored. */
  advance(watermark: Offset): void {
    if (watermark <= this.#highWatermark || this.isHeld) return;
    this.#highWatermark = watermark;
    this.#uncommitted.commitTo(watermark);
    this.listener.moved();
  }

  /** Records that this node's disk has everything below `end`. */
  flushed(end: Offset): void {
    if (!this.isHeld) this.#unflushed.commitTo(end);
  }

  /** Records an append. `waitsFor: 'disk'` is used only with followers; without them, durable means committed. */
  appended(nextOffset: Offset, sizeBytes: number, waiter?: CommitWaiter, waitsFor: WaitsFor = 'commit'): void {
    const forDisk = waitsFor === 'disk' && waiter !== undefined;
    this.#uncommitted.add(nextOffset, sizeBytes, forDisk ? undefined : waiter);
    if (forDisk) this.#unflushed.add(nextOffset, 0, waiter);
  }

  /** Adds a waiter for an earlier append. If that is already complete, the waiter is notified synchronously. */
  await(nextOffset: Offset, waiter: CommitWaiter, waitsFor: WaitsFor): void {
    const forDisk = waitsFor === 'disk';
    if (nextOffset <= (forDisk && !this.isHeld ? this.log.durableEnd : this.#highWatermark)) waiter.committed();
    else (forDisk ? this.#unflushed : this.#uncommitted).addWaiter(nextOffset, waiter);
  }

  /** Fails all waiters, because this replica can no longer learn whether their appends commit. */
  fail(reason: ApiError): void {
    this.#uncommitted.fail(reason);
    this.#unflushed.fail(reason);
    this.endFlushWaits();
  }

  /** Too few replicas are in sync: fails the waiters for a commit, except those with `ignoresMinIsr`. */
  failBelowMinIsr(): void {
    if (this.#uncommitted.count === 0) return;
    const why = `${this.name} has too few replicas in sync; the batch is in the log, and may be committed yet`;
    this.#uncommitted.failBelowMinIsr(new ApiError('NOT_ENOUGH_REPLICAS_AFTER_APPEND', why));
  }

  /** Fails the waiters for a commit, except those with `ignoresMinIsr`. Their appends may still commit. */
  failClients(reason: ApiError): void {
    this.#uncommitted.failBelowMinIsr(reason);
  }

  /** Records the leader's high watermark. The local one follows it, up to the durable end of the log. */
  updateLeaderWatermark(watermark: Offset): void {
    if (watermark > this.#leaderWatermark) this.#leaderWatermark = watermark;
    this.updateFollowerWatermark();
  }

  /** Updates a follower's watermark after its disk or its leader has advanced. */
  updateFollowerWatermark(): void {
    if (this.log.durableEnd >= this.log.endOffset) this.endFlushWaits();
    this.advance(highWatermark(this.#highWatermark, this.log.durableEnd, [{ endOffset: this.#leaderWatermark }]));
  }

  whenFlushed(): Promise<void> {
    return new Promise((resolve) => this.#flushes.push(resolve));
  }

  endFlushWaits(): void {
    if (this.#flushes.length === 0) return;
    const flushes = this.#flushes;
    this.#flushes = [];
    for (const notify of flushes) notify();
  }

  /** Discards the previous leader's watermark at the start of a leader epoch. */
  resetLeaderWatermark(): void {
    this.#leaderWatermark = this.#highWatermark;
  }

  beforeTruncation(to: Offset): Promise<void> | undefined {
    return to < this.#highWatermark ? this.listener.losesCommitted?.(to) : undefined;
  }

  /** Records that a follower's log was truncated to `end`. */
  truncated(end: Offset): void {
    this.#uncommitted.truncateTo(end);
    this.#highWatermark = offset(Math.max(this.log.startOffset, Math.min(this.#highWatermark, end)));
    this.#leaderWatermark = this.#highWatermark;
    this.endFlushWaits();
    this.listener.moved();
  }

  /** Updates the watermark of a leader without followers. */
  updateSingleReplicaWatermark(): void {
    this.advance(highWatermark(this.#highWatermark, this.log.durableEnd, NONE));
  }
}
