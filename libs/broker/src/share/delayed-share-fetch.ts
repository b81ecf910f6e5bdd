import type { AcquireLimits } from '@trunkline/broker-coordinator';
import type { ApiError } from '@trunkline/kernel';
import { partitionError } from '../core/partition-error.js';
import { DelayedRequest, type Purgatory, type WaitingConnection } from '../replica/purgatory.js';
import type { MemoryBudget } from '../server/memory-budget.js';
import type { Acquired, SharePartitionLeader } from './share-partition-leader.js';
import type { SessionPartition, ShareSession } from './share-session.js';

/** The limits of a ShareFetch request, over all its partitions. */
export interface ShareFetchLimits extends AcquireLimits {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly bytesMax: number;
}

/** What a fetch found in one partition. */
export interface ShareFetchResult {
  readonly entry: SessionPartition;
  leader: SharePartitionLeader | undefined;
  error: ApiError | undefined;
  acquired: Acquired | undefined;
}

/**
 * One ShareFetch, from its first attempt to its response. It responds as soon as it has acquired anything, so that no
 * record is locked for a member that does not have it yet.
 */
export class DelayedShareFetch extends DelayedRequest {
  readonly #results: readonly ShareFetchResult[];
  #finish: () => void = () => {};
  #fail: (defect: unknown) => void = () => {};
  #isAttempting = false;
  #isWoken = false;
  /** The wait is over: the current or next attempt is the last. */
  #isDue = false;
  #isCancelled = false;
  #isDone = false;
  #hasRecords = false;

  constructor(
    private readonly session: ShareSession,
    private readonly limits: ShareFetchLimits,
    /** The budget of unsent responses. */
    private readonly memory: MemoryBudget,
  ) {
    super();
    this.#results = session.fetched().map((entry) => {
      try {
        return { entry, leader: session.leaderOf(entry), error: undefined, acquired: undefined };
      } catch (reason) {
        return { entry, leader: undefined, error: partitionError(reason), acquired: undefined };
      }
    });
  }

  run(delayed: Purgatory, connection: WaitingConnection): Promise<readonly ShareFetchResult[]> {
    const { session, limits } = this;
    return new Promise((resolve, reject) => {
      this.#finish = () => resolve(this.#results);
      this.#fail = reject;
      session.stopFetch?.();
      session.stopFetch = this.#cancel;
      this.#isDue = limits.maxWaitMs <= 0 || !delayed.enter(this, limits.maxWaitMs, connection);
      for (const { leader } of this.#results) leader?.park(this.#wake);
      this.#wake();
    });
  }

  expire(): void {
    this.#isDue = true;
    this.#wake();
  }

  abandon(): void {
    this.#cancel();
  }

  stop(): void {
    this.#cancel();
  }

  readonly #cancel = (): void => {
    this.#isCancelled = true;
    if (!this.#isAttempting) this.#respond();
  };

  readonly #isWanted = (): boolean => !this.#isCancelled;

  readonly #wake = (): void => {
    this.#isWoken = true;
    if (!this.#isAttempting && !this.#isDone) this.#attempt().catch(this.#fail);
  };

  /** Runs to its end synchronously while the records are in memory, so the next parked fetch sees what is left. */
  async #attempt(): Promise<void> {
    this.#isAttempting = true;
    while (this.#isWoken && !this.#hasRecords && !this.#isCancelled) {
      this.#isWoken = false;
      if (this.limits.minBytes > 1 && !this.#isDue && !(await this.#hasMinBytes())) continue;
      const reading = this.#acquireFrom(
        0,
        this.limits.recordsMax,
        Math.min(this.limits.bytesMax, this.memory.leftBytes),
      );
      if (reading !== undefined) await reading;
    }
    this.#isAttempting = false;
    let hasNewError = false;
    for (const result of this.#results) {
      result.error ??= result.leader?.ended;
      hasNewError ||= result.error !== undefined && result.error.code !== result.entry.reportedError;
    }
    if (this.#hasRecords || hasNewError || this.#isDue || this.#isCancelled) this.#respond();
  }

  async #hasMinBytes(): Promise<boolean> {
    let missing = Math.min(this.limits.minBytes, this.limits.bytesMax);
    for (const { leader } of this.#results) {
      // The attempt to acquire reports a read that fails.
      missing -= (await leader?.readableBytes(missing).catch(() => Infinity)) ?? 0;
      if (missing <= 0) return true;
    }
    return false;
  }

  #acquireFrom(first: number, recordsMax: number, bytesMax: number): Promise<void> | undefined {
    const left = { recordsMax, bytesMax };
    for (let at = first; at < this.#results.length && left.recordsMax > 0 && !this.#isCancelled; at++) {
      if (this.#hasRecords && left.bytesMax <= 0) break;
      const reading = this.#acquire(this.#results[at]!, left);
      if (reading !== undefined) return reading.then(() => this.#acquireFrom(at + 1, left.recordsMax, left.bytesMax));
    }
    return undefined;
  }

  #acquire(result: ShareFetchResult, left: { recordsMax: number; bytesMax: number }): Promise<void> | undefined {
    if (result.leader === undefined || result.error !== undefined) return undefined;
    const store = (acquired: Acquired): undefined => {
      if (acquired.ranges.length === 0) return;
      result.acquired = acquired;
      this.#hasRecords = true;
      for (const { first, last } of acquired.ranges) left.recordsMax -= last - first + 1;
      for (const { byteLength } of acquired.chunks) left.bytesMax -= byteLength;
    };
    const fail = (reason: unknown): undefined => void (result.error = partitionError(reason));
    try {
      const { memberId } = this.session;
      const request = { ...this.limits, ...left, memberId, atLeastOne: !this.#hasRecords, isWanted: this.#isWanted };
      const acquired = result.leader.acquire(request);
      if (!(acquired instanceof Promise)) return store(acquired);
      const reserved = left.bytesMax;
      this.memory.take(reserved);
      return acquired.then(store, fail).finally(() => this.memory.give(reserved));
    } catch (reason) {
      return fail(reason);
    }
  }

  #respond(): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.leave();
    if (this.session.stopFetch === this.#cancel) this.session.stopFetch = undefined;
    for (const { leader } of this.#results) leader?.unpark(this.#wake);
    this.#finish();
  }
}
