import type { Delivery, OutgoingMessage } from '@trunkline/bus/engine';

/**
 * The capacity of a partition. Beyond it the oldest messages are dropped, read or not. Jobs are dropped only once they
 * are done.
 */
export interface PartitionLimits {
  readonly messagesMax: number;
  readonly bytesMax: number;
}

/** The messages of one partition, in write order. */
export class MemoryPartition {
  #messages: (Delivery | undefined)[] = [];
  /** The number of empty slots at the front of the array. */
  #dropped = 0;
  #startOffset = 0;
  #bytes = 0;
  readonly #readers = new Set<() => void>();
  /** Set for queues. Returns the offset before which all jobs are done. */
  doneBefore: (() => number) | undefined;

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
    return this.#startOffset + this.count;
  }

  /** The number of stored messages. */
  get count(): number {
    return this.#messages.length - this.#dropped;
  }

  /** Drops finished jobs as needed, and returns whether the message fits. */
  makeRoomFor(message: OutgoingMessage): boolean {
    if (this.doneBefore === undefined) return true;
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
    this.#messages.push({
      channel: this.channel,
      partition: this.index,
      offset: this.endOffset,
      key: message.key?.slice() ?? null,
      value: message.value?.slice() ?? null,
      headers: new Map([...message.headers].map(([name, value]) => [name, value.slice()])),
      timestampMs,
      attempt: 1,
    });
    this.#bytes += sizeOf(message);
    this.#trim();
    for (const wake of this.#readers) wake();
  }

  /** The message at an offset, or undefined if the offset is out of range. */
  at(offset: number): Delivery | undefined {
    return offset < this.#startOffset ? undefined : this.#messages[this.#dropped + offset - this.#startOffset];
  }

  /** The offset of the first message at or after a time; undefined when all are older. */
  offsetAt(timeMs: number): number | undefined {
    for (let offset = this.#startOffset; offset < this.endOffset; offset++)
      if ((this.at(offset)?.timestampMs ?? 0) >= timeMs) return offset;
    return undefined;
  }

  /** Calls `wake` after each append. Returns a function that removes the listener. */
  onAppend(wake: () => void): () => void {
    this.#readers.add(wake);
    return () => this.#readers.delete(wake);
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
    if (this.#dropped < COMPACT_AFTER_SLOTS || this.#dropped * 2 < this.#messages.length) return;
    this.#messages = this.#messages.slice(this.#dropped);
    this.#dropped = 0;
  }
}

/** Fewer empty slots than this are not worth copying the array for. */
const COMPACT_AFTER_SLOTS = 1_024;

function sizeOf({ key, value }: { key?: Uint8Array | null; value: Uint8Array | null }): number {
  return (key?.byteLength ?? 0) + (value?.byteLength ?? 0);
}
