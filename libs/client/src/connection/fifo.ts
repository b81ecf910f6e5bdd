/** A FIFO queue that does not move the remaining elements on each `shift`. */
export class Fifo<T> {
  #slots: (T | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#slots.length - this.#head;
  }

  peek(): T | undefined {
    return this.#slots[this.#head];
  }

  push(value: T): void {
    this.#slots.push(value);
  }

  shift(): T | undefined {
    if (this.#slots.length === 1) return this.#slots.pop(); // The head is 0 here, and `pop` is cheaper than assigning `length`.
    const value = this.#slots[this.#head];
    if (this.length === 0) return undefined;
    this.#slots[this.#head++] = undefined;
    if (this.#head === this.#slots.length) {
      this.#slots.length = 0;
      this.#head = 0;
    } else if (this.#head > 1024 && this.#head * 2 > this.#slots.length) {
      this.#slots = this.#slots.slice(this.#head);
      this.#head = 0;
    }
    return value;
  }

  /** Removes and returns all elements. */
  drain(): T[] {
    const all = this.#slots.slice(this.#head) as T[];
    this.#slots = [];
    this.#head = 0;
    return all;
  }

  /** Removes and returns the elements that match the predicate. */
  removeWhere(matches: (value: T) => boolean): T[] {
    const removed: T[] = [];
    const kept: T[] = [];
    for (const value of this.drain()) (matches(value) ? removed : kept).push(value);
    this.#slots = kept;
    return removed;
  }

  *[Symbol.iterator](): Iterator<T> {
    for (let at = this.#head; at < this.#slots.length; at++) yield this.#slots[at] as T;
  }
}
