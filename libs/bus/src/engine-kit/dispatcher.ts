import { type Clock, afterActiveTime, backoffDelayMs, invariant } from '@trunkline/kernel';
import { localStateFields } from '../core/deprecated-port/renamed-fields.js';
import { RedeliverAfter } from '../core/engine-errors.js';
import type {
  Deliver,
  Delivery,
  DeliveryOrder,
  FinishingDeliveries,
  OwnedPartition,
  SubscriptionCapacity,
} from '../core/engine.js';
import { IdleWaiter, waitAtMost } from '../core/waiting.js';
import { AbandonedRuns } from './abandoned-runs.js';
import { type Entry, type Retry, PartitionQueue } from './partition-queue.js';
import type { Progress } from './progress.js';
import { ReadyList } from './ready-list.js';

/**
 * Notifications for the engine's partition reader. They are called synchronously by the dispatcher, so only record
 * them.
 */
export interface DispatcherEvents {
  /** The look-ahead is full: stop fetching this partition. Messages that were already fetched may still be offered. */
  full?(partition: AssignedPartition): void;
  /** The look-ahead is half empty: resume fetching. */
  ready?(partition: AssignedPartition): void;
  /** The position advanced and can be committed. */
  moved?(partition: AssignedPartition): void;
  /** The position is unchanged but `progress` has changed. An engine that stores progress can commit it. */
  progressed?(partition: AssignedPartition): void;
  /** The partition was revoked while deliveries were running. Their results are ignored. */
  lost?(partition: AssignedPartition): void;
  /** A delivery has settled, so `inFlight` decreased. */
  settled?(): void;
}

export interface DispatcherOptions {
  readonly order: DeliveryOrder;
  /** Concurrent deliveries over all partitions. At least 1. */
  readonly concurrency: number;
  readonly clock: Clock;
  readonly deliver: Deliver;
  readonly events?: DispatcherEvents;
  /** See `SubscriptionOptions`. */
  readonly assigned?: ((partition: OwnedPartition) => void) | undefined;
  /** Called before each start. After false, the partition starts nothing until `recheck`. Default: always true. */
  readonly mayStart?: (channel: string, partition: number) => boolean;
  /** These deliveries do not count against `concurrency`. */
  readonly finishing?: FinishingDeliveries | undefined;
  /**
   * For requests: running deliveries do not fill the look-ahead, and `release` counts them as finished instead of waiting.
   * They continue here. If one is then rejected, or still runs at `close`, it is passed to this function, because no
   * owner of its partition will deliver it again. Requires the order `none`.
   */
  readonly requeue?: ((delivery: Delivery) => void) | undefined;
  /** The maximum number of unfinished messages per partition. Default: 1,000. */
  readonly lookAheadMax?: number;
  /** The maximum number of messages, finished or not, from a partition's first unfinished one on. Default: 100,000. */
  readonly lookAheadSpanMax?: number;
  /** The maximum bytes of unfinished messages, divided equally among the partitions. Default: 64 MiB. */
  readonly lookAheadBytesMax?: number;
  /** Channels whose messages start first. Every eighth start goes to another channel, so that none starves. */
  readonly preferred?: readonly string[];
  /** See `SubscriptionOptions`. */
  readonly skipsInheritedDelays?: boolean | undefined;
  /**
   * The first redelivery delay for a rejection that does not specify one. It doubles with each attempt. Default: 100.
   */
  readonly redeliverFirstMs?: number;
  /** The upper bound of that delay. Default: 10,000. */
  readonly redeliverMaxMs?: number;
}

/** A partition that a dispatcher runs, as returned by {@link PartitionDispatcher.assign}. */
export interface AssignedPartition {
  readonly channel: string;
  readonly partition: number;
  /** The offset to commit: every message before it is finished. It never decreases. */
  readonly position: number;
  /** The state of the messages after `position`, for the next `assign`. Each access builds a new object. */
  readonly progress: Progress;
  /** Whether fetching should pause. */
  readonly full: boolean;
  /** Whether one of its deliveries is running. */
  readonly busy: boolean;
  /**
   * Adds the next message. Offsets must increase, and may have gaps. Ignored once the partition is released or revoked.
   */
  offer(delivery: Delivery): void;
  /**
   * Declares that nothing more will be offered before `nextOffset`, so the position can pass control and compacted
   * records.
   */
  advance(nextOffset: number): void;
  /** Drops the partition immediately: nothing more starts, late results are ignored, and the position is frozen. */
  revoke(): void;
  /**
   * Starts nothing more, waits at most `deadlineMs` for running deliveries, then revokes the partition. Resolves with
   * the position, immediately if the partition is revoked in the meantime.
   */
  release(deadlineMs: number): Promise<number>;
  /** @deprecated Has no effect: offer only replicated messages. */
  replicated(offset: number): void;
  /** @deprecated Has no effect: offer only replicated messages. */
  truncate(offset: number): void;
}

/**
 * Runs the messages of partitions with the requested ordering, bounded concurrency and bounded look-ahead, and tracks
 * what may be committed. It does no I/O, and every engine that reads partitioned logs uses it.
 *
 * - Deliveries start in the order in which they were offered, as far as `order` and retries allow.
 * - The position of a partition never passes an unacknowledged message.
 * - A rejected message is redelivered after its delay, with `attempt` incremented. Later messages with its key wait,
 *   others continue, and it does not count against `concurrency` meanwhile.
 * - An owner that is assigned a partition with the previous owner's `progress` repeats nothing that was finished,
 *   and continues with the same attempts and delays.
 *
 * A handler is not stopped when its partition is revoked. The `lost` event is emitted, and the handler's result is
 * ignored. If the partition returns, messages with its key wait for it.
 */
export class PartitionDispatcher {
  readonly #options: Required<DispatcherOptions>;
  readonly #partitions = new Map<PartitionQueue, AssignedPartition>();
  readonly #ready = new ReadyList();
  readonly #preferredReady = new ReadyList();
  readonly #abandoned = new AbandonedRuns();
  /** The deliveries that still run after their partition was handed over. */
  readonly #detached = new Map<Entry, Delivery>();
  /** Preferred messages started since the last other message. */
  #preferredStarts = 0;
  #concurrency: number;
  #running = 0;
  #paused = false;
  #stopped = false;
  #pumping = false;
  readonly #idle = new IdleWaiter(() => this.#running === 0);

  constructor(options: DispatcherOptions) {
    invariant(Number.isInteger(options.concurrency) && options.concurrency >= 1, 'concurrency is 1 or more');
    invariant(options.requeue === undefined || options.order === 'none', 'requests are unordered');
    this.#concurrency = options.concurrency;
    this.#options = {
      skipsInheritedDelays: false,
      lookAheadMax: 1_000,
      lookAheadSpanMax: 100_000,
      lookAheadBytesMax: 67_108_864,
      redeliverFirstMs: 100,
      redeliverMaxMs: 10_000,
      preferred: [],
      events: {},
      assigned: undefined,
      mayStart: () => true,
      finishing: undefined,
      requeue: undefined,
      ...options,
    };
    options.finishing?.onIncrease(() => this.#pump());
  }

  /** Running deliveries, including those of revoked partitions until they settle. */
  get inFlight(): number {
    return this.#running;
  }

  /**
   * The longest time in milliseconds for which a message has blocked others. It blocks later messages with its key; all
   * messages if `concurrency` is exhausted; and the rest of its partition if retries have filled the look-ahead. 0 if
   * nothing is waiting: a long job on its own is not a stall.
   */
  get stalledMs(): number {
    const isFull = !this.#hasFreeSlot() && !(this.#ready.isEmpty && this.#preferredReady.isEmpty);
    const nowMs = this.#options.clock.monotonicMs();
    const since = [...this.#partitions.keys()].map((queue) => queue.blockedSinceMs(isFull) ?? nowMs);
    return nowMs - Math.min(nowMs, this.#abandoned.blockingSinceMs, ...since);
  }

  /** Whether its messages are requests. See `DispatcherOptions.requeue`. */
  get isRequests(): boolean {
    return this.#options.requeue !== undefined;
  }

  get partitions(): Iterable<AssignedPartition> {
    return this.#partitions.values();
  }

  /** Adds a partition that is read from `nextOffset`. `known` is the previous owner's progress from that offset on. */
  assign(channel: string, partition: number, nextOffset: number, known?: Progress): AssignedPartition {
    const queue = new PartitionQueue(channel, partition, this.#options.order, nextOffset, known);
    const assigned: AssignedPartition = {
      channel,
      partition,
      get position() {
        return queue.position;
      },
      get progress() {
        return queue.progress;
      },
      get full() {
        return queue.full;
      },
      get busy() {
        return queue.running > 0;
      },
      offer: (delivery) => this.#offer(queue, delivery),
      advance: (offset) => this.#advance(queue, offset),
      revoke: () => this.#revoke(queue),
      release: (deadlineMs) => this.#release(queue, deadlineMs),
      replicated: ignore,
      truncate: ignore,
    };
    this.#partitions.set(queue, assigned);
    this.#options.assigned?.(this.#ownedPartition(queue));
    return assigned;
  }

  /** Nothing starts until `resume`. Running deliveries continue. */
  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#pump();
  }

  /** Starts the messages that were held back, if `mayStart` now allows it. */
  recheck(): void {
    for (const queue of this.#partitions.keys()) {
      if (queue.held === undefined || !this.#options.mayStart(queue.channel, queue.partition)) continue;
      for (const entry of queue.held.entries.toReversed()) this.#readyListOf(queue).unshift(entry);
      queue.ready += queue.held.entries.length;
      queue.held = undefined;
    }
    this.#pump();
  }

  /** Running deliveries beyond a lower `concurrency` continue. */
  resize({ concurrency }: SubscriptionCapacity): void {
    this.#concurrency = concurrency;
    this.#pump();
  }

  /**
   * Permanently stops starting deliveries, and waits at most `deadlineMs` for running ones. Resolves with whether all
   * of them settled. Commit the positions afterwards, then call `close`.
   */
  async drain(deadlineMs: number): Promise<boolean> {
    this.#stopped = true;
    for (const queue of this.#partitions.keys()) queue.cancelTimers();
    if (this.#running === 0) return true;
    return await waitAtMost(this.#options.clock, deadlineMs, this.#idle.wait());
  }

  /** Revokes every partition. Later results are ignored. */
  close(): void {
    this.#stopped = true;
    for (const queue of this.#partitions.keys()) this.#revoke(queue);
    for (const entry of this.#detached.keys()) this.#requeue(entry);
  }

  #ownedPartition(queue: PartitionQueue): OwnedPartition {
    const isOwned = (): boolean => queue.state === 'assigned' && !this.#stopped;
    return {
      partition: queue.partition,
      get isOwned() {
        return isOwned();
      },
      insert: (delivery) => {
        const entry = isOwned() ? queue.insert(delivery) : undefined;
        if (entry !== undefined) this.#admit(entry);
        this.#pump();
      },
    };
  }

  #offer(queue: PartitionQueue, delivery: Delivery): void {
    if (queue.state !== 'assigned' || this.#stopped) return;
    const before = queue.position;
    if (queue.skipIfFinished(delivery)) {
      if (queue.position !== before) this.#emit(queue, 'moved');
    } else {
      const entry = queue.push(delivery);
      if (entry !== undefined) this.#admit(entry);
    }
    if (!queue.full && this.#exceedsLookAhead(queue, 1)) {
      queue.full = true;
      queue.fullSinceMs = queue.progressedMs = this.#options.clock.monotonicMs();
      this.#emit(queue, 'full');
    }
    this.#pump();
  }

  #advance(queue: PartitionQueue, nextOffset: number): void {
    // A released or stopped partition has ignored the offers before this offset, so its position must not pass them.
    if (queue.state !== 'assigned' || this.#stopped) return;
    const before = queue.position;
    queue.advance(nextOffset);
    if (queue.position !== before) this.#emit(queue, 'moved');
  }

  #resumeIfDrained(queue: PartitionQueue): void {
    if (!queue.full || this.#exceedsLookAhead(queue, 0.5)) return;
    queue.full = false;
    this.#emit(queue, 'ready');
  }

  #hasFreeSlot(): boolean {
    return this.#running - (this.#options.finishing?.count ?? 0) < this.#concurrency;
  }

  #emit(queue: PartitionQueue, event: Exclude<keyof DispatcherEvents, 'settled'>): void {
    const { events } = this.#options;
    if (events[event] === undefined) return;
    const partition = this.#partitions.get(queue);
    invariant(partition !== undefined, 'only an assigned partition emits events');
    events[event](partition);
  }

  /** Whether a partition holds at least `fraction` of its look-ahead. */
  #exceedsLookAhead(queue: PartitionQueue, fraction: number): boolean {
    const { lookAheadMax, lookAheadSpanMax, lookAheadBytesMax } = this.#options;
    const count = this.isRequests ? queue.count - queue.running : queue.count;
    if (count >= lookAheadMax * fraction) return true;
    if (!this.isRequests && queue.span >= lookAheadSpanMax * fraction) return true;
    return queue.bytes >= (lookAheadBytesMax * fraction) / this.#partitions.size;
  }

  /** Makes a message ready, or waits for a retry that the partition's previous owner scheduled. */
  #admit(entry: Entry): void {
    const { retry } = entry;
    const delayMs = retry === undefined ? 0 : retry.dueMs - this.#options.clock.nowMs();
    if (retry !== undefined && delayMs > 0 && this.#options.skipsInheritedDelays !== true)
      retry.timer = this.#options.clock.after(delayMs, () => this.#redeliver(entry));
    else this.#enqueue(entry);
  }

  #redeliver(entry: Entry): void {
    if (entry.retry !== undefined) entry.retry.timer = undefined;
    this.#enqueue(entry);
    this.#pump();
  }

  #readyListOf({ channel }: PartitionQueue): ReadyList {
    return this.#options.preferred.includes(channel) ? this.#preferredReady : this.#ready;
  }

  #enqueue(entry: Entry): void {
    this.#readyListOf(entry.queue).push(entry);
    entry.queue.ready += 1;
  }

  #dequeue(): Entry | undefined {
    const preferred = this.#preferredStarts < PREFERRED_STARTS_MAX ? this.#preferredReady.shift() : undefined;
    if (preferred !== undefined) {
      this.#preferredStarts += 1;
      return preferred;
    }
    this.#preferredStarts = 0;
    return this.#ready.shift() ?? this.#preferredReady.shift();
  }

  #pump(): void {
    if (this.#pumping) return;
    this.#pumping = true;
    while (!this.#paused && !this.#stopped && this.#hasFreeSlot()) {
      const entry = this.#dequeue();
      if (entry === undefined) break;
      entry.queue.ready -= 1;
      if (entry.queue.state === 'assigned' && !this.#abandoned.holdsBack(entry)) this.#startOrHold(entry);
    }
    this.#pumping = false;
  }

  #startOrHold(entry: Entry): void {
    const { queue } = entry;
    if (queue.held === undefined && this.#options.mayStart(queue.channel, queue.partition)) return this.#start(entry);
    queue.held ??= { sinceMs: this.#options.clock.monotonicMs(), entries: [] };
    queue.held.entries.push(entry);
  }

  #start(entry: Entry): void {
    const first = entry.delivery;
    invariant(first !== undefined, 'a message that was not finished has its payload');
    this.#running += 1;
    entry.queue.running += 1;
    entry.startedMs = this.#options.clock.monotonicMs();
    if (entry.retry === undefined) entry.queue.progressedMs = entry.startedMs;
    if (this.isRequests) this.#resumeIfDrained(entry.queue);
    const delivery = entry.retry === undefined ? first : redeliveryOf(first, entry.retry);
    this.#options.deliver(delivery).then(
      () => this.#acknowledged(entry),
      (reason: unknown) => this.#rejected(entry, reason),
    );
  }

  #acknowledged(entry: Entry): void {
    const { queue } = entry;
    entry.startedMs = undefined;
    if (queue.state === 'revoked') this.#detached.delete(entry);
    else {
      const before = queue.position;
      const next = queue.finish(entry);
      if (queue.full && queue.ready === 0) queue.progressedMs = this.#options.clock.monotonicMs();
      if (next !== undefined) this.#admit(next);
      this.#emit(queue, queue.position === before ? 'progressed' : 'moved');
      this.#resumeIfDrained(queue);
    }
    this.#settled(entry);
  }

  #rejected(entry: Entry, reason: unknown): void {
    const { queue } = entry;
    entry.startedMs = undefined;
    this.#requeue(entry);
    const requested = reason instanceof RedeliverAfter ? reason : undefined;
    const isActive = queue.state === 'assigned' && !this.#stopped;
    // A handler failure counts as an attempt even while its partition is being released. An interruption does not.
    if (isActive || (requested !== undefined && queue.state !== 'revoked')) {
      const delayMs = requested?.delayMs ?? this.#backoffMs(entry);
      const retry = this.#retryAfter(entry, requested, delayMs);
      entry.retry = retry;
      const redeliver = (): void => this.#redeliver(entry);
      if (isActive) retry.timer = requested?.until?.(redeliver) ?? this.#options.clock.after(delayMs, redeliver);
      this.#emit(queue, 'progressed');
    }
    this.#settled(entry);
  }

  #requeue(entry: Entry): void {
    const delivery = this.#detached.get(entry);
    if (this.#detached.delete(entry)) this.#options.requeue!(delivery!);
  }

  #retryAfter({ retry, delivery }: Entry, requested: RedeliverAfter | undefined, delayMs: number): Retry {
    const attempt = retry?.attempt ?? delivery?.attempt ?? 1;
    const isQueued = requested?.until !== undefined;
    const nowMs = this.#options.clock.nowMs();
    return {
      attempt: isQueued ? attempt : attempt + 1,
      failures: requested?.failures ?? retry?.failures,
      localState: requested === undefined ? retry?.localState : requested.localState,
      dueMs: isQueued ? nowMs : nowMs + delayMs,
      isQueued,
      isSelective: requested?.isSelective ?? false,
      timer: undefined,
    };
  }

  #backoffMs({ retry, delivery }: Entry): number {
    const { redeliverFirstMs, redeliverMaxMs } = this.#options;
    const first = delivery?.attempt ?? 1;
    const policy = { initialMs: redeliverFirstMs, maxMs: redeliverMaxMs };
    return backoffDelayMs(policy, (retry?.attempt ?? first) - first + 1);
  }

  #settled(entry: Entry): void {
    const { queue } = entry;
    if (queue.state === 'revoked') for (const waiting of this.#abandoned.settled(entry)) this.#enqueue(waiting);
    this.#running -= 1;
    queue.running -= 1;
    queue.idle.changed();
    this.#idle.changed();
    this.#options.events.settled?.();
    this.#pump();
  }

  #revoke(queue: PartitionQueue): void {
    const running = [...queue.runningEntries()];
    if (running.length > 0) this.#emit(queue, 'lost');
    for (const entry of running) this.#abandoned.add(entry);
    queue.state = 'revoked';
    queue.idle.changed();
    queue.drop();
    this.#partitions.delete(queue);
  }

  async #release(queue: PartitionQueue, deadlineMs: number): Promise<number> {
    if (queue.state === 'assigned') queue.state = 'releasing';
    queue.cancelTimers();
    if (this.isRequests) this.#detach(queue);
    else if (!queue.idle.isEmpty()) {
      const deadline = afterActiveTime(this.#options.clock, deadlineMs, () => this.#revoke(queue));
      await queue.idle.wait();
      deadline.cancel();
    }
    const { position } = queue;
    this.#revoke(queue);
    return position;
  }

  #detach(queue: PartitionQueue): void {
    for (const entry of Array.from(queue.runningEntries())) {
      this.#detached.set(entry, entry.delivery!);
      queue.finish(entry);
    }
  }
}

const PREFERRED_STARTS_MAX = 7;
const ignore = (): void => {};

function redeliveryOf(first: Delivery, { attempt, failures, localState }: Retry): Delivery {
  return { ...first, attempt, ...localStateFields(localState), ...(failures !== undefined && { failures }) };
}
