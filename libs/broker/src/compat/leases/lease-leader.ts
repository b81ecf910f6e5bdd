import {
  type DeliveryCounters,
  type JournalAppend,
  type LeaseHolder,
  type LeaseMember,
  LeasePartition,
  type Now,
  type SharePartitionKey,
  cacheCoordinatorKey,
} from '@trunkline/coordinator';
import {
  ApiError,
  type Clock,
  ExponentialBackoff,
  type FencingTokens,
  type Timer,
  sleep,
  soon,
  takeFirst,
} from '@trunkline/kernel';
import { LEASE_LIMITS } from '@trunkline/protocol';
import { readerError } from '../../groups/workers-group.js';
import type { Partition } from '../../replica/partition.js';
import type { PartitionWatcher } from '../../replica/partition-types.js';
import type { Scheduler } from '../../server/scheduler.js';
import { STATE_BACKOFF, type ShareStateClient, isTransient } from '../../share/share-state-client.js';
import { StateWriter } from '../../share/state-writer.js';
import { JournalBackpressure } from './journal-backpressure.js';
import { KeyIndexer } from './key-indexer.js';
import { type LeaseDelivery, readAcquired } from './lease-delivery.js';
import { type LoadedJournal, loadJournal } from './load-journal.js';
import type { RecordCodecs } from './log-slice.js';
import type { ResponseBudget } from './response-budget.js';
import { type SliceCache, SliceReader } from './slice-reader.js';

/** What all lease partitions of a broker use. */
export interface LeaseLeaderServices extends RecordCodecs {
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, 'run'>;
  readonly state: Pick<ShareStateClient, 'send'>;
  readonly cache: SliceCache;
  /** The estimated heap of all lease partitions. */
  readonly memory: { bytes: number; readonly bytesMax: number };
  readonly counters: DeliveryCounters;
  readonly tokens: FencingTokens;
  readonly isDead: (holder: LeaseHolder) => boolean;
  readonly onClosed: (leader: LeaseLeader) => void;
  /** Called with each problem that keeps the partition from making progress. */
  readonly onProblem: (leader: LeaseLeader, problem: string, isPermanent: boolean) => void;
}

/** What the first member decides for a partition that is not loaded. */
export interface LeaseMode {
  readonly keyOrder: boolean;
  readonly startAtEarliest: boolean;
}

interface Loaded {
  readonly state: LeasePartition;
  readonly writer: StateWriter<JournalAppend[]>;
  readonly indexer: KeyIndexer;
  readonly backpressure: JournalBackpressure;
}

const LEADER_BYTES = 5_000;
/** A partition without members stays loaded for this long. */
const LINGER_MS = 5_000;
/** The longest timer. It bounds the effect of a step of the wall clock on delays. */
const TICK_MS_MAX = 1_000;
/** A failover is shorter than this. */
const STALLED_AFTER_MS = 10_000;

/**
 * Runs a {@link LeasePartition} on the partition's leader, for one leader epoch: it loads and stores the state, keeps
 * the index ahead of the members, runs the timer, and wakes parked fetches.
 */
export class LeaseLeader implements PartitionWatcher {
  /** Since when the state could not be read or written, and why. Requests fail meanwhile. */
  stalled: { readonly sinceMs: number; readonly error: ApiError } | undefined;
  /** Why this object no longer serves. The stored leases pass to its successor. */
  ended: ApiError | undefined;
  /** Whether the latest response had no space for its next record. */
  wasCrowdedOut = false;
  readonly #leaderEpoch: number;
  readonly #closed = new AbortController();
  readonly #reader: SliceReader;
  /** Parked fetches, longest waiting first, and whether each wants records. */
  readonly #waiters = new Map<() => void, boolean>();
  #loaded: Loaded | undefined;
  #usedAtMs: number;
  #chargedBytes = 0;
  #isWaking = false;
  #bytesPerRecord = 0;
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined;

  constructor(
    readonly key: SharePartitionKey,
    readonly partition: Partition,
    readonly mode: LeaseMode,
    private readonly services: LeaseLeaderServices,
  ) {
    cacheCoordinatorKey(key);
    this.#leaderEpoch = partition.leaderEpoch;
    this.#reader = new SliceReader(partition, services.cache, services);
    this.#usedAtMs = services.clock.monotonicMs();
    partition.watch(this);
    this.#charge();
    this.#setTimer();
    void this.#load();
  }

  /** Undefined until it is loaded. */
  get state(): LeasePartition | undefined {
    return this.#loaded?.state;
  }

  get now(): Now {
    const { clock } = this.services;
    return { wallMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
  }

  /** The number of unfinished offsets. */
  get backlog(): number {
    return Math.max(0, this.partition.lastStableOffset - (this.state?.finishedTotal ?? 0));
  }

  /** What keeps the partition from making progress. */
  get problem(): string | undefined {
    const { stalled } = this;
    if (stalled !== undefined && this.services.clock.monotonicMs() - stalled.sinceMs >= STALLED_AFTER_MS) {
      return `its state is unavailable: ${stalled.error.message}`;
    }
    const indexer = this.#loaded?.indexer;
    if (indexer?.error !== undefined) return `its log cannot be read: ${indexer.error.message}`;
    if (indexer?.isBlocked !== true) return undefined;
    return `its index is full of records that wait for a delay or for their key; later records wait until some finish, or until trunkline.group.state.max.bytes is raised`;
  }

  /** The state for a request, or undefined while it loads. Throws an ApiError if this object has ended. */
  use(): LeasePartition | undefined {
    const { now, state } = this;
    this.#usedAtMs = now.monotonicMs;
    if (!this.checkLeadership()) throw this.#closed.signal.reason;
    state?.advanceLogStart(this.partition.log.startOffset);
    state?.tick(now);
    this.#loaded?.indexer.advance();
    return state;
  }

  /** Whether `acquire` is likely to return records. */
  hasRecordsFor({ heldCount }: LeaseMember): boolean {
    return this.#hasRecords() && heldCount < LEASE_LIMITS.heldRecordsMax;
  }

  /** Leases records before it returns, and resolves with their bytes. The caller must `flush` before it sends them. */
  acquire(
    member: LeaseMember,
    count: number,
    runMax: number,
    budget: ResponseBudget,
  ): Promise<LeaseDelivery> | undefined {
    const { state, partition } = this;
    if (state === undefined || !this.#hasRecords()) return undefined;
    this.wasCrowdedOut = false;
    const fitting = Math.ceil(budget.partitionBytesMax / Math.max(1, this.#bytesPerRecord));
    const acquired = state.acquire(member, Math.min(count, fitting), runMax);
    if (acquired.length === 0) return undefined;
    const { tokens, clock } = this.services;
    const firstFencingToken = tokens.issue(acquired.length, clock.nowMs());
    const source = { partition, state, reader: this.#reader, crc32c: this.services.crc32c };
    return readAcquired(source, member, acquired, budget).then(
      (delivery) => {
        if (delivery.isCrowdedOut === true) this.wasCrowdedOut = true;
        if (delivery.count > 0) this.#bytesPerRecord = delivery.batches.length / delivery.count;
        this.changed();
        return { ...delivery, firstFencingToken };
      },
      (reason: unknown) => {
        this.changed();
        throw reason;
      },
    );
  }

  /** Resolves when the changes so far are stored and no later leader has taken over, or with the reason why not. */
  flush(): Promise<ApiError | undefined> {
    return this.#loaded?.writer.flush() ?? Promise.resolve(this.ended);
  }

  /** Must follow every change of the state. */
  changed(): void {
    if (this.#loaded === undefined) return;
    const { state, writer, indexer } = this.#loaded;
    state.advanceLogStart(this.partition.log.startOffset);
    indexer.advance();
    if (state.hasChanges) void writer.flush();
    this.#charge();
    this.#setTimer();
    this.#wake();
  }

  /** Calls `wake` when the state is loaded, records may be available or this object has ended, until {@link unpark}. */
  park(wake: () => void, wantsRecords: boolean): void {
    this.#waiters.set(wake, wantsRecords);
  }

  unpark(wake: () => void): void {
    this.#waiters.delete(wake);
  }

  moved(): void {
    if (!this.checkLeadership()) return;
    // While no member waits for records, the next request or tick indexes several appends at once.
    for (const wantsRecords of this.#waiters.values()) if (wantsRecords) return soon(() => this.changed());
  }

  close(reason: ApiError): void {
    if (this.ended !== undefined) return;
    this.ended = reason;
    this.#closed.abort(reason);
    this.#timer?.timer.cancel();
    this.#loaded = undefined;
    this.#reader.close();
    this.partition.unwatch(this);
    this.services.memory.bytes -= this.#chargedBytes;
    this.services.onClosed(this);
    this.#wakeAll();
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

  #hasRecords(): boolean {
    return this.stalled === undefined && (this.state?.availableCount ?? 0) > 0;
  }

  #charge(): void {
    const bytes = LEADER_BYTES + 2 * this.key.groupId.length + (this.state?.sizeBytes ?? 0);
    this.services.memory.bytes += bytes - this.#chargedBytes;
    this.#chargedBytes = bytes;
  }

  #setTimer(): void {
    const { now } = this;
    const delayMs = Math.max(1, Math.ceil(Math.min(this.state?.nextTickInMs(now) ?? Infinity, TICK_MS_MAX)));
    const atMs = now.monotonicMs + delayMs;
    if (atMs >= (this.#timer?.atMs ?? Infinity) - 1) return;
    this.#timer?.timer.cancel();
    this.#timer = { atMs, timer: this.services.clock.after(delayMs, () => this.#tick()) };
  }

  #tick(): void {
    this.#timer = undefined;
    if (!this.checkLeadership()) return;
    const { now, state, problem } = this;
    if ((state?.members.size ?? 0) > 0 || this.#loaded?.writer.isIdle === false) this.#usedAtMs = now.monotonicMs;
    if (now.monotonicMs - this.#usedAtMs >= LINGER_MS) {
      return this.close(new ApiError('NOT_LEADER_OR_FOLLOWER', 'the lease partition was unloaded'));
    }
    if (problem !== undefined) this.services.onProblem(this, problem, false);
    state?.tick(now);
    // Only the response to a write reports that the coordinator has memory again.
    if (this.#loaded?.backpressure.isFull === true && this.#loaded.indexer.isBlocked) void this.flush();
    this.changed();
    this.#setTimer();
  }

  /** Offers the available records to parked fetches in turn, after the appends and acknowledgements of this tick. */
  #wake(): void {
    if (this.#isWaking || this.#waiters.size === 0 || !this.#hasRecords()) return;
    this.#isWaking = true;
    soon(() => {
      this.#isWaking = false;
      for (const [wake, wantsRecords] of Array.from(this.#waiters)) if (wantsRecords && this.#hasRecords()) wake();
    });
  }

  #wakeAll(): void {
    const waiters = [...this.#waiters.keys()];
    soon(() => waiters.forEach((wake) => wake()));
  }

  async #load(): Promise<void> {
    const backoff = new ExponentialBackoff(STATE_BACKOFF);
    while (this.ended === undefined) {
      try {
        const loaded = await loadJournal(this.services.state, this.key, this.partition, this.mode.startAtEarliest);
        if (this.checkLeadership()) this.#serve(loaded);
        return;
      } catch (reason) {
        if (!(reason instanceof ApiError)) throw reason;
        if (!isTransient(reason)) return this.#onFailed(reason);
        this.#onAttempt(reason);
        await sleep(this.services.clock, backoff.next(), this.#closed.signal);
      }
    }
  }

  #serve({ stored, journal, memoryUsage }: LoadedJournal): void {
    const { clock, scheduler, memory, counters, isDead, state: client } = this.services;
    const closed = this.#closed.signal;
    const state = new LeasePartition({ ...stored, isDead }, this.now, counters);
    const backpressure = new JournalBackpressure(memoryUsage);
    let mustReload = false;
    const writer = new StateWriter<JournalAppend[]>({
      clock,
      takeChanges: () => {
        this.#reader.discardBefore(state.startOffset);
        return [...journal.takeAppends(state)];
      },
      // A retry continues with the append that failed.
      write: async (appends) => {
        let usage: number | undefined;
        for (; appends.length > 0; takeFirst(appends))
          usage = (await client.send(this.key, { kind: 'append-journal', ...appends[0]! })).memoryUsage;
        mustReload = backpressure.update(usage, state.indexedCount);
      },
      onAttempt: (error) => {
        if (mustReload) this.close(new ApiError('NOT_LEADER_OR_FOLLOWER', 'the share coordinator is full'));
        else this.#onAttempt(error);
      },
      onFailed: (error) => this.#onFailed(error),
      closed,
    });
    const indexer = new KeyIndexer({
      partition: this.partition,
      state,
      reader: this.#reader,
      keyOrder: this.mode.keyOrder,
      clock,
      scheduler,
      memoryUsage: () => memory.bytes / memory.bytesMax,
      backpressure,
      onIndexed: () => this.changed(),
      closed,
    });
    this.#loaded = { state, writer, indexer, backpressure };
    this.stalled = undefined;
    this.changed();
    this.#wakeAll();
  }

  #onAttempt(error: ApiError | undefined): void {
    const { stalled } = this;
    this.stalled = error && { sinceMs: stalled?.sinceMs ?? this.services.clock.monotonicMs(), error };
    if (stalled !== undefined) this.#wake();
  }

  /** After a fenced write the members attach again, which loads the current state. */
  #onFailed(error: ApiError): void {
    if (error.code === 'FENCED_LEADER_EPOCH' || error.code === 'FENCED_STATE_EPOCH') {
      return this.close(new ApiError('NOT_LEADER_OR_FOLLOWER', error.message));
    }
    // INVALID_REQUEST means that the group has no state for the partition yet. Its next heartbeat creates it.
    if (error.code === 'INVALID_REQUEST') return this.close(error);
    this.services.onProblem(this, `its state is unavailable: ${error.message}`, true);
    this.close(new ApiError('UNKNOWN_SERVER_ERROR', error.message));
  }
}
