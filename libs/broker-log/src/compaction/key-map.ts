import type { Random } from '@trunkline/kernel';

const PAGE_SHIFT = 16;
const PAGE_WORDS = 1 << PAGE_SHIFT;
const PAGE_BYTES = 4 * PAGE_WORDS;
/** An entry starts with two words: its offset relative to the map's base offset, and the length of its key. */
const ENTRY_HEADER_WORDS = 2;
/** A slot is two words: the key's hash, and the address of its entry plus one. */
const SLOT_BYTES = 8;
const SLOTS_MIN = 4;
const LOAD_FACTOR = 0.75;
const MAP_BYTES_MAX = 1024 ** 3;
const RELATIVE_OFFSET_MAX = 0xffff_ffff;

export interface KeyMapOptions {
  /** A quarter is for the hash table, and the rest for keys. The first key is accepted whatever its size. */
  readonly bytesMax: number;
  /** The range of offsets that may be added. It limits the number of keys, and so the size of the table. */
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly random: Pick<Random, 'below'>;
}

/**
 * Maps keys to their latest offsets, in a bounded amount of memory outside the JavaScript heap.
 *
 * It stores and compares entire keys, so a hash collision costs time but never a record. The hash function is drawn at
 * random for each map, so that clients cannot prepare keys that collide.
 */
export class KeyMap {
  readonly #baseOffset: number;
  readonly #slots: Uint32Array;
  readonly #slotMask: number;
  readonly #byteHashes: Int32Array;
  /** Two views of each page of entries. A key that is larger than a page has a page of its own. */
  readonly #pageBytes: Uint8Array[] = [];
  readonly #pageWords: Uint32Array[] = [];
  #usedWords = PAGE_WORDS;
  #freeBytes: number;
  #size = 0;

  constructor({ bytesMax, baseOffset, endOffset, random }: KeyMapOptions) {
    const budget = Math.min(bytesMax, MAP_BYTES_MAX);
    let slots = SLOTS_MIN;
    while (slots * LOAD_FACTOR < endOffset - baseOffset && 2 * slots * SLOT_BYTES <= budget / 4) slots *= 2;
    this.#baseOffset = baseOffset;
    this.#slots = new Uint32Array(2 * slots);
    this.#slotMask = slots - 1;
    this.#freeBytes = budget - slots * SLOT_BYTES;
    this.#byteHashes = Int32Array.from({ length: 256 }, () => random.below(2 ** 32));
  }

  /** Sets the offset of the key at `start` in `bytes`. Returns false, and changes nothing, if the map is full. */
  put(bytes: Uint8Array, start: number, length: number, offset: number): boolean {
    const relative = offset - this.#baseOffset;
    if (relative > RELATIVE_OFFSET_MAX) return false;
    const hash = this.#hash(bytes, start, length);
    const slot = this.#find(hash, bytes, start, length);
    if (this.#slots[slot + 1] === 0) {
      const added = this.#add(bytes, start, length);
      if (added < 0) return false;
      this.#slots[slot] = hash;
      this.#slots[slot + 1] = added + 1;
    }
    const address = this.#slots[slot + 1]! - 1;
    this.#pageWords[address >>> PAGE_SHIFT]![address & (PAGE_WORDS - 1)] = relative;
    return true;
  }

  /** Returns the offset of a key, or -1 if it has none. */
  get(bytes: Uint8Array, start: number, length: number): number {
    const address = this.#slots[this.#find(this.#hash(bytes, start, length), bytes, start, length) + 1]! - 1;
    if (address < 0) return -1;
    return this.#baseOffset + this.#pageWords[address >>> PAGE_SHIFT]![address & (PAGE_WORDS - 1)]!;
  }

  /** Returns 30 bits, which V8 passes between functions without allocating. */
  #hash(bytes: Uint8Array, start: number, length: number): number {
    const byteHashes = this.#byteHashes;
    let hash = 0;
    for (let at = start, end = start + length; at < end; at++) {
      hash = Math.imul(hash ^ byteHashes[bytes[at]!]!, 0x9e37_79b1);
      hash ^= hash >>> 15;
    }
    return hash & 0x3fff_ffff;
  }

  /** Returns the index of the key's slot, or of the free slot that it would take. */
  #find(hash: number, bytes: Uint8Array, start: number, length: number): number {
    const slots = this.#slots;
    for (let slot = hash & this.#slotMask; ; slot = (slot + 1) & this.#slotMask) {
      const address = slots[2 * slot + 1]! - 1;
      if (address < 0 || (slots[2 * slot] === hash && this.#hasKey(address, bytes, start, length))) return 2 * slot;
    }
  }

  #hasKey(address: number, bytes: Uint8Array, start: number, length: number): boolean {
    const word = address & (PAGE_WORDS - 1);
    if (this.#pageWords[address >>> PAGE_SHIFT]![word + 1] !== length) return false;
    const page = this.#pageBytes[address >>> PAGE_SHIFT]!;
    const keyStart = 4 * (word + ENTRY_HEADER_WORDS);
    for (let at = 0; at < length; at++) if (page[keyStart + at] !== bytes[start + at]) return false;
    return true;
  }

  /** Stores a new key, and returns its address or -1 if there is no space. */
  #add(bytes: Uint8Array, start: number, length: number): number {
    const words = ENTRY_HEADER_WORDS + ((length + 3) >>> 2);
    const needsPage = this.#usedWords + words > PAGE_WORDS;
    const cost = 4 * (words + (needsPage ? Math.max(0, PAGE_WORDS - this.#usedWords) : 0));
    if (this.#size > 0 && (cost > this.#freeBytes || this.#size >= (this.#slotMask + 1) * LOAD_FACTOR)) return -1;
    if (needsPage) {
      const buffer = new ArrayBuffer(Math.max(PAGE_BYTES, 4 * words));
      this.#pageBytes.push(new Uint8Array(buffer));
      this.#pageWords.push(new Uint32Array(buffer));
      this.#usedWords = 0;
    }
    const index = this.#pageBytes.length - 1;
    const word = this.#usedWords;
    const page = this.#pageBytes[index]!;
    const keyStart = 4 * (word + ENTRY_HEADER_WORDS);
    this.#pageWords[index]![word + 1] = length;
    for (let at = 0; at < length; at++) page[keyStart + at] = bytes[start + at]!;
    this.#usedWords += words;
    this.#freeBytes -= cost;
    this.#size += 1;
    return index * PAGE_WORDS + word;
  }
}
