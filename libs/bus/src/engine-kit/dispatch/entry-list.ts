import type { LookAheadAccount } from '../../core/port/look-ahead.js';
import { type EntryOf, copyDelivery } from './entry.js';

/** Payloads are copied when about this many bytes have been read after them, or sooner on a small budget. */
const COPY_AFTER_BYTES = 8_388_608;
/** An estimate of a message's headers and framing. */
const OVERHEAD_BYTES = 128;

/** The unfinished messages of a partition that are in memory, linked in offset order. */
export class EntryList<Queue> {
  count = 0;
  bytes = 0;
  first: EntryOf<Queue> | undefined;
  last: EntryOf<Queue> | undefined;
  #readBytes = 0;
  #copiedUntil = 0;
  #checkedUntil = 0;
  readonly #copyAfterBytes: number;

  constructor(
    private readonly account?: LookAheadAccount,
    readBytes = Infinity,
  ) {
    this.#copyAfterBytes = Math.min(COPY_AFTER_BYTES, 2 * readBytes);
  }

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
    this.account?.add(entry.bytes);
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
    this.account?.add(-entry.bytes);
  }

  /**
   * Call for every message that is read. A payload is a view of its fetch response, so a few messages that lie far apart
   * would retain many responses. Those that reading has left far behind are therefore copied.
   */
  noteRead(offset: number, bytes: number): void {
    this.#readBytes += bytes + OVERHEAD_BYTES;
    if (this.#readBytes < this.#copyAfterBytes + 2 * this.bytes) return;
    for (let entry = this.first; entry !== undefined && entry.offset < this.#checkedUntil; entry = entry.next)
      if (entry.offset >= this.#copiedUntil) entry.delivery = copyDelivery(entry.delivery!);
    this.#readBytes = 0;
    this.#copiedUntil = this.#checkedUntil;
    this.#checkedUntil = offset;
  }

  clear(): void {
    this.account?.add(-this.bytes);
    this.first = undefined;
    this.last = undefined;
    this.count = 0;
    this.bytes = 0;
  }

  *[Symbol.iterator](): Iterator<EntryOf<Queue>> {
    for (let entry = this.first; entry !== undefined; entry = entry.next) yield entry;
  }
}
