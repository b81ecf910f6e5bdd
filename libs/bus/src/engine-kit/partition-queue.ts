import { type Timer, InFlightMap, invariant } from '@trunkline/kernel';
import type { Delivery, DeliveryOrder, Failures } from '../core/engine.js';
import { IdleWaiter } from '../core/waiting.js';
import { type Progress, ProgressBuilder, ProgressCursor } from './progress.js';

/** A message of a partition that was offered and is not finished. */
export interface Entry {
  readonly queue: PartitionQueue;
  readonly offset: number;
  /** How many were offered before it. */
  readonly ordinal: number;
  readonly bytes: number;
  readonly orderKey: number;
  /** Undefined once it is finished. */
  delivery: Delivery | undefined;
  /** Undefined until it is rejected for the first time. */
  retry: Retry | undefined;
  /** When it started, ms of the monotonic clock; undefined while it does not run. */
  startedMs: number | undefined;
  /** Its neighbours in the order of offsets. */
  previous: Entry | undefined;
  next: Entry | undefined;
  /** The next in the lane of its key, in the queue of those that may start. */
  nextWithKey: Entry | undefined;
  nextReady: Entry | undefined;
}

/** What a message that was rejected waits for, and what its next delivery says. */
export interface Retry {
  readonly attempt: number;
  readonly failures: Failures | undefined;
  /** See `Delivery.memory`. */
  readonly memory: unknown;
  /** Ms since 1970. */
  readonly dueMs: number;
  /** It waits for its turn, and not for a time. */
  readonly isQueued: boolean;
  timer: Timer | undefined;
}

/** Lane of messages that wait for nobody. */
const UNORDERED = -1;

/**
 * The unfinished messages of one partition, and the lanes in which they run. What lies between them is finished: it takes
 * no memory. Knows nothing of time or of concurrency.
 */
export class PartitionQueue {
  /** Messages that are not finished, and their bytes. */
  count = 0;
  bytes = 0;
  running = 0;
  /** Those that could start if there were a place for them. */
  ready = 0;
  /** Whether its reader was told to stop fetching. */
  full = false;
  /** When it was last seen to get on, ms of the monotonic clock: a message began for the first time, or was finished. */
  progressedMs = 0;
  state: 'assigned' | 'releasing' | 'revoked' = 'assigned';
  /** Nothing runs that counts. */
  readonly idle = new IdleWaiter(() => this.running === 0 || this.state === 'revoked');
  #first: Entry | undefined;
  #last: Entry | undefined;
  #next: number;
  #offered = 0;
  #inherited: ProgressCursor | undefined;
  /** What was known when it was dropped. */
  #lastKnown: Progress | undefined;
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

  /** The offset up to which, not including it, everything is finished. */
  get position(): number {
    return this.#first === undefined ? this.#next : this.#first.offset;
  }

  /** Messages offered from the first unfinished one on, that one included. */
  get span(): number {
    return this.#first === undefined ? 0 : this.#offered - this.#first.ordinal;
  }

  /** What is known behind the position. */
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

  /** Whether a message that is offered was finished before this partition was taken on. Then it is passed over. */
  skipIfFinished({ offset }: Delivery): boolean {
    if (this.#inherited === undefined) return false;
    if (offset >= this.#inherited.end) this.#inherited = undefined;
    if (this.#inherited?.isFinished(offset) !== true) return false;
    this.#offered += 1;
    this.advance(offset + 1);
    return true;
  }

  /** Says that there is nothing to deliver below `nextOffset`. */
  advance(nextOffset: number): void {
    if (nextOffset > this.#next) this.#next = nextOffset;
  }

  /** Takes a message in; answers it when it may start at once. */
  push(delivery: Delivery): Entry | undefined {
    invariant(delivery.offset >= this.#next, 'deliveries of a partition come in the order of their offsets');
    const entry: Entry = {
      queue: this,
      offset: delivery.offset,
      ordinal: this.#offered,
      bytes: (delivery.value?.byteLength ?? 0) + (delivery.key?.byteLength ?? 0),
      orderKey: this.#orderKeyOf(delivery.key),
      delivery,
      retry: this.#inherited && this.#retryOf(delivery.offset),
      startedMs: undefined,
      previous: this.#last,
      next: undefined,
      nextWithKey: undefined,
      nextReady: undefined,
    };
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.#next = delivery.offset + 1;
    this.#offered += 1;
    this.count += 1;
    this.bytes += entry.bytes;
    if (entry.orderKey === UNORDERED) return entry;
    const before = this.#lastByKey.get(entry.orderKey);
    this.#lastByKey.set(entry.orderKey, entry);
    if (before === undefined) return entry;
    before.nextWithKey = entry;
    return undefined;
  }

  /** Marks a message as finished; answers the next one of its lane. */
  finish(entry: Entry): Entry | undefined {
    invariant(entry.delivery !== undefined, 'a message is finished once');
    const { previous, next } = entry;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    // A dead entry that has grown old must not keep its payload, nor all that came behind it, alive.
    entry.delivery = undefined;
    entry.previous = undefined;
    entry.next = undefined;
    this.count -= 1;
    this.bytes -= entry.bytes;
    if (entry.orderKey === UNORDERED) return undefined;
    const { nextWithKey } = entry;
    if (nextWithKey === undefined) this.#lastByKey.delete(entry.orderKey);
    entry.nextWithKey = undefined;
    return nextWithKey;
  }

  /**
   * Since when others wait for messages of this partition: behind them with their key, or because no more is read before
   * they are finished. Undefined when none waits. `isWaitedFor`: others wait for any that runs.
   */
  blockedSinceMs(isWaitedFor: boolean): number | undefined {
    const isHeld = this.full && this.ready === 0;
    let sinceMs: number | undefined;
    let isQueued = false;
    for (let entry = this.#first; entry !== undefined; entry = entry.next) {
      const { startedMs, nextWithKey, retry } = entry;
      isQueued ||= retry?.isQueued === true;
      if (startedMs === undefined || startedMs >= (sinceMs ?? Infinity)) continue;
      if (isWaitedFor || isHeld || nextWithKey !== undefined) sinceMs = startedMs;
    }
    // Who waits for a turn has one in time; who waits for another attempt may wait in vain.
    return isHeld && !isQueued ? Math.min(this.progressedMs, sinceMs ?? Infinity) : sinceMs;
  }

  /** Forgets everything but what is known of it; no timer of it runs any more. */
  drop(): void {
    this.cancelTimers();
    this.#lastKnown = this.progress;
    this.#next = this.position;
    this.#first = undefined;
    this.#last = undefined;
    this.#lastByKey.clear();
    this.count = 0;
    this.bytes = 0;
  }

  cancelTimers(): void {
    for (let entry = this.#first; entry !== undefined; entry = entry.next) entry.retry?.timer?.cancel();
  }

  #retryOf(offset: number): Retry | undefined {
    const known = this.#inherited?.retryOf(offset);
    if (known === undefined) return undefined;
    const { attempt, dueMs, failures } = known;
    return { attempt, dueMs, failures, memory: undefined, isQueued: false, timer: undefined };
  }

  /** Two keys may share a lane (their hashes are equal): that costs some concurrency, never the order. */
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

/** FNV-1a, 32 bits: which lane, or which partition, a key belongs to. */
export function fnv1a(bytes: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}
