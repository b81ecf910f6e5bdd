import type { Offset } from '@trunkline/kernel';
import type { AbortedTransaction } from './log-transactions.js';

/** An entry is an int64 producer id, then the first, marker and stable offsets as float64, all big-endian. */
export const ABORTED_ENTRY_BYTES = 32;
/** A log rolls when this many transactions have been aborted in its active segment, whose entries are in memory. */
export const ABORTED_PER_SEGMENT_MAX = 32_768;
const FIRST_AT = 8;
const MARKER_AT = 16;
const STABLE_AT = 24;
const INITIAL_ENTRIES = 8;
const NO_ENTRIES = new DataView(new ArrayBuffer(0));

/**
 * The aborted transactions whose markers are at or after offset `from`, in marker order, packed outside the heap.
 *
 * Each entry also has a stable offset, below which no transaction was open after its marker. A search ends at the first
 * entry whose stable offset is beyond the searched range.
 */
export class AbortedTable {
  #view: DataView;
  #count: number;

  /** @param entries The result of {@link bytes}. */
  constructor(
    readonly from: number,
    entries?: Uint8Array,
  ) {
    this.#view =
      entries === undefined ? NO_ENTRIES : new DataView(entries.buffer, entries.byteOffset, entries.byteLength);
    this.#count = this.#view.byteLength / ABORTED_ENTRY_BYTES;
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): Uint8Array {
    return new Uint8Array(this.#view.buffer, this.#view.byteOffset, this.#count * ABORTED_ENTRY_BYTES);
  }

  /** The lowest first offset of any entry; infinite if there is none. */
  get firstOffsetMin(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (let entry = 0; entry < this.#count; entry++) lowest = Math.min(lowest, this.#field(entry, FIRST_AT));
    return lowest;
  }

  add(producerId: bigint, firstOffset: number, markerOffset: number, stableOffset: number): void {
    const at = this.#count * ABORTED_ENTRY_BYTES;
    if (at === this.#view.byteLength) {
      const larger = new Uint8Array(Math.max(2 * at, INITIAL_ENTRIES * ABORTED_ENTRY_BYTES));
      larger.set(this.bytes);
      this.#view = new DataView(larger.buffer);
    }
    this.#view.setBigInt64(at, producerId);
    this.#view.setFloat64(at + FIRST_AT, firstOffset);
    this.#view.setFloat64(at + MARKER_AT, markerOffset);
    this.#view.setFloat64(at + STABLE_AT, stableOffset);
    this.#count += 1;
  }

  /** Adds the entries that overlap the range to `found`. Returns true if no later marker can belong to the range. */
  collect(from: number, until: number, found: AbortedTransaction[]): boolean {
    for (let entry = this.#countBefore(from); entry < this.#count; entry++) {
      const firstOffset = this.#field(entry, FIRST_AT) as Offset;
      if (firstOffset < until) {
        const producerId = this.#view.getBigInt64(entry * ABORTED_ENTRY_BYTES);
        found.push({ producerId, firstOffset, lastOffset: this.#field(entry, MARKER_AT) as Offset });
      }
      if (this.#field(entry, STABLE_AT) >= until) return true;
    }
    return false;
  }

  markerOffsetAt(entry: number): number {
    return this.#field(entry, MARKER_AT);
  }

  /** Returns a table without the markers before `from`. */
  since(from: number): AbortedTable {
    if (from <= this.from) return this;
    return new AbortedTable(from, this.bytes.slice(this.#countBefore(from) * ABORTED_ENTRY_BYTES));
  }

  /** Returns a table that also has the entries of `earlier`, which must end where this one starts. */
  after(earlier: AbortedTable): AbortedTable {
    const joined = new Uint8Array((earlier.count + this.#count) * ABORTED_ENTRY_BYTES);
    joined.set(earlier.bytes);
    joined.set(this.bytes, earlier.count * ABORTED_ENTRY_BYTES);
    return new AbortedTable(earlier.from, joined);
  }

  #countBefore(markerOffset: number): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#field(middle, MARKER_AT) < markerOffset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #field(entry: number, at: number): number {
    return this.#view.getFloat64(entry * ABORTED_ENTRY_BYTES + at);
  }
}
