import {
  ACKNOWLEDGE_TYPE,
  type Acknowledgement,
  type AcquireLimits,
  type DeliveryCounters,
  type OffsetRange,
  type RecordSelector,
  SharePartition,
  type SharePartitionKey,
  offsetOrderSelector,
} from '@trunkline/broker-coordinator';
import { ApiError, type Clock, ExponentialBackoff, type Timer, sleep, soon } from '@trunkline/kernel';
import { readerError } from '../groups/workers-group.js';
import type { Partition } from '../replica/partition.js';
import type { PartitionWatcher } from '../replica/partition-types.js';
import type { ShareGroupSettings } from './share-group-settings.js';
import {
  type DeliverableBatch,
  type ShareRead,
  chunksOf,
  initialOffset,
  readForGroup,
  visibleEnd,
} from './share-log.js';
import type { ShareMemory } from './share-memory.js';
import { STATE_BACKOFF, type ShareStateClient, isTransient } from './share-state-client.js';
import { StateWriter } from './state-writer.js';

/** What all share partitions of a broker use. */
export interface ShareLeaderServices {
  readonly clock: Clock;
  readonly state: Pick<ShareStateClient, 'send'>;
  readonly memory: ShareMemory;
  readonly counters: DeliveryCounters;
  readonly settingsOf: (groupId: string) => ShareGroupSettings;
  /** Called for each failed attempt to read or write the state. */
  readonly onStateError: (leader: SharePartitionLeader, error: ApiError) => void;
  readonly onClosed: (leader: SharePartitionLeader) => void;
}

/** A member's request for records. */
export interface AcquireRequest extends AcquireLimits {
  readonly memberId: string;
  readonly bytesMax: number;
  /** Whether a first batch that is larger than `bytesMax` is acquired nevertheless. */
  readonly atLeastOne: boolean;
  /** Checked after a disk read, so that records are not locked for a member that has left meanwhile. */
  readonly isWanted: () => boolean;
}

/** Locked records, with the number of this delivery, and the batches that contain them. */
export interface Acquired {
  readonly ranges: readonly OffsetRange[];
  readonly chunks: readonly Uint8Array[];
}

const NOTHING: Acquired = { ranges: [], chunks: [] };
/** Reads are sized by the records that are wanted, between these bounds. */
const READ_BYTES_MIN = 32 * 1024;
const FIRST_READ_BYTES = 1024 * 1024;
/** Estimates of heap. */
const LEADER_BYTES = 3_000;
const RUN_BYTES = 120;
/** While the memory is used up, an acknowledgement may have this many ranges. */
const RANGES_WITHOUT_MEMORY_MAX = 16;

/**
 * Runs a {@link SharePartition} on the partition's leader, for one leader epoch: it loads and stores the state, reads the
 * log, expires locks with one timer, and wakes parked fetches.
 *
 * It lives while a session uses it or it has changes to store.
 */
export class SharePartitionLeader implements PartitionWatcher {
  /** Since when the state could not be read or written, and why. Nothing is delivered meanwhile. */
  stalled: { readonly sinceMs: number; readonly error: ApiError } | undefined;
  readonly #selector: RecordSelector<DeliverableBatch> = offsetOrderSelector;
  readonly #leaderEpoch: number;
  readonly #closed = new AbortController();
  /** Parked fetches, longest waiting first. */
  readonly #waiters = new Set<() => void>();
  #loaded: { readonly state: SharePartition; readonly writer: StateWriter } | undefined;
  #settings: ShareGroupSettings;
  #sessions = 0;
  #isReading = false;
  #isWaking = false;
  #bytesPerRecord: number | undefined;
  #chargedBytes = 0;
  #expiry: { readonly atMs: number; readonly timer: Timer } | undefined;

  constructor(
    readonly key: SharePartitionKey,
    readonly partition: Partition,
    private readonly services: ShareLeaderServices,
  ) {
    this.#leaderEpoch = partition.leaderEpoch;
    this.#settings = services.settingsOf(key.groupId);
    this.#charge(0);
    partition.watch(this);
    void this.#load();
  }

  /** Why this object no longer serves. Its locks are gone. */
  get ended(): ApiError | undefined {
    const { signal } = this.#closed;
    return signal.aborted ? (signal.reason as ApiError) : undefined;
  }

  /** Undefined until it is loaded. */
  get state(): SharePartition | undefined {
    return this.#loaded?.state;
  }

  /** Registers a session. The stored state may have been reset since it was loaded, which a write detects. */
  attach(): void {
    this.#sessions += 1;
    void this.#loaded?.writer.flush();
  }

  /** Unregisters a session, and releases the records of its member. */
  detach(memberId: string): void {
    this.#sessions -= 1;
    if (this.ended !== undefined) return;
    this.state?.releaseMember(memberId);
    this.#changed();
    this.#closeIfUnused();
  }

  holdsLocks(memberId: string): boolean {
    return this.ended === undefined && this.state?.runs.some(({ owner }) => owner === memberId) === true;
  }

  /** Calls `wake` when records may be available or this object has ended, until {@link unpark}. */
  park(wake: () => void): void {
    this.#waiters.add(wake);
  }

  unpark(wake: () => void): void {
    this.#waiters.delete(wake);
  }

  moved(): void {
    if (this.checkLeadership()) this.#wake();
  }

  reconfigure(): void {
    this.#settings = this.services.settingsOf(this.key.groupId);
    if (this.#loaded !== undefined) this.#loaded.state.config = this.#settings;
    this.#wake();
  }

  /** The bytes that a fetch would read now, counted up to `bytesMax`. */
  async readableBytes(bytesMax: number): Promise<number> {
    const from = this.#nextOffset();
    if (from === undefined) return 0;
    const { sizeBytes, nextOffset } = await readForGroup(this.partition, this.#settings, from, bytesMax);
    return nextOffset < visibleEnd(this.partition, this.#settings) ? bytesMax : sizeBytes;
  }

  /** Locks records for a member. Synchronous unless the disk is needed. Throws the ApiErrors of the log. */
  acquire(request: AcquireRequest): Acquired | Promise<Acquired> {
    const from = this.checkLeadership() ? this.#nextOffset() : undefined;
    if (from === undefined) return NOTHING;
    const wanted = Math.min(request.recordsMax, this.#settings.recordLocksMax);
    const estimate = this.#bytesPerRecord === undefined ? FIRST_READ_BYTES : 1.25 * wanted * this.#bytesPerRecord;
    const bytesMax = Math.min(request.bytesMax, Math.max(READ_BYTES_MIN, Math.ceil(estimate)));
    const read = readForGroup(this.partition, this.#settings, from, bytesMax);
    if (!(read instanceof Promise)) return this.#lock(read, request);
    // Other fetches wait, because they would read the same batches.
    this.#isReading = true;
    return read
      .finally(() => {
        this.#isReading = false;
      })
      .then(
        (result) => this.#lock(result, request),
        (reason: unknown) => {
          this.#wake();
          if (from < this.partition.log.startOffset) return NOTHING; // Retention ran during the read.
          throw reason;
        },
      );
  }

  /**
   * Applies acknowledgements immediately, and resolves when they are stored, or with the reason why they may not be.
   *
   * @throws {ApiError} If they are rejected. None of them is applied then.
   */
  acknowledge(memberId: string, ranges: readonly Acknowledgement[]): Promise<ApiError | undefined> {
    if (!this.checkLeadership()) throw this.#closed.signal.reason;
    if (this.#loaded === undefined) throw new ApiError('INVALID_RECORD_STATE', 'the member holds no locks');
    if (!this.#settings.allowsRenewal && ranges.some(({ type }) => type === ACKNOWLEDGE_TYPE.renew)) {
      throw new ApiError('INVALID_RECORD_STATE', 'the group has share.renew.acknowledge.enable=false');
    }
    if (ranges.length > RANGES_WITHOUT_MEMORY_MAX) this.services.memory.require(0);
    const { state, writer } = this.#loaded;
    try {
      state.advanceLogStart(this.partition.log.startOffset);
      state.acknowledge(memberId, ranges, this.services.clock.monotonicMs());
    } finally {
      this.#changed();
    }
    // A renewal stores nothing, but its write shows whether a newer leader has given the records to another member.
    return writer.flush();
  }

  close(reason: ApiError): void {
    if (this.ended !== undefined) return;
    this.#closed.abort(reason);
    this.#expiry?.timer.cancel();
    this.#loaded = undefined;
    this.partition.unwatch(this);
    this.services.memory.add(-this.#chargedBytes);
    this.services.onClosed(this);
    const waiters = [...this.#waiters];
    soon(() => waiters.forEach((wake) => wake()));
  }

  /** Closes this object if its leader epoch has ended. Returns whether it still serves. */
  checkLeadership(): boolean {
    const { partition } = this;
    const reason = partition.ended ?? readerError(this.key.groupId, partition);
    if (reason !== undefined) this.close(reason);
    else if (partition.leaderEpoch !== this.#leaderEpoch || !partition.isLeader) {
      this.close(new ApiError('NOT_LEADER_OR_FOLLOWER', `${partition.name} has a new leader epoch`));
    }
    return this.ended === undefined;
  }

  #nextOffset(): number | undefined {
    const { state } = this;
    if (state === undefined || this.#isReading || this.stalled !== undefined) return undefined;
    state.advanceLogStart(this.partition.log.startOffset);
    if (state.hasChanges) void this.#loaded?.writer.flush();
    const from = this.#selector.nextOffset(state);
    return from !== undefined && from < visibleEnd(this.partition, this.#settings) ? from : undefined;
  }

  #lock(read: ShareRead, request: AcquireRequest): Acquired {
    const { state } = this;
    if (state === undefined || read.sizeBytes === 0) return NOTHING;
    for (const [first, last] of read.holes) {
      // Holes far ahead would only fragment the state. They are found again.
      if (first < Math.max(state.startOffset + state.config.recordLocksMax, state.endOffset)) state.skip(first, last);
    }
    const records = read.batches.reduce((sum, { batch }) => sum + batch.recordCount, 0);
    if (records > 0) this.#bytesPerRecord = read.sizeBytes / records;
    const fits = request.atLeastOne || read.sizeBytes <= request.bytesMax;
    const selected = fits && request.isWanted() ? this.#selector.select(state, read.batches, request) : [];
    const nowMs = this.services.clock.monotonicMs();
    for (const { first, last } of selected) state.acquire(request.memberId, first, last, nowMs);
    this.#changed();
    const ranges = selected.map((range) => ({ ...range, deliveryCount: range.deliveryCount + 1 }));
    return { ranges, chunks: chunksOf(read.batches, ranges) };
  }

  /** Follows every change of the state. */
  #changed(): void {
    if (this.#loaded === undefined) return;
    const { state, writer } = this.#loaded;
    if (state.hasChanges) void writer.flush();
    this.#charge(state.runs.length);
    this.#scheduleExpiry(state);
    this.#wake();
  }

  #charge(runCount: number): void {
    const bytes = LEADER_BYTES + 2 * this.key.groupId.length + RUN_BYTES * runCount;
    this.services.memory.add(bytes - this.#chargedBytes);
    this.#chargedBytes = bytes;
  }

  #scheduleExpiry(state: SharePartition): void {
    const atMs = state.nextExpiryMs;
    if (atMs >= (this.#expiry?.atMs ?? Infinity)) return;
    const { clock } = this.services;
    this.#expiry?.timer.cancel();
    const timer = clock.after(Math.max(1, Math.ceil(atMs - clock.monotonicMs())), () => {
      this.#expiry = undefined;
      state.expireLocks(clock.monotonicMs());
      this.#changed();
    });
    this.#expiry = { atMs, timer };
  }

  /** Offers the available records to parked fetches in turn, after the appends and acknowledgements of this tick. */
  #wake(): void {
    if (this.#isWaking || this.#waiters.size === 0) return;
    this.#isWaking = true;
    soon(() => {
      this.#isWaking = false;
      for (const wake of Array.from(this.#waiters)) {
        if (this.#nextOffset() === undefined) return;
        wake();
      }
    });
  }

  #closeIfUnused(): void {
    if (this.#sessions > 0 || this.#loaded?.writer.isIdle === false) return;
    this.close(new ApiError('NOT_LEADER_OR_FOLLOWER', 'the share partition was unloaded'));
  }

  async #load(): Promise<void> {
    const backoff = new ExponentialBackoff(STATE_BACKOFF);
    while (this.ended === undefined) {
      try {
        return await this.#loadOnce();
      } catch (reason) {
        if (!(reason instanceof ApiError)) throw reason;
        if (!isTransient(reason)) return this.#onFailed(reason);
        this.#onAttempt(reason);
        await sleep(this.services.clock, backoff.next(), this.#closed.signal);
      }
    }
  }

  async #loadOnce(): Promise<void> {
    const { state: client, clock, counters } = this.services;
    const leaderEpoch = this.#leaderEpoch;
    let stored = await client.send(this.key, { kind: 'read', leaderEpoch });
    const epochs = { kind: 'write', stateEpoch: stored.stateEpoch, leaderEpoch } as const;
    if (stored.startOffset < 0 && this.ended === undefined) {
      // The position is stored before it is used, or the next leader would choose a later one and skip records.
      const startOffset = await initialOffset(this.partition, this.#settings, clock.nowMs());
      stored = { ...stored, startOffset };
      await client.send(this.key, { ...epochs, startOffset, deliveryCompleteCount: 0, stateBatches: [] });
    }
    if (this.ended !== undefined) return;
    const state = new SharePartition(stored, this.#settings, counters);
    const writer = new StateWriter({
      clock,
      takeChanges: () => state.takeChanges(),
      write: (changes) => client.send(this.key, { ...epochs, ...changes }),
      onAttempt: (error) => this.#onAttempt(error),
      onFailed: (error) => this.#onFailed(error),
      closed: this.#closed.signal,
    });
    this.#loaded = { state, writer };
    this.stalled = undefined;
    this.#changed();
  }

  #onAttempt(error: ApiError | undefined): void {
    if (error !== undefined) {
      this.stalled = { sinceMs: this.stalled?.sinceMs ?? this.services.clock.monotonicMs(), error };
      this.services.onStateError(this, error);
      return;
    }
    if (this.stalled !== undefined) this.#wake();
    this.stalled = undefined;
    this.#closeIfUnused();
  }

  /** After a fenced write the client refreshes its metadata and fetches again, which loads the current state. */
  #onFailed(error: ApiError): void {
    const isFenced = error.code === 'FENCED_LEADER_EPOCH' || error.code === 'FENCED_STATE_EPOCH';
    if (!isFenced) this.services.onStateError(this, error);
    this.close(new ApiError(isFenced ? 'NOT_LEADER_OR_FOLLOWER' : 'UNKNOWN_SERVER_ERROR', error.message));
  }
}
