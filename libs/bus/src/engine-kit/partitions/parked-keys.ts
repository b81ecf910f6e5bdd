/** The last unfinished messages of a key, of which only the offsets are held. */
export interface ParkedKey {
  readonly orderKey: number;
  /** Ascending, and never empty. */
  offsets: number[];
  /** The memory of its largest message, by which a read is limited. */
  maxBytes: number;
}

/** The parked keys of a partition. A key is free when none of its messages is in memory, and must then be read again. */
export class ParkedKeys {
  /** The number of parked messages. */
  count = 0;
  /** The lowest offset of a free key. Every other key has an earlier message in memory. */
  firstFreeOffset: number | undefined;
  readonly byKey = new Map<number, ParkedKey>();
  readonly free = new Set<ParkedKey>();

  /** Parks a message that follows the parked ones of its key. */
  append(orderKey: number, offset: number, bytes: number): void {
    this.#keyOf(orderKey, bytes).offsets.push(offset);
    this.count += 1;
  }

  /** Parks messages that precede the parked ones of their key. */
  prepend(orderKey: number, offsets: readonly number[], maxBytes: number): void {
    const key = this.#keyOf(orderKey, maxBytes);
    key.offsets = offsets.concat(key.offsets);
    this.count += offsets.length;
  }

  /** Has no effect on a key without parked messages. */
  markFree(orderKey: number): void {
    const key = this.byKey.get(orderKey);
    if (key === undefined) return;
    this.free.add(key);
    this.firstFreeOffset = Math.min(this.firstFreeOffset ?? Infinity, key.offsets[0]!);
  }

  /** Removes the first `count` offsets of a free key, which stays free unless one of them `isLoaded`. */
  remove(key: ParkedKey, count: number, isLoaded: boolean): void {
    key.offsets.splice(0, count);
    this.count -= count;
    if (key.offsets.length === 0) this.byKey.delete(key.orderKey);
    if (key.offsets.length === 0 || isLoaded) this.free.delete(key);
    let first: number | undefined;
    for (const { offsets } of this.free) first = Math.min(first ?? Infinity, offsets[0]!);
    this.firstFreeOffset = first;
  }

  clear(): void {
    this.count = 0;
    this.firstFreeOffset = undefined;
    this.byKey.clear();
    this.free.clear();
  }

  #keyOf(orderKey: number, bytes: number): ParkedKey {
    let key = this.byKey.get(orderKey);
    if (key === undefined) this.byKey.set(orderKey, (key = { orderKey, offsets: [], maxBytes: 1 }));
    key.maxBytes = Math.max(key.maxBytes, bytes);
    return key;
  }
}
