import { appendRange } from '@trunkline/protocol';

/** Keeps a word within the integers that V8 stores without allocating. */
const WORD_BITS = 30;
const FULL_WORD = 2 ** WORD_BITS - 1;

/** A sparse bitmap of offsets, which must be added in ascending order. */
export class OffsetSet {
  readonly #words = new Map<number, number>();
  size = 0;

  get wordCount(): number {
    return this.#words.size;
  }

  get first(): number | undefined {
    for (const [index, word] of this.#words) return index * WORD_BITS + 31 - Math.clz32(word & -word);
    return undefined;
  }

  has(offset: number): boolean {
    return ((this.#words.get(Math.floor(offset / WORD_BITS)) ?? 0) & (1 << (offset % WORD_BITS))) !== 0;
  }

  add(offset: number): void {
    const index = Math.floor(offset / WORD_BITS);
    this.#words.set(index, (this.#words.get(index) ?? 0) | (1 << (offset % WORD_BITS)));
    this.size += 1;
  }

  /** The offset must be in the set. */
  delete(offset: number): void {
    const index = Math.floor(offset / WORD_BITS);
    const word = this.#words.get(index)! & ~(1 << (offset % WORD_BITS));
    if (word === 0) this.#words.delete(index);
    else this.#words.set(index, word);
    this.size -= 1;
  }

  /** The ranges between the first offset and `end` that are not in the set. */
  gapsUntil(end: number): number[] {
    const gaps: number[] = [];
    let next = this.first ?? end;
    for (const [index, word] of this.#words) {
      const length = word === FULL_WORD ? WORD_BITS : 1;
      for (let bit = 0; bit < WORD_BITS; bit += length) {
        if ((word & (1 << bit)) === 0) continue;
        const offset = index * WORD_BITS + bit;
        if (offset > next) appendRange(gaps, next, offset);
        next = offset + length;
      }
    }
    if (end > next) appendRange(gaps, next, end);
    return gaps;
  }
}
