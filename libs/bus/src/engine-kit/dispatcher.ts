import { type Clock, backoffDelayMs, invariant } from '@trunkline/kernel';
import { RedeliverAfter } from '../core/engine-errors.js';
import type { Deliver, Delivery, DeliveryOrder } from '../core/engine.js';
import { IdleWaiter, waitAtMost } from '../core/waiting.js';
import { type Entry, type Retry, PartitionQueue } from './partition-queue.js';
import type { Progress } from './progress.js';

/** What the reader of partitions wants to hear. Called inside the dispatcher's own calls: do no more than take a note. */
export interface DispatcherEvents {
  /** Enough is waiting: stop fetching this partition. What was fetched already may still be offered. */
  full?(partition: AssignedPartition): void;
  /** Half of it is done: fetch again. */
  ready?(partition: AssignedPartition): void;
  /** The position rose: there is something to commit. */
  moved?(partition: AssignedPartition): void;
  /** The position stays, and `progress` has changed: whoever keeps that has something to commit. */
  progressed?(partition: AssignedPartition): void;
  /** It goes while some of its deliveries still run: what comes of them counts for nothing. */
  lost?(partition: AssignedPartition): void;
  /** A delivery has settled: `inFlight` fell. */
  settled?(): void;
}

export interface DispatcherOptions {
  readonly order: DeliveryOrder;
  /** Deliveries under way at once, over all partitions. 1 and up. */
  readonly concurrency: number;
  readonly clock: Clock;
  readonly deliver: Deliver;
  readonly events?: DispatcherEvents;
  /** Unfinished messages of one partition. Default 1,000. */
  readonly lookAheadMax?: number;
  /** Messages of one partition from its first unfinished one on, finished ones included. Default 100,000. */
  readonly lookAheadSpanMax?: number;
  /** Bytes of unfinished messages over all partitions, each having an equal share. Default 64 MiB. */
  readonly lookAheadBytesMax?: number;
  /** Channels whose messages start before those of others, but for every eighth: so nobody starves. */
  readonly preferred?: readonly string[];
  /** First pause before a message is delivered again when the rejection names none; doubles with each. Default 100. */
  readonly redeliverFirstMs?: number;
  /** The longest such pause. Default 10,000. */
  readonly redeliverMaxMs?: number;
}

/** A partition that a dispatcher runs. Made by {@link PartitionDispatcher.assign}. */
export interface AssignedPartition {
  readonly channel: string;
  readonly partition: number;
  /** The offset up to which, not including it, everything is finished: what may be committed. It never falls. */
  readonly position: number;
  /** What is known of the messages behind it, for the next `assign`. Made anew for each who asks. */
  readonly progress: Progress;
  /** Whether fetching should pause. */
  readonly full: boolean;
  /** Whether a delivery of it is under way. */
  readonly busy: boolean;
  /** Hands over the next message. Offsets rise; gaps are allowed. Ignored once the partition is released or revoked. */
  offer(delivery: Delivery): void;
  /** Nothing is to be delivered below `nextOffset`: lets the position pass control records and compacted ones. */
  advance(nextOffset: number): void;
  /** Drops it at once: nothing more starts, late results are ignored, the position stays where it is. */
  revoke(): void;
  /**
   * Starts nothing more, waits at most `deadlineMs` for what runs, then revokes. Resolves with the position, at once when it
   * is revoked meanwhile.
   */
  release(deadlineMs: number): Promise<number>;
}

/**
 * Runs the messages of partitions, in order of offset, key or none, with bounded concurrency and bounded look-ahead, and
 * knows what may be committed. Pure: shared by every engine that reads partitioned logs.
 *
 * - Deliveries start in the order in which they were offered, as far as `order` and retries allow.
 * - The position of a partition never passes a message that is not acknowledged.
 * - A rejected message is delivered again after its pause with `attempt` one higher; its lane waits, others go on, and it
 *   takes no part of `concurrency` meanwhile.
 * - Whoever takes a partition on with the `progress` of the one before repeats nothing that was finished, and goes on with
 *   the same attempts and pauses.
 *
 * Not promised: that a handler stops when its partition is revoked. It is told (`lost`), and its result is ignored.
 */
export class PartitionDispatcher {
  readonly #options: Required<Omit<DispatcherOptions, 'events'>> & { readonly events: DispatcherEvents };
  readonly #partitions = new Map<PartitionQueue, AssignedPartition>();
  readonly #ready = new ReadyList();
  readonly #preferredReady = new ReadyList();
  /** Preferred messages that started since another one did. */
  #preferredStarts = 0;
  #running = 0;
  #paused = false;
  #stopped = false;
  #pumping = false;
  readonly #idle = new IdleWaiter(() => this.#running === 0);

  constructor(options: DispatcherOptions) {
    invariant(Number.isInteger(options.concurrency) && options.concurrency >= 1, 'concurrency is 1 or more');
    this.#options = {
      lookAheadMax: 1_000,
      lookAheadSpanMax: 100_000,
      lookAheadBytesMax: 67_108_864,
      redeliverFirstMs: 100,
      redeliverMaxMs: 10_000,
      preferred: [],
      events: {},
      ...options,
    };
  }

  /** Deliveries under way, those of revoked partitions included until they settle. */
  get inFlight(): number {
    return this.#running;
  }

  /**
   * For how long a message has kept others waiting, the longest of them, ms: those behind it with its key, all when every
   * place is taken, or the rest of a partition that is read no further before some wait for another attempt no longer. 0
   * when nobody waits: a long job that is alone holds up none.
   */
  get stalledMs(): number {
    const isFull = this.#running >= this.#options.concurrency && !(this.#ready.isEmpty && this.#preferredReady.isEmpty);
    const nowMs = this.#options.clock.monotonicMs();
    const since = [...this.#partitions.keys()].map((queue) => queue.blockedSinceMs(isFull) ?? nowMs);
    return nowMs - Math.min(nowMs, ...since);
  }

  get partitions(): Iterable<AssignedPartition> {
    return this.#partitions.values();
  }

  /** Takes a partition on, to be read from `nextOffset`. `known`: what the one before knew of the messages from there on. */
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
    };
    this.#partitions.set(queue, assigned);
    return assigned;
  }

  /** Nothing starts until `resume`; what runs goes on. */
  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#pump();
  }

  /**
   * Starts nothing more, for good, and waits at most `deadlineMs` for what runs. Resolves with whether all of it settled.
   * Positions may be committed afterwards; then `close`.
   */
  async drain(deadlineMs: number): Promise<boolean> {
    this.#stopped = true;
    for (const queue of this.#partitions.keys()) queue.cancelTimers();
    if (this.#running === 0) return true;
    return await waitAtMost(this.#options.clock, deadlineMs, this.#idle.wait());
  }

  /** Revokes every partition: results that come later are ignored. */
  close(): void {
    this.#stopped = true;
    for (const queue of this.#partitions.keys()) this.#revoke(queue);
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
      queue.progressedMs = this.#options.clock.monotonicMs();
      this.#emit(queue, 'full');
    }
    this.#pump();
  }

  #advance(queue: PartitionQueue, nextOffset: number): void {
    // What was offered below it since was not taken.
    if (queue.state !== 'assigned' || this.#stopped) return;
    const before = queue.position;
    queue.advance(nextOffset);
    if (queue.position !== before) this.#emit(queue, 'moved');
  }

  #emit(queue: PartitionQueue, event: Exclude<keyof DispatcherEvents, 'settled'>): void {
    const { events } = this.#options;
    if (events[event] === undefined) return;
    const partition = this.#partitions.get(queue);
    invariant(partition !== undefined, 'only an assigned partition has something to tell');
    events[event](partition);
  }

  /** Whether a partition holds more than its share, or than a part of it. */
  #exceedsLookAhead(queue: PartitionQueue, fraction: number): boolean {
    const { lookAheadMax, lookAheadSpanMax, lookAheadBytesMax } = this.#options;
    if (queue.count >= lookAheadMax * fraction || queue.span >= lookAheadSpanMax * fraction) return true;
    return queue.bytes >= (lookAheadBytesMax * fraction) / this.#partitions.size;
  }

  /** It is its turn; it may have to wait for an attempt that was put off before its partition came here. */
  #admit(entry: Entry): void {
    const { retry } = entry;
    const delayMs = retry === undefined ? 0 : retry.dueMs - this.#options.clock.nowMs();
    if (retry !== undefined && delayMs > 0)
      retry.timer = this.#options.clock.after(delayMs, () => this.#redeliver(entry));
    else this.#enqueue(entry);
  }

  #redeliver(entry: Entry): void {
    if (entry.retry !== undefined) entry.retry.timer = undefined;
    this.#enqueue(entry);
    this.#pump();
  }

  #enqueue(entry: Entry): void {
    const isPreferred = this.#options.preferred.includes(entry.queue.channel);
    (isPreferred ? this.#preferredReady : this.#ready).push(entry);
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
    while (!this.#paused && !this.#stopped && this.#running < this.#options.concurrency) {
      const entry = this.#dequeue();
      if (entry === undefined) break;
      entry.queue.ready -= 1;
      if (entry.queue.state === 'assigned') this.#start(entry);
    }
    this.#pumping = false;
  }

  #start(entry: Entry): void {
    const first = entry.delivery;
    invariant(first !== undefined, 'a message that was not finished has its payload');
    this.#running += 1;
    entry.queue.running += 1;
    entry.startedMs = this.#options.clock.monotonicMs();
    if (entry.retry === undefined) entry.queue.progressedMs = entry.startedMs;
    const delivery = entry.retry === undefined ? first : redeliveryOf(first, entry.retry);
    this.#options.deliver(delivery).then(
      () => this.#acknowledged(entry),
      (reason: unknown) => this.#rejected(entry, reason),
    );
  }

  #acknowledged(entry: Entry): void {
    const { queue } = entry;
    entry.startedMs = undefined;
    if (queue.state !== 'revoked') {
      const before = queue.position;
      const next = queue.finish(entry);
      if (queue.full && queue.ready === 0) queue.progressedMs = this.#options.clock.monotonicMs();
      if (next !== undefined) this.#admit(next);
      this.#emit(queue, queue.position === before ? 'progressed' : 'moved');
      if (queue.full && !this.#exceedsLookAhead(queue, 0.5)) {
        queue.full = false;
        this.#emit(queue, 'ready');
      }
    }
    this.#settled(queue);
  }

  #rejected(entry: Entry, reason: unknown): void {
    const { queue } = entry;
    entry.startedMs = undefined;
    const requested = reason instanceof RedeliverAfter ? reason : undefined;
    const isActive = queue.state === 'assigned' && !this.#stopped;
    // What fails while its partition is let go counts as well; what had to stop for that does not.
    if (isActive || (requested !== undefined && queue.state !== 'revoked')) {
      const delayMs = requested?.delayMs ?? this.#backoffMs(entry);
      const retry = this.#retryAfter(entry, requested, delayMs);
      entry.retry = retry;
      const redeliver = (): void => this.#redeliver(entry);
      if (isActive) retry.timer = requested?.until?.(redeliver) ?? this.#options.clock.after(delayMs, redeliver);
      this.#emit(queue, 'progressed');
    }
    this.#settled(queue);
  }

  #retryAfter({ retry, delivery }: Entry, requested: RedeliverAfter | undefined, delayMs: number): Retry {
    const attempt = retry?.attempt ?? delivery?.attempt ?? 1;
    const isQueued = requested?.until !== undefined;
    const nowMs = this.#options.clock.nowMs();
    return {
      attempt: isQueued ? attempt : attempt + 1,
      failures: requested?.failures ?? retry?.failures,
      memory: requested === undefined ? retry?.memory : requested.memory,
      dueMs: isQueued ? nowMs : nowMs + delayMs,
      isQueued,
      timer: undefined,
    };
  }

  #backoffMs({ retry, delivery }: Entry): number {
    const { redeliverFirstMs, redeliverMaxMs } = this.#options;
    const first = delivery?.attempt ?? 1;
    const policy = { initialMs: redeliverFirstMs, maxMs: redeliverMaxMs };
    return backoffDelayMs(policy, (retry?.attempt ?? first) - first + 1);
  }

  #settled(queue: PartitionQueue): void {
    this.#running -= 1;
    queue.running -= 1;
    queue.idle.changed();
    this.#idle.changed();
    this.#options.events.settled?.();
    this.#pump();
  }

  #revoke(queue: PartitionQueue): void {
    if (queue.running > 0 && queue.state !== 'revoked') this.#emit(queue, 'lost');
    queue.state = 'revoked';
    queue.idle.changed();
    queue.drop();
    this.#partitions.delete(queue);
  }

  async #release(queue: PartitionQueue, deadlineMs: number): Promise<number> {
    if (queue.state === 'assigned') queue.state = 'releasing';
    queue.cancelTimers();
    if (!queue.idle.isEmpty()) await waitAtMost(this.#options.clock, deadlineMs, queue.idle.wait());
    const { position } = queue;
    this.#revoke(queue);
    return position;
  }
}

const PREFERRED_STARTS_MAX = 7;

function redeliveryOf(first: Delivery, { attempt, failures, memory }: Retry): Delivery {
  return { ...first, attempt, memory, ...(failures !== undefined && { failures }) };
}

/** Messages that may start, the first to come first. */
class ReadyList {
  #first: Entry | undefined;
  #last: Entry | undefined;

  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  push(entry: Entry): void {
    if (this.#last === undefined) this.#first = entry;
    else this.#last.nextReady = entry;
    this.#last = entry;
  }

  shift(): Entry | undefined {
    const entry = this.#first;
    if (entry === undefined) return undefined;
    this.#first = entry.nextReady;
    if (this.#first === undefined) this.#last = undefined;
    entry.nextReady = undefined;
    return entry;
  }
}
