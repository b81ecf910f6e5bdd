import { release } from './release.js';
import { NONE } from './rows.js';

const BITS_MIN = 4;

/** A larger index is split into shards, which grow one at a time. Rehashing millions of slots would take seconds. */
const UNSHARDED_MAX = 65_536;
const SHARD_BITS = 7;
const SHARDS = 1 << SHARD_BITS;

/** A hash table of slots. The keys stay in the rows. */
export class SlotIndex {
  #shards: Shard[];

  /** Only the low 32 bits of a hash are used. */
  constructor(private readonly hashOf: (slot: number) => number) {
    this.#shards = [new Shard(hashOf, 0, 0.5)];
  }

  /** The slot with this hash that `matches` accepts, or `NONE`. */
  find<Key>(hash: number, key: Key, matches: (slot: number, key: Key) => boolean): number {
    return this.#shardOf(hash).find(hash, key, matches);
  }

  add(slot: number): void {
    if (this.#shards.length === 1 && this.#shards[0]!.size >= UNSHARDED_MAX) this.reserve(2 * UNSHARDED_MAX);
    this.#shardOf(this.hashOf(slot)).add(slot);
  }

  /** Grows the table so that it holds about this many slots. */
  reserve(count: number): void {
    const unsharded = this.#shards.length === 1 && count > UNSHARDED_MAX ? this.#shards[0] : undefined;
    if (unsharded !== undefined) {
      // The shards fill at the same rate, so with one load limit they would all grow together.
      this.#shards = Array.from(
        { length: SHARDS },
        (_, at) => new Shard(this.hashOf, SHARD_BITS, 0.4 + (0.2 * at) / SHARDS),
      );
    }
    for (const shard of this.#shards) shard.reserve(count / this.#shards.length);
    for (const slot of unsharded?.slots() ?? []) this.add(slot);
  }

  /** Both slots must have the same hash. */
  replace(slot: number, by: number): void {
    this.#shardOf(this.hashOf(slot)).replace(slot, by);
  }

  remove(slot: number): void {
    this.#shardOf(this.hashOf(slot)).remove(slot);
  }

  /** Frees its memory. It must not be used afterwards. */
  discard(): void {
    for (const shard of this.#shards) shard.discard();
  }

  #shardOf(hash: number): Shard {
    return this.#shards[this.#shards.length === 1 ? 0 : spread(hash) >>> (32 - SHARD_BITS)]!;
  }
}

function spread(hash: number): number {
  return Math.imul(hash, 0x9e3779b1);
}

/** A table with linear probing, for the hashes that share their first `shardBits` bits. */
class Shard {
  size = 0;
  #bits = BITS_MIN;
  #slots = new Int32Array(1 << BITS_MIN).fill(NONE);

  constructor(
    private readonly hashOf: (slot: number) => number,
    private readonly shardBits: number,
    private readonly loadMax: number,
  ) {}

  slots(): Int32Array {
    return this.#slots.filter((slot) => slot !== NONE);
  }

  /** The slot with this hash that `matches` accepts, or `NONE`. */
  find<Key>(hash: number, key: Key, matches: (slot: number, key: Key) => boolean): number {
    const slots = this.#slots;
    let at = this.#homeOf(hash);
    while (slots[at] !== NONE && !matches(slots[at]!, key)) at = (at + 1) & (slots.length - 1);
    return slots[at]!;
  }

  add(slot: number): void {
    this.reserve(++this.size);
    this.#slots[this.#positionOf(NONE, slot)] = slot;
  }

  /** Grows the table so that it holds this many slots. */
  reserve(count: number): void {
    const previous = this.#slots;
    if (count <= this.loadMax * previous.length) return;
    this.#bits = 32 - Math.clz32(Math.ceil(count / this.loadMax) - 1);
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
    this.size -= 1;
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
    return (spread(hash) << this.shardBits) >>> (32 - this.#bits);
  }
}
