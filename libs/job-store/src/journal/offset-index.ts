import { release } from '../table/release.js';
import { GROWTH_FACTOR, NONE, type Rows, copied } from '../table/rows.js';
import { SlotIndex } from '../table/slot-index.js';

/** A snapshot and the jobs that arrive meanwhile are two ascending sequences. Single changes may start a few more. */
const LISTS_MAX = 8;

/**
 * Finds the rows by their offsets during a replay. Most jobs appear in the order of their offsets, and are appended to a
 * sorted list, which avoids the cache miss that each access to a large hash table costs.
 */
export class OffsetIndex {
  /** Their last offsets descend. */
  readonly #lists: SortedOffsets[] = [];
  readonly #others: SlotIndex;
  readonly #hasOffset = (slot: number, offset: number): boolean => this.rows.offset[slot] === offset;

  constructor(private readonly rows: Rows) {
    this.#others = new SlotIndex((slot) => rows.offset[slot]!);
  }

  /** No other slot may have its offset. */
  add(slot: number): void {
    const offset = this.rows.offset[slot]!;
    for (let index = 0; index < LISTS_MAX; index++) {
      const list = (this.#lists[index] ??= new SortedOffsets());
      if (offset > list.last) return list.append(offset, slot);
    }
    this.#others.add(slot);
  }

  /** The slot with this offset, or `NONE`. */
  find(offset: number): number {
    for (const list of this.#lists) {
      if (offset > list.last) return NONE;
      const slot = list.find(offset);
      if (slot !== NONE) return slot;
    }
    return this.#others.find(offset, offset, this.#hasOffset);
  }

  remove(slot: number): void {
    const offset = this.rows.offset[slot]!;
    if (!this.#lists.some((list) => list.remove(offset))) this.#others.remove(slot);
  }

  /** Frees its memory. It must not be used afterwards. */
  discard(): void {
    for (const list of this.#lists) list.discard();
    this.#others.discard();
  }
}

class SortedOffsets {
  last = -Infinity;
  #offsets = new Float64Array(16);
  /** `NONE` for a job that was removed. */
  #slots = new Int32Array(16);
  #length = 0;

  append(offset: number, slot: number): void {
    if (this.#length === this.#slots.length) {
      this.#offsets = copied(this.#offsets, new Float64Array(GROWTH_FACTOR * this.#length));
      this.#slots = copied(this.#slots, new Int32Array(GROWTH_FACTOR * this.#length));
    }
    this.#offsets[this.#length] = this.last = offset;
    this.#slots[this.#length++] = slot;
  }

  find(offset: number): number {
    const at = this.#positionOf(offset);
    return at === NONE ? NONE : this.#slots[at]!;
  }

  /** Returns false if it has no job with this offset. */
  remove(offset: number): boolean {
    const at = this.#positionOf(offset);
    if (at === NONE || this.#slots[at] === NONE) return false;
    this.#slots[at] = NONE;
    return true;
  }

  discard(): void {
    release(this.#offsets);
    release(this.#slots);
  }

  #positionOf(offset: number): number {
    const offsets = this.#offsets;
    if (offset > this.last || offset < offsets[0]!) return NONE;
    let low = 0;
    for (let high = this.#length - 1; low < high;) {
      const middle = (low + high) >>> 1;
      if (offsets[middle]! < offset) low = middle + 1;
      else high = middle;
    }
    return offsets[low] === offset ? low : NONE;
  }
}
