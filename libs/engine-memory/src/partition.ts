import { type Delivery, type OutgoingMessage, copyDelivery } from '@trunkline/bus/engine';
import type { JobAdmission } from '@trunkline/job-store';
import { KeyIndex, sizeOf } from './compaction.js';

/**
 * The capacity of a partition. Beyond it the oldest messages are dropped, read or not. Jobs are dropped only once they
 * are done. A compacted partition keeps the latest value of each key, and has this capacity again for older ones.
 */
export interface PartitionLimits {
  readonly messagesMax: number;
  readonly bytesMax: number;
}

/** The queue of a job store. It keeps the messages that it needs, so its partitions may drop them. */
export interface JobSink {
  readonly count: number;
  fits(message: OutgoingMessage): boolean;
  add(message: Delivery): JobAdmission;
}

/** The messages of one partition, in write order. */
export class MemoryPartition {
  #messages: (Delivery | undefined)[] = [];
  /** The number of empty slots at the front of the array. */
  #dropped = 0;
  /** The timestamp of the last message that was dropped from the start. */
  deletedUntilMs = -Infinity;
  #startOffset = 0;
  #endOffset = 0;
  #bytes = 0;
  /** Each reader's `wake` function, and the next offset that it reads. */
  readonly #readers = new Map<() => void, () => number>();
  /** Set for compacted channels. `committed` returns the lowest offset of the groups that read the partition. */
  #compaction: { readonly keys: KeyIndex; readonly committed: () => number; atCount: number } | undefined;
  /** Set for queues. Returns the offset before which all jobs are done. */
  doneBefore: (() => number) | undefined;
  /** Set instead of `doneBefore` for a queue of the job store. */
  jobs: JobSink | undefined;

  constructor(
    readonly channel: string,
    readonly index: number,
    readonly limits: PartitionLimits,
  ) {}

  /** The offset of the oldest stored message. */
  get startOffset(): number {
    return this.#startOffset;
  }

  /** The offset of the next message. */
  get endOffset(): number {
    return this.#endOffset;
  }

  /** The number of stored messages. */
  get count(): number {
    return this.#messages.length - this.#dropped;
  }

  get messages(): readonly Delivery[] {
    return this.#messages.filter((message) => message !== undefined);
  }

  get isCompacted(): boolean {
    return this.#compaction !== undefined;
  }

  /** Call before the first append. */
  enableCompaction(committed: () => number): void {
    this.#compaction = { keys: new KeyIndex(), committed, atCount: MIN_OBSOLETE_MESSAGES };
  }

  /** Drops finished jobs as needed, and returns whether the message fits. */
  makeRoomFor(message: OutgoingMessage): boolean {
    if (this.#compaction !== undefined) return this.#fitsLatestValues(this.#compaction.keys, message);
    if (this.doneBefore === undefined) return this.jobs?.fits(message) ?? true;
    const bytes = sizeOf(message);
    const isFull = (): boolean => {
      return this.count + 1 > this.limits.messagesMax || this.#bytes + bytes > this.limits.bytesMax;
    };
    if (!isFull()) return true;
    const doneBefore = this.doneBefore();
    while (isFull() && this.#startOffset < doneBefore) this.#dropOldest();
    return !isFull() || this.count === 0;
  }

  /** Stores a copy, so the sender may reuse its buffers. */
  append(message: OutgoingMessage, timestampMs: number): void {
    const stored = copyDelivery({
      channel: this.channel,
      partition: this.index,
      offset: this.endOffset,
      key: message.key ?? null,
      value: message.value,
      headers: new Map(message.headers),
      timestampMs,
      attempt: 1,
    });
    this.#messages.push(stored);
    this.#endOffset += 1;
    this.#bytes += sizeOf(message);
    this.#compaction?.keys.add(stored);
    if (this.#compaction === undefined) this.#trim();
    else this.#compact();
    message.onPosition?.({ offset: stored.offset, timestampMs });
    const admission = this.jobs?.add(stored);
    if (admission !== undefined) message.onAdmission?.(admission);
    for (const wake of this.#readers.keys()) wake();
  }

  /** Drops the messages before an offset. The partition must not be compacted. */
  deleteBefore(offset: number): void {
    while (this.count > 0 && this.#startOffset < offset) this.#dropOldest();
  }

  /** The first message at or after an offset, or undefined if there is none. */
  from(offset: number): Delivery | undefined {
    if (this.#compaction === undefined) return this.#messages[this.#dropped + Math.max(0, offset - this.#startOffset)];
    let [low, high] = [0, this.#messages.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#messages[middle]!.offset < offset) low = middle + 1;
      else high = middle;
    }
    return this.#messages[low];
  }

  /** The offset of the first message at or after a time; undefined when all are older. */
  offsetAt(timeMs: number): number | undefined {
    return this.#messages.find((message) => message !== undefined && message.timestampMs >= timeMs)?.offset;
  }

  /** Calls `wake` after each append. `next` returns the reader's offset. Returns a function that removes the reader. */
  onAppend(wake: () => void, next: () => number): () => void {
    this.#readers.set(wake, next);
    return () => this.#readers.delete(wake);
  }

  #fitsLatestValues(keys: KeyIndex, message: OutgoingMessage): boolean {
    if (message.value === null && message.key !== undefined) return true;
    const replaced = keys.get(message.key);
    const count = this.count - keys.obsolete.count + (replaced === undefined ? 1 : 0);
    const bytes = this.#bytes - keys.obsolete.bytes + sizeOf(message) - (replaced === undefined ? 0 : sizeOf(replaced));
    return count === 1 || (count <= this.limits.messagesMax && bytes <= this.limits.bytesMax);
  }

  /** Removes the obsolete messages that every reader and group has passed, or all of them if they exceed the capacity. */
  #compact(): void {
    const compaction = this.#compaction!;
    const { obsolete } = compaction.keys;
    const isFull = obsolete.count > this.limits.messagesMax || obsolete.bytes > this.limits.bytesMax;
    if (!isFull && obsolete.count < compaction.atCount) return;
    const readers = [...this.#readers.values()].map((next) => next());
    const before = isFull ? Infinity : Math.min(compaction.committed(), ...readers);
    const kept = compaction.keys.compact(this.#messages as Delivery[], before);
    this.#messages = kept;
    this.#bytes = kept.reduce((sum, message) => sum + sizeOf(message), 0);
    // Waiting for as many new obsolete messages as were kept makes the cost per append constant.
    compaction.atCount = obsolete.count + Math.max(MIN_OBSOLETE_MESSAGES, kept.length);
  }

  #trim(): void {
    const { messagesMax, bytesMax } = this.limits;
    while (this.count > 1 && (this.count > messagesMax || this.#bytes > bytesMax)) this.#dropOldest();
  }

  #dropOldest(): void {
    const oldest = this.#messages[this.#dropped];
    if (oldest === undefined) return;
    this.#messages[this.#dropped] = undefined;
    this.#bytes -= sizeOf(oldest);
    this.#dropped += 1;
    this.#startOffset += 1;
    this.deletedUntilMs = oldest.timestampMs;
    if (this.#dropped < COMPACT_AFTER_SLOTS || this.#dropped * 2 < this.#messages.length) return;
    this.#messages = this.#messages.slice(this.#dropped);
    this.#dropped = 0;
  }
}

/** Fewer empty slots than this are not worth copying the array for. */
const COMPACT_AFTER_SLOTS = 1_024;
/** Fewer obsolete messages than this are not worth compacting. */
const MIN_OBSOLETE_MESSAGES = 1_000;
