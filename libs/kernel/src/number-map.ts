const BITS_MIN = 4;

/**
 * An unordered map from non-negative integers, for hot paths that add and delete an entry per message. A `Map` would
 * keep the deleted values alive until the next full garbage collection; `InFlight` explains why.
 */
export class NumberMap<Value extends object> {
  size = 0;
  #bits = BITS_MIN;
  #keys = new Float64Array(1 << BITS_MIN);
  #values = emptySlots<Value>(BITS_MIN);

  get(key: number): Value | undefined {
    return this.#values[this.#slotOf(key)];
  }

  set(key: number, value: Value): void {
    const slot = this.#slotOf(key);
    if (this.#values[slot] === undefined) this.size += 1;
    this.#keys[slot] = key;
    this.#values[slot] = value;
    if (2 * this.size > this.#values.length) this.#resize(this.#bits + 1);
  }

  delete(key: number): void {
    const values = this.#values;
    const keys = this.#keys;
    const mask = values.length - 1;
    let hole = this.#slotOf(key);
    if (values[hole] === undefined) return;
    // Later entries of the cluster move into the hole, unless that would put them before their home slot.
    for (let slot = (hole + 1) & mask; values[slot] !== undefined; slot = (slot + 1) & mask) {
      if (((slot - this.#homeOf(keys[slot]!)) & mask) < ((slot - hole) & mask)) continue;
      keys[hole] = keys[slot]!;
      values[hole] = values[slot];
      hole = slot;
    }
    values[hole] = undefined;
    this.size -= 1;
    if (values.length > 2_048 && 16 * this.size < values.length) this.#resize(this.#bits - 2);
  }

  /** A copy, so the map may change during the iteration. */
  keys(): number[] {
    return Array.from(this.#keys).filter((_, slot) => this.#values[slot] !== undefined);
  }

  /** A copy, so the map may change during the iteration. */
  values(): Value[] {
    return this.#values.filter((value) => value !== undefined);
  }

  /** Fibonacci hashing, which spreads consecutive keys evenly. The low 32 bits of the key decide. */
  #homeOf(key: number): number {
    return Math.imul(key, 0x9e3779b1) >>> (32 - this.#bits);
  }

  /** The slot that has the key, or the free one where it belongs. */
  #slotOf(key: number): number {
    const values = this.#values;
    let slot = this.#homeOf(key);
    while (values[slot] !== undefined && this.#keys[slot] !== key) slot = (slot + 1) & (values.length - 1);
    return slot;
  }

  #resize(bits: number): void {
    const [keys, values] = [this.#keys, this.#values];
    this.#bits = bits;
    this.#keys = new Float64Array(1 << bits);
    this.#values = emptySlots(bits);
    this.size = 0;
    values.forEach((value, slot) => value !== undefined && this.set(keys[slot]!, value));
  }
}

function emptySlots<Value>(bits: number): (Value | undefined)[] {
  // `Array.from` takes many times as long, and a busy map resizes often.
  const slots: (Value | undefined)[] = [];
  slots.length = 1 << bits;
  return slots.fill(undefined);
}
