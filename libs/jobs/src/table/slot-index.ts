import { release } from './release.js';
import { NONE } from './rows.js';

const BITS_MIN = 4;

/** A hash table of slots with linear probing. The keys stay in the rows. */
export class SlotIndex {
  #bits = BITS_MIN;
  #slots = new Int32Array(1 << BITS_MIN).fill(NONE);
  #size = 0;

  /** Only the low 32 bits of a hash are used. */
  constructor(private readonly hashOf: (slot: number) => number) {}

  /** The slot with this hash that `matches` accepts, or `NONE`. */
  find<Key>(hash: number, key: Key, matches: (slot: number, key: Key) => boolean): number {
    const slots = this.#slots;
    let at = this.#homeOf(hash);
    while (slots[at] !== NONE && !matches(slots[at]!, key)) at = (at + 1) & (slots.length - 1);
    return slots[at]!;
  }

  add(slot: number): void {
    this.reserve(++this.#size);
    this.#slots[this.#positionOf(NONE, slot)] = slot;
  }

  /** Grows the table so that it holds this many slots. */
  reserve(count: number): void {
    const previous = this.#slots;
    if (2 * count <= previous.length) return;
    this.#bits = 32 - Math.clz32(2 * count - 1);
    this.#slots = new Int32Array(1 << this.#bits).fill(NONE);
    for (const each of previous) if (each !== NONE) this.#slots[this.#positionOf(NONE, each)] = each;
    release(previous);
  }

  /** Both slots must have the same hash. */
  replace(slot: number, by: number): void {
    this.#slots[this.#positionOf(slot, slot)] = by;
  }

  remove(slot: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let hole = this.#positionOf(slot, slot);
    // Later entries of the cluster move into the hole, unless that would put them before their home.
    for (let at = (hole + 1) & mask; slots[at] !== NONE; at = (at + 1) & mask) {
      if (((at - this.#homeOf(this.hashOf(slots[at]!))) & mask) < ((at - hole) & mask)) continue;
      slots[hole] = slots[at]!;
      hole = at;
    }
    slots[hole] = NONE;
    this.#size -= 1;
  }

  /** Frees its memory. It must not be used afterwards. */
  discard(): void {
    release(this.#slots);
  }

  /** The first position with `value`, from the home of `slot` on. */
  #positionOf(value: number, slot: number): number {
    const slots = this.#slots;
    let at = this.#homeOf(this.hashOf(slot));
    while (slots[at] !== value) at = (at + 1) & (slots.length - 1);
    return at;
  }

  #homeOf(hash: number): number {
    return Math.imul(hash, 0x9e3779b1) >>> (32 - this.#bits);
  }
}
