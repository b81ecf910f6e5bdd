import type { LookAheadAccount } from '../../core/port/look-ahead.js';
import { detach } from '../message-memory.js';
import type { EntryOf } from './entry.js';

/** Messages are not copied while their buffers are at most this many times as large as what the budget counts for them. */
const MAX_RETAINED_RATIO = 2;
/** A partition that has not advanced for this many checks is copied anyway, which ends the checks. */
const MAX_STALLED_CHECKS = 25;

/** The unfinished messages of a partition that are in memory, linked in offset order. */
export class EntryList<Queue> {
  count = 0;
  bytes = 0;
  memoryBytes = 0;
  first: EntryOf<Queue> | undefined;
  last: EntryOf<Queue> | undefined;
  #detachedUntil = 0;
  #checkedUntil = 0;
  /** The first offset at the last call of `detachOld`. */
  #firstOffset: number | undefined;
  #stalledChecks = 0;

  constructor(private readonly account?: LookAheadAccount) {}

  /** Without `previous`, the entry becomes the first. */
  addAfter(previous: EntryOf<Queue> | undefined, entry: EntryOf<Queue>): void {
    const next = previous === undefined ? this.first : previous.next;
    entry.previous = previous;
    entry.next = next;
    if (previous === undefined) this.first = entry;
    else previous.next = entry;
    if (next === undefined) this.last = entry;
    else next.previous = entry;
    this.count += 1;
    this.bytes += entry.bytes;
    this.memoryBytes += entry.memoryBytes;
    this.account?.add(entry.memoryBytes);
  }

  remove(entry: EntryOf<Queue>): void {
    const { previous, next } = entry;
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.last = previous;
    else next.previous = previous;
    entry.previous = undefined;
    entry.next = undefined;
    this.count -= 1;
    this.bytes -= entry.bytes;
    this.memoryBytes -= entry.memoryBytes;
    this.account?.add(-entry.memoryBytes);
  }

  /** Detaches the messages that were already here at the previous call. Returns whether it must be called again. */
  detachOld(): boolean {
    const firstOffset = this.first?.offset;
    this.#stalledChecks = firstOffset === this.#firstOffset ? this.#stalledChecks + 1 : 0;
    this.#firstOffset = firstOffset;
    // Copying a backlog that is being worked through would cost much time, and free little.
    if (firstOffset !== undefined && this.#stalledChecks < MAX_STALLED_CHECKS && this.#retainsLittle()) return true;
    for (let entry = this.last; entry !== undefined && entry.offset >= this.#detachedUntil; entry = entry.previous)
      if (entry.offset < this.#checkedUntil) detach(entry.delivery!);
    this.#detachedUntil = this.#checkedUntil;
    this.#checkedUntil = Math.max(this.#checkedUntil, (this.last?.offset ?? -1) + 1);
    return this.#checkedUntil > this.#detachedUntil;
  }

  #retainsLittle(): boolean {
    let spareBytes = MAX_RETAINED_RATIO * this.memoryBytes;
    let previous: ArrayBufferLike | undefined | null = null;
    for (let entry = this.last; entry !== undefined && entry.offset >= this.#detachedUntil; entry = entry.previous) {
      const { value, key } = entry.delivery!;
      const buffer = (value ?? key)?.buffer;
      if (buffer !== previous) spareBytes -= buffer?.byteLength ?? Infinity;
      previous = buffer;
    }
    return spareBytes >= 0;
  }

  clear(): void {
    this.account?.add(-this.memoryBytes);
    this.first = undefined;
    this.last = undefined;
    this.count = 0;
    this.bytes = 0;
    this.memoryBytes = 0;
  }

  *[Symbol.iterator](): Iterator<EntryOf<Queue>> {
    for (let entry = this.first; entry !== undefined; entry = entry.next) yield entry;
  }
}
