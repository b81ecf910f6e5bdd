import { type Timer, InFlightMap, invariant } from '@trunkline/kernel';
import type { Delivery, DeliveryOrder } from '../../core/engine.js';
import { IdleWaiter } from '../../core/waiting.js';
import type { EntryList } from './entry-list.js';
import { type EntryOf, type Retry, UNORDERED, createEntry } from './entry.js';
import { ParkedKeys } from './parked-keys.js';
import { ProgressCursor } from './progress-cursor.js';
import { listProgress, summarize } from './progress-snapshot.js';
import { fnv1a } from '../fnv1a.js';
import { type Progress, ProgressBuilder } from './progress.js';

export { fnv1a };
export type Entry = EntryOf<PartitionQueue>;

/** `docs/internals/partition-dispatcher.md` has the transitions and invariants. */
type PartitionState =
  /** It reads and starts messages. */
  | 'serving'
  /** It is due to move, and serves until its long runs have ended. */
  | 'postponed'
  /** It is due to move, and starts nothing for a limited time. */
  | 'quiescing'
  /** It will never read or start a message again. The results of its runs still count. */
  | 'releasing'
  /** Its position and progress are final. */
  | 'revoked';

/** Finished ranges are listed around this many parked messages, which bounds the cost of a commit. */
const MAX_LISTED_PARKED = 4_096;
/** Every engine can store this many ranges, so they need no summary. */
const MAX_PLAIN_RANGES = 128;

/**
 * The unfinished messages of one partition, linked by offset and by key. Finished messages between them take no memory.
 * Timing and concurrency are the dispatcher's concern.
 */
export class PartitionQueue {
  readonly parked = new ParkedKeys();
  /** With `canPark`: the number and size of the entries that have failed. */
  retrying = 0;
  retryingBytes = 0;
  retryingMemoryBytes = 0;
  /** The offset after the last finished message. */
  finishedUntil = 0;
  /** The summary fits into a commit, whichever messages before this offset finish. */
  summarizableUntil = 0;
  /** See `Progress.importedUntil`. */
  #importedUntil = 0;
  /** Whether it is still finding the unfinished messages of an inherited summary. Nothing starts, so that it stays valid. */
  isRestoring = false;
  /** The ready messages that the look-ahead holds back. */
  readonly deferred: Entry[] = [];
  /** Set while parked messages are being read. */
  reread: { error?: string; timer?: Timer } | undefined;
  /** Set while it is full and waits to see whether its runs are slow. */
  parkTimer: Timer | undefined;
  running = 0;
  /** The memory of the messages whose first attempt is running. */
  runningMemoryBytes = 0;
  /** The number of messages that wait only for a concurrency slot. */
  ready = 0;
  /** The ready messages that `mayStart` or a move holds back, and since when on the monotonic clock. */
  held: { readonly sinceMs: number; readonly entries: Entry[] } | undefined;
  /** Whether the reader was asked to stop fetching. */
  full = false;
  /** When that was, on the monotonic clock. */
  fullSinceMs = 0;
  /** When a message last started its first attempt or finished, on the monotonic clock. */
  progressedMs = 0;
  state: PartitionState = 'serving';
  /** Idle when nothing is running, or when the results no longer matter. */
  readonly idle = new IdleWaiter(() => this.running === 0 || this.state === 'revoked');
  #next: number;
  #inherited: ProgressCursor | undefined;
  /** The progress at the time it was dropped. */
  #lastKnown: Progress | undefined;
  readonly #failed = new Set<Entry>();
  readonly #inserted = new Set<Entry>();
  readonly #lastByKey = new InFlightMap<number, Entry>();

  constructor(
    readonly channel: string,
    readonly partition: number,
    readonly order: DeliveryOrder,
    private readonly canPark: boolean,
    readonly entries: EntryList<PartitionQueue>,
    nextOffset: number,
    known?: Progress,
  ) {
    this.#next = nextOffset;
    if (known === undefined) return;
    this.#inherited = new ProgressCursor(known);
    const { summary, importedUntil = 0 } = known;
    this.#importedUntil = importedUntil;
    // After a change of the order, the messages of a blocked key cannot be parked, and would not fit in memory.
    if (canPark && summary !== undefined)
      this.isRestoring = order === 'key' || !summary.unfinished.some(({ blocksKey }) => blocksKey);
    this.advance(nextOffset);
  }

  /** The offset before which every message is finished. */
  get position(): number {
    const offset = this.entries.first?.offset ?? this.#next;
    const { firstFreeOffset } = this.parked;
    return firstFreeOffset !== undefined && firstFreeOffset < offset ? firstFreeOffset : offset;
  }

  /** Whether it accepts messages and schedules retries. */
  get isActive(): boolean {
    return this.state !== 'releasing' && this.state !== 'revoked';
  }

  /** Whether the partition may have more unfinished messages than a commit can name. See `Progress.importedUntil`. */
  get isImported(): boolean {
    return this.#importedUntil > 0 && this.position < this.#importedUntil;
  }

  get nextOffset(): number {
    return this.#next;
  }

  /** Unlike `retrying`, it includes inserted messages. */
  get hasRetries(): boolean {
    return this.#failed.size > 0;
  }

  /** False if all of its retries only wait for the handler of their kind. */
  get hasFailures(): boolean {
    return [...this.#failed].some(({ retry }) => retry?.awaitsHandler !== true);
  }

  /** The state of the messages after the position. */
  get progress(): Progress {
    if (this.#lastKnown !== undefined) return this.#lastKnown;
    const inherited = this.#inherited;
    const maxParked = inherited === undefined ? MAX_LISTED_PARKED : Infinity;
    const listed = this.isRestoring ? new ProgressBuilder() : listProgress(this, maxParked);
    inherited?.addTo(listed, this.isRestoring ? this.position : this.#next);
    const { finished, retries } = listed;
    const isLong = this.canPark && (this.parked.count > maxParked || finished.length > MAX_PLAIN_RANGES);
    const summary = inherited === undefined && isLong ? summarize(this) : inherited?.summaryFrom(this.position);
    const imported = this.isImported && { importedUntil: this.#importedUntil };
    return { finished, retries, ...(summary !== undefined && { summary }), ...imported };
  }

  /** Skips an offered message if the partition's previous owner finished it, and returns whether it did. */
  skipIfFinished(delivery: Delivery): boolean {
    if (this.#inherited?.isFinished(delivery) !== true) return false;
    this.finishedUntil = delivery.offset + 1;
    this.advance(delivery.offset + 1);
    return true;
  }

  /** Declares that nothing more will be offered before `nextOffset`. */
  advance(nextOffset: number): void {
    if (nextOffset > this.#next) this.#next = nextOffset;
    if (this.#inherited !== undefined && this.#next >= this.#inherited.end) this.forgetInherited();
  }

  forgetInherited(): void {
    this.#inherited = undefined;
    this.isRestoring = false;
  }

  /** Adds a message. Returns its entry if it may start immediately. */
  push(delivery: Delivery): Entry | undefined {
    invariant(delivery.offset >= this.#next, 'deliveries of a partition come in the order of their offsets');
    const entry = this.#entryOf(delivery);
    const { offset, orderKey, memoryBytes } = entry;
    const retry = this.#inherited && this.#retryOf(offset);
    this.advance(offset + 1);
    if ((this.parked.count > 0 || this.isRestoring) && this.#mustPark(orderKey)) {
      this.parked.append(orderKey, offset, memoryBytes);
      return undefined;
    }
    if (retry !== undefined) this.setRetry(entry, retry);
    this.entries.addAfter(this.entries.last, entry);
    return this.#linkByKey(entry);
  }

  /** Adds parked messages that were read again, in offset order. Returns those that may start immediately. */
  load(deliveries: Iterable<Delivery>): Entry[] {
    const startable: Entry[] = [];
    let next = this.entries.first;
    for (const delivery of deliveries) {
      const entry = this.#entryOf(delivery);
      while (next !== undefined && next.offset < entry.offset) next = next.next;
      this.entries.addAfter(next === undefined ? this.entries.last : next.previous, entry);
      if (this.#linkByKey(entry) !== undefined) startable.push(entry);
    }
    return startable;
  }

  /** A wait for a rate-limit permit is not a failure. */
  setRetry(entry: Entry, retry: Retry): void {
    entry.retry = retry;
    if (!this.canPark || retry.isQueued || this.#failed.has(entry)) return;
    this.#failed.add(entry);
    if (this.#inserted.has(entry)) return;
    this.retrying += 1;
    this.retryingBytes += entry.bytes;
    this.retryingMemoryBytes += entry.memoryBytes;
  }

  /** Parks the messages that wait for the `blockers`. The first of each key stays in memory, and so do inserted ones. */
  parkBlocked(blockers: Iterable<Entry> = this.#failed): void {
    for (const blocker of blockers) {
      let kept = blocker.nextWithKey && this.#firstFromLog(blocker);
      if (kept === undefined) continue;
      const offsets: number[] = [];
      let maxBytes = 0;
      for (let entry: Entry | undefined = kept.nextWithKey; entry !== undefined; entry = entry.nextWithKey) {
        if (this.#inserted.has(entry)) {
          kept = entry;
          continue;
        }
        kept.nextWithKey = entry.nextWithKey;
        this.#clearFailure(entry);
        this.entries.remove(entry);
        offsets.push(entry.offset);
        maxBytes = Math.max(maxBytes, entry.memoryBytes);
      }
      this.#lastByKey.set(blocker.orderKey, kept);
      if (offsets.length > 0) this.parked.prepend(blocker.orderKey, offsets, maxBytes);
    }
  }

  /** Like `push`, for a message that is not in the partition's log. It affects neither position nor look-ahead. */
  insert(delivery: Delivery): Entry | undefined {
    const entry = this.#entryOf(delivery);
    this.#inserted.add(entry);
    return this.#linkByKey(entry);
  }

  #entryOf(delivery: Delivery): Entry {
    return createEntry<PartitionQueue>(this, delivery, this.orderKeyOf(delivery.key));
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
    if (entry.retry !== undefined) this.#clearFailure(entry);
    if (this.#inserted.size === 0 || !this.#inserted.delete(entry)) this.#removeFinished(entry);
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
    if (!this.full && this.entries.first === undefined && this.#inserted.size === 0) return this.held?.sinceMs;
    const isHeld = this.full && this.ready === 0;
    let sinceMs = this.held?.sinceMs;
    let isQueued = false;
    for (const entry of this.#entries()) {
      const { startedMs, nextWithKey, retry, orderKey } = entry;
      isQueued ||= retry?.isQueued === true;
      if (this.full && retry?.isSelective === true) sinceMs = Math.min(this.fullSinceMs, sinceMs ?? Infinity);
      if (startedMs === undefined || startedMs >= (sinceMs ?? Infinity)) continue;
      if (isWaitedFor || isHeld || nextWithKey !== undefined || this.parked.byKey.has(orderKey)) sinceMs = startedMs;
    }
    // A rate-limited message starts eventually, whereas retries may never succeed.
    return isHeld && !isQueued ? Math.min(this.progressedMs, sinceMs ?? Infinity) : sinceMs;
  }

  /** At least the number of keys, and of messages without one, that are unfinished before `offset`. */
  unfinishedKeysBefore(offset: number): number {
    const keys = new Set<number | Entry>();
    for (let entry = this.entries.first; entry !== undefined && entry.offset < offset; entry = entry.next)
      keys.add(entry.orderKey === UNORDERED ? entry : entry.orderKey);
    return keys.size + this.parked.free.size;
  }

  *runningEntries(): Iterable<Entry> {
    for (const entry of this.#entries()) if (entry.startedMs !== undefined) yield entry;
  }

  *waitingDeliveries(): Iterable<Delivery> {
    for (const entry of this.entries)
      if (entry.startedMs === undefined && entry.delivery !== undefined) yield entry.delivery;
  }

  /** Cancels its timers and discards everything but its progress. */
  drop(): void {
    this.#cancelTimers();
    this.#lastKnown = this.progress;
    this.#next = this.position;
    this.entries.clear();
    this.parked.clear();
    this.deferred.length = 0;
    this.#failed.clear();
    this.held = undefined;
    this.#inserted.clear();
    this.#lastByKey.clear();
  }

  /** Nothing more starts, and nothing more is read. */
  startRelease(): void {
    if (this.isActive) this.state = 'releasing';
    this.#cancelTimers();
  }

  #cancelTimers(): void {
    this.reread?.timer?.cancel();
    this.parkTimer?.cancel();
    for (const entry of this.#entries()) entry.retry?.timer?.cancel();
  }

  #removeFinished(entry: Entry): void {
    this.entries.remove(entry);
    if (entry.offset >= this.finishedUntil) this.finishedUntil = entry.offset + 1;
    if (this.parked.count > 0 && this.#firstFromLog(entry.nextWithKey) === undefined)
      this.parked.markFree(entry.orderKey);
  }

  #clearFailure(entry: Entry): void {
    if (!this.#failed.delete(entry) || this.#inserted.has(entry)) return;
    this.retrying -= 1;
    this.retryingBytes -= entry.bytes;
    this.retryingMemoryBytes -= entry.memoryBytes;
  }

  #mustPark(orderKey: number): boolean {
    if (this.parked.byKey.has(orderKey)) return true;
    return this.isRestoring && this.#firstFromLog(this.#lastByKey.get(orderKey)) !== undefined;
  }

  /** Follows a key's messages to the first that was not inserted. */
  #firstFromLog(start: Entry | undefined): Entry | undefined {
    let entry = start;
    while (entry !== undefined && this.#inserted.has(entry)) entry = entry.nextWithKey;
    return entry;
  }

  *#entries(): Iterable<Entry> {
    yield* this.entries;
    yield* this.#inserted;
  }

  #retryOf(offset: number): Retry | undefined {
    const known = this.#inherited?.retryOf(offset);
    if (known === undefined) return undefined;
    const { attempt, dueMs, failures } = known;
    return { attempt, dueMs, failures, localState: undefined, isQueued: false, timer: undefined };
  }

  /** Two keys with the same hash run one at a time. That reduces concurrency, but never breaks ordering. */
  orderKeyOf(key: Uint8Array | null): number {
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
