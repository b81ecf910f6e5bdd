import { type Timer, InFlightMap, invariant } from '@trunkline/kernel';
import type { Delivery, DeliveryOrder, Failures } from '../core/engine.js';
import { IdleWaiter } from '../core/waiting.js';
import { type Progress, ProgressBuilder, ProgressCursor } from './progress.js';

/** An unfinished message of a partition. */
export interface Entry {
  readonly queue: PartitionQueue;
  readonly offset: number;
  /** The number of messages offered before it. */
  readonly ordinal: number;
  readonly bytes: number;
  readonly orderKey: number;
  /** Undefined once it is finished. */
  delivery: Delivery | undefined;
  /** Undefined until it is rejected for the first time. */
  retry: Retry | undefined;
  /** When it started, on the monotonic clock. Undefined while it is not running. */
  startedMs: number | undefined;
  /** Its neighbors in offset order. */
  previous: Entry | undefined;
  next: Entry | undefined;
  /** The next message with its key, and the next one in the ready list. */
  nextWithKey: Entry | undefined;
  nextReady: Entry | undefined;
}

/** The pending redelivery of a rejected message. */
export interface Retry {
  readonly attempt: number;
  readonly failures: Failures | undefined;
  /** See `Delivery.localState`. */
  readonly localState: unknown;
  /** Milliseconds since the epoch. */
  readonly dueMs: number;
  /** It waits in a rate limiter's queue, not for a time. */
  readonly isQueued: boolean;
  /** See `RedeliverOptions.isSelective`. */
  readonly isSelective?: boolean;
  timer: Timer | undefined;
}

/** The order key of messages that wait for no other. */
export const UNORDERED = -1;

/**
 * The unfinished messages of one partition, linked by offset and by key. Finished messages between them take no localState.
 * Timing and concurrency are the dispatcher's concern.
 */
export class PartitionQueue {
  /** The number and size of unfinished messages. */
  count = 0;
  bytes = 0;
  running = 0;
  /** The number of messages that wait only for a concurrency slot. */
  ready = 0;
  /** The ready messages that `mayStart` holds back, and since when on the monotonic clock. */
  held: { readonly sinceMs: number; readonly entries: Entry[] } | undefined;
  /** Whether the reader was asked to stop fetching. */
  full = false;
  /** When that was, on the monotonic clock. */
  fullSinceMs = 0;
  /** When a message last started its first attempt or finished, on the monotonic clock. */
  progressedMs = 0;
  state: 'assigned' | 'releasing' | 'revoked' = 'assigned';
  /** Idle when nothing is running, or when the results no longer matter. */
  readonly idle = new IdleWaiter(() => this.running === 0 || this.state === 'revoked');
  #first: Entry | undefined;
  #last: Entry | undefined;
  #next: number;
  #offered = 0;
  #inherited: ProgressCursor | undefined;
  /** The progress at the time it was dropped. */
  #lastKnown: Progress | undefined;
  readonly #inserted = new Set<Entry>();
  readonly #lastByKey = new InFlightMap<number, Entry>();

  constructor(
    readonly channel: string,
    readonly partition: number,
    readonly order: DeliveryOrder,
    nextOffset: number,
    known?: Progress,
  ) {
    this.#next = nextOffset;
    if (known !== undefined) this.#inherited = new ProgressCursor(known);
  }

  /** The offset before which every message is finished. */
  get position(): number {
    return this.#first === undefined ? this.#next : this.#first.offset;
  }

  /** The number of messages offered since the first unfinished one, including it. */
  get span(): number {
    return this.#first === undefined ? 0 : this.#offered - this.#first.ordinal;
  }

  /** The state of the messages after the position. */
  get progress(): Progress {
    if (this.#lastKnown !== undefined) return this.#lastKnown;
    const progress = new ProgressBuilder();
    let from = this.position;
    for (let entry = this.#first; entry !== undefined; entry = entry.next) {
      const { offset, retry } = entry;
      progress.finish(from, offset);
      from = offset + 1;
      if (retry === undefined || retry.attempt === 1) continue;
      const { attempt, dueMs, failures } = retry;
      progress.retries.push({ offset, attempt, dueMs, ...(failures !== undefined && { failures }) });
    }
    progress.finish(from, this.#next);
    this.#inherited?.addTo(progress, this.#next);
    return progress;
  }

  /** Skips an offered message if the partition's previous owner finished it, and returns whether it did. */
  skipIfFinished({ offset }: Delivery): boolean {
    if (this.#inherited === undefined) return false;
    if (offset >= this.#inherited.end) this.#inherited = undefined;
    if (this.#inherited?.isFinished(offset) !== true) return false;
    this.#offered += 1;
    this.advance(offset + 1);
    return true;
  }

  /** Declares that nothing more will be offered before `nextOffset`. */
  advance(nextOffset: number): void {
    if (nextOffset > this.#next) this.#next = nextOffset;
  }

  /** Adds a message. Returns its entry if it may start immediately. */
  push(delivery: Delivery): Entry | undefined {
    invariant(delivery.offset >= this.#next, 'deliveries of a partition come in the order of their offsets');
    const entry = this.#entryOf(delivery);
    entry.retry = this.#inherited && this.#retryOf(delivery.offset);
    entry.previous = this.#last;
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.#next = delivery.offset + 1;
    this.#offered += 1;
    this.count += 1;
    this.bytes += entry.bytes;
    return this.#linkByKey(entry);
  }

  /** Like `push`, for a message that is not in the partition's log. It affects neither position nor look-ahead. */
  insert(delivery: Delivery): Entry | undefined {
    const entry = this.#entryOf(delivery);
    this.#inserted.add(entry);
    return this.#linkByKey(entry);
  }

  #entryOf(delivery: Delivery): Entry {
    return {
      queue: this,
      offset: delivery.offset,
      ordinal: this.#offered,
      bytes: (delivery.value?.byteLength ?? 0) + (delivery.key?.byteLength ?? 0),
      orderKey: this.#orderKeyOf(delivery.key),
      delivery,
      retry: undefined,
      startedMs: undefined,
      previous: undefined,
      next: undefined,
      nextWithKey: undefined,
      nextReady: undefined,
    };
  }

  #linkByKey(entry: Entry): Entry | undefined {
    if (entry.orderKey === UNORDERED) return entry;
    const before = this.#lastByKey.get(entry.orderKey);
    this.#lastByKey.set(entry.orderKey, entry);
    if (before === undefined) return entry;
    before.nextWithKey = entry;
    return undefined;
  }

  /** Marks a message as finished. Returns the next message with its key. */
  finish(entry: Entry): Entry | undefined {
    invariant(entry.delivery !== undefined, 'a message is finished once');
    if (this.#inserted.size === 0 || !this.#inserted.delete(entry)) this.#unlink(entry);
    // A finished entry in the old generation must not keep its payload or later entries alive.
    entry.delivery = undefined;
    if (entry.orderKey === UNORDERED) return undefined;
    const { nextWithKey } = entry;
    if (nextWithKey === undefined) this.#lastByKey.delete(entry.orderKey);
    entry.nextWithKey = undefined;
    return nextWithKey;
  }

  /**
   * Since when this partition's messages have blocked others, either later messages with their key or fetching.
   * Undefined if nothing is blocked. With `isWaitedFor`, every running message blocks others.
   */
  blockedSinceMs(isWaitedFor: boolean): number | undefined {
    const isHeld = this.full && this.ready === 0;
    let sinceMs = this.held?.sinceMs;
    let isQueued = false;
    for (const entry of this.#entries()) {
      const { startedMs, nextWithKey, retry } = entry;
      isQueued ||= retry?.isQueued === true;
      if (this.full && retry?.isSelective === true) sinceMs = Math.min(this.fullSinceMs, sinceMs ?? Infinity);
      if (startedMs === undefined || startedMs >= (sinceMs ?? Infinity)) continue;
      if (isWaitedFor || isHeld || nextWithKey !== undefined) sinceMs = startedMs;
    }
    // A rate-limited message starts eventually, whereas retries may never succeed.
    return isHeld && !isQueued ? Math.min(this.progressedMs, sinceMs ?? Infinity) : sinceMs;
  }

  *runningEntries(): Iterable<Entry> {
    for (const entry of this.#entries()) if (entry.startedMs !== undefined) yield entry;
  }

  /** Cancels its timers and discards everything but its progress. */
  drop(): void {
    this.cancelTimers();
    this.#lastKnown = this.progress;
    this.#next = this.position;
    this.#first = undefined;
    this.#last = undefined;
    this.held = undefined;
    this.#inserted.clear();
    this.#lastByKey.clear();
    this.count = 0;
    this.bytes = 0;
  }

  cancelTimers(): void {
    for (const entry of this.#entries()) entry.retry?.timer?.cancel();
  }

  #unlink(entry: Entry): void {
    const { previous, next } = entry;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    entry.previous = undefined;
    entry.next = undefined;
    this.count -= 1;
    this.bytes -= entry.bytes;
  }

  *#entries(): Iterable<Entry> {
    for (let entry = this.#first; entry !== undefined; entry = entry.next) yield entry;
    yield* this.#inserted;
  }

  #retryOf(offset: number): Retry | undefined {
    const known = this.#inherited?.retryOf(offset);
    if (known === undefined) return undefined;
    const { attempt, dueMs, failures } = known;
    return { attempt, dueMs, failures, localState: undefined, isQueued: false, timer: undefined };
  }

  /** Two keys with the same hash run one at a time. That reduces concurrency, but never breaks ordering. */
  #orderKeyOf(key: Uint8Array | null): number {
    switch (this.order) {
      case 'none':
        return UNORDERED;
      case 'partition':
        return 0;
      case 'key':
        return key === null ? UNORDERED : fnv1a(key);
    }
  }
}

/** The 32-bit FNV-1a hash, which maps a key to a partition or an order key. */
export function fnv1a(bytes: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}
